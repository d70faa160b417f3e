package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/internal/sockerr"
	"serf/swim"
)

// peers judges each tested member.
func (c *conclusion) peers() {
	var absent, impaired []finding
	var healthy, unclear []*peer
	for _, p := range c.members {
		switch {
		case p.stream.mismatch():
			absent = append(absent, c.mismatch(p))
		case c.badAddress:
		case !p.responds() && p.stream.unanswered() && c.local.isStarved():
			unclear = append(unclear, p)
		case !p.responds():
			absent = append(absent, c.absence(p))
		default:
			findings := c.impairments(p)
			impaired = append(impaired, findings...)
			if len(findings) == 0 && p.hasPassed(&c.local) {
				healthy = append(healthy, p)
			} else if len(findings) == 0 {
				unclear = append(unclear, p)
			}
		}
	}
	if len(healthy) > 0 {
		c.ok("peer", "%d of %d tested members respond over UDP and TCP", len(healthy), len(c.members))
	}
	c.addFindings(absent, len(c.members))
	c.addFindings(impaired, len(c.where((*peer).responds)))
	c.namedMember(healthy)
	if untested := c.where(func(p *peer) bool { return p.newFlow.sent == 0 && slices.Contains(healthy, p) }); len(untested) > 0 {
		c.skip("udp", "%s: not tested whether a firewall admits UDP only as replies", listMembers(untested))
	}
	if len(unclear) > 0 {
		c.skip("peer", "%s: some tests got no reply, which packet loss or delay can explain", listMembers(unclear))
	}
	switch {
	case len(c.members) == 0 && c.untested == 0:
		c.skip("peer", "this agent knows no other member")
	case c.badAddress:
		c.skip("peer", "members were not judged, because they cannot reach this agent")
	case c.untested > 0:
		c.skip("peer", "%s not tested; to test one: serf doctor NAME", count(c.untested, "other member"))
	}
}

// hasPassed reports whether each test of the path to p has succeeded, if it was possible.
func (p *peer) hasPassed(l *local) bool {
	return p.small.acked > 0 && p.stream.replied() && p.long[l.PacketBytes].acked > 0 && (p.newFlow.acked > 0 || p.newFlow.sent == 0)
}

// namedMember reports on the member of Options.Member, unless it has a finding.
func (c *conclusion) namedMember(healthy []*peer) {
	name := c.local.named
	isNamed := func(p *peer) bool { return p.name == name }
	check := Check{ID: "peer", Member: name}
	switch i := slices.IndexFunc(c.members, isNamed); {
	case name == "", slices.ContainsFunc(c.checks, func(c Check) bool { return c.Member == name }):
		return
	case name == c.local.name:
		check.Result, check.Text = OK, quote(name)+" is this agent"
	case i < 0:
		check.Result, check.Text = Fail, fmt.Sprintf("this agent knows no member with the name %s", quote(name))
		check.Remedy = "compare the name with serf members; if that agent has not joined, run serf doctor on its host"
	case slices.ContainsFunc(healthy, isNamed):
		p := c.members[i]
		check.Result, check.Address = OK, p.addr.String()
		check.Text = fmt.Sprintf("%s responds over UDP and TCP, in %v", p.label(), rounded(p.medianRTT())) + p.history()
	default:
		p := c.members[i]
		check.Result, check.Address, check.Text = Skip, p.addr.String(), fmt.Sprintf("%s is %v in the member list", p.label(), p.status)+p.history()
	}
	c.checks = append(c.checks, check)
}

// history returns the last failure of a member as a further clause, or "".
func (p *peer) history() string {
	if p.failure.Cause == "" {
		return ""
	}
	return fmt.Sprintf("; last failure %v ago (%v)", p.failedFor.Round(time.Second), p.failure)
}

// hasStopped reports whether a member is failed because its agent stopped while its host was up.
func (p *peer) hasStopped() bool {
	return p.status == eventbus.StatusFailed && p.failure.Cause == agent.CauseStopped
}

// absence explains why a member responds to nothing.
func (c *conclusion) absence(p *peer) finding {
	f := c.explainAbsence(p)
	f.peer, f.id = p, cmp.Or(f.id, "peer")
	if f.result == Warn && (p.status == eventbus.StatusAlive || p.name == c.local.named || len(c.members) > 1 && c.noMemberResponds()) {
		f.result = Fail
	}
	return f
}

// explainAbsence returns the result Warn if the member may be gone for good, which the cluster
// tolerates.
func (c *conclusion) explainAbsence(p *peer) finding {
	witnesses, doubters := c.witnesses(p)
	r := c.remediesFor(p, len(doubters) > 0)
	switch owner := c.sharesAddress(p); {
	case len(witnesses) > 0:
		return c.brokenPath(p, "its agent runs, and other members reach it, but this agent does not: ", r)
	case p.heardFrom.IsValid() && !swim.SameAddr(p.heardFrom, p.addr):
		return finding{id: "nat", text: fmt.Sprintf("its agent runs and sends from %v, but does not respond at the address that it announces",
			p.heardFrom.Addr()),
			remedy: "on that host, set -advertise to an address that all members reach, or forward its port; serf doctor there names it"}
	case owner != "":
		return finding{result: Warn, text: "its address now belongs to " + quote(owner),
			remedy: r.gone + "; if it runs, set -bind or -advertise there to an address of its own"}
	case p.anyone.replied():
		return finding{result: Warn, text: c.successor(p), remedy: r.gone + "; if it runs, check that no other host has its address"}
	}
	f := c.hostAnswer(p, r)
	if p.heardFrom.IsValid() {
		f = c.brokenPath(p, "its agent runs and its packets arrive here, but it does not respond: ", r)
	} else if f.text != "" {
		return f
	} else {
		f = c.noHostAnswer(p, r)
	}
	if len(doubters) > 0 {
		f.text += "; other members get no ack either"
	}
	return f
}

// remedies are the parts of the remedies for a member that does not respond.
type remedies struct {
	gone, open, openHere, allowOut, route, listener string
	// duplicate tests whether the replies go elsewhere, because another host has the address of
	// this one or an ARP entry is wrong. It is empty if the evidence excludes that.
	duplicate string
}

// remediesFor returns the remedies for p. cutOff is set if other members do not reach it either.
func (c *conclusion) remediesFor(p *peer, cutOff bool) remedies {
	ip, self := p.addr.Addr(), c.local.advertised.Addr()
	ports := func(port uint16) string { return fmt.Sprintf("%d/UDP and %d/TCP", port, port) }
	r := remedies{
		gone:     "if the member is gone: " + forceLeave(p.name),
		open:     fmt.Sprintf("open %s in both directions between %s and %s", ports(p.addr.Port()), self, ip),
		openHere: fmt.Sprintf("check the network of this host (%s), and open %s", self, ports(c.local.bind.Port())),
		allowOut: fmt.Sprintf("allow outgoing packets to %s in the firewall of this host (%s)", ports(p.addr.Port()), self),
		route:    fmt.Sprintf("ip route get %s", ip),
		listener: fmt.Sprintf("on that host: ss -ltnp 'sport = :%d'", p.addr.Port()),
	}
	if cutOff {
		r.open = fmt.Sprintf("open %s in both directions between %s and all members", ports(p.addr.Port()), ip)
	} else if !p.heardFrom.IsValid() {
		r.duplicate = c.duplicateTest(p)
	}
	return r
}

// duplicateTest returns the remedy that shows whether p sends its packets for this agent to another
// host. It is empty if the interface of this agent has no hardware address.
func (c *conclusion) duplicateTest(p *peer) string {
	l := &c.local
	if l.link.hardware == "" {
		return ""
	}
	return fmt.Sprintf("on %s, or on the router in between: ip neigh show %s; if that shows a hardware address other than %s, "+
		"delete the entry (ip neigh del) if it is PERMANENT, or else find the second host with this IP address and change it",
		p.inRemedy(), l.advertised.Addr(), l.link.hardware)
}

// orDuplicate adds a duplicate address to the candidates of f, if there is a test for it.
func (f finding) orDuplicate(test string) finding {
	if test == "" {
		return f
	}
	f.text += ", or another host has the address of this agent"
	f.remedy = test + "; otherwise " + f.remedy
	if f.here != "" {
		f.here = test + "; otherwise " + f.here
	}
	return f
}

// lacksRoute reports whether the routes of this host or of a router do not lead to p.
func (p *peer) lacksRoute() bool {
	// Linux returns the last two for routes of the types blackhole and prohibit.
	return p.stream.best() == diag.NoRoute || sockerr.NoRoute(p.sendErr) ||
		errors.Is(p.sendErr, syscall.EINVAL) || errors.Is(p.sendErr, syscall.EACCES)
}

// brokenPath explains what happens to the traffic towards a member that is known to run.
func (c *conclusion) brokenPath(p *peer, known string, r remedies) finding {
	neighbour := fmt.Sprintf("ip neigh show %s", p.addr.Addr())
	switch outcome := p.stream.best(); {
	case p.lacksRoute():
		return finding{text: known + "there is no route to it", remedy: "add or correct the route: " + r.route}
	case sockerr.Prohibited(p.sendErr):
		return finding{text: known + "the firewall of this host does not let packets out to it", remedy: r.allowOut, here: r.allowOut}
	case outcome == diag.Rejected:
		return finding{text: known + "a firewall rejects the connections", remedy: r.open}
	case outcome == diag.Refused, isAccepted(outcome):
		return finding{text: known + "a firewall, or another host with its address, answers in its place",
			remedy: fmt.Sprintf("compare %s with the hardware address of that host; if they are equal, %s", neighbour, r.open) + orRedirected}
	case outcome == diag.HostDown:
		return finding{text: known + "the network finds no host at its address from here", remedy: "check the route, netmask and VLAN: " + r.route}
	}
	return finding{text: known + "a firewall drops the packets, or a route or ARP entry is wrong",
		remedy: fmt.Sprintf("%s; if they are open: %s; %s; if those are correct, run serf doctor on %s",
			r.open, r.route, neighbour, p.inRemedy())}.orDuplicate(r.duplicate)
}

// hostAnswer explains the answer of a host whose agent does not respond. The text is empty if there
// was none.
func (c *conclusion) hostAnswer(p *peer, r remedies) finding {
	switch outcome := p.stream.best(); {
	case outcome == diag.OtherProtocol:
		return finding{result: Warn, text: "another program responds on its port, not an agent",
			remedy: r.listener + ", then stop that program and start the agent; " + r.gone}
	case outcome == diag.Closed:
		return finding{result: Warn, text: "connections are accepted and closed, and pings get no ack: " + c.closers(),
			remedy: r.listener + c.compareLabels() + "; " + r.gone}
	case outcome == diag.Refused:
		return finding{result: Warn, text: "its host is up and refuses connections: " + refusers(p),
			remedy: "start the agent there, and read its log for why it stopped; if it runs, run serf doctor there; " + r.gone}
	case outcome == diag.Silent && p.stream.count[outcome] >= streamsMin:
		return finding{text: "its host accepts connections, but nothing replies: the agent is frozen (stopped, paused or out of memory), or a hung program has its port",
			remedy: r.listener + " names the process; resume it (kill -CONT PID) or restart it"}
	}
	return finding{}
}

// noHostAnswer explains why the host of a member does not answer.
func (c *conclusion) noHostAnswer(p *peer, r remedies) finding {
	switch outcome := p.stream.best(); {
	case p.lacksRoute():
		return finding{result: Warn, text: "there is no route from this host to its address", here: r.openHere,
			remedy: fmt.Sprintf("add a route (see %s), or on that host set -advertise to an address that all members reach; %s", r.route, r.gone)}
	case sockerr.Prohibited(p.sendErr):
		return finding{text: "the firewall of this host does not let packets out to it", remedy: r.allowOut, here: r.allowOut}
	case outcome == diag.Rejected:
		return finding{text: "a firewall rejects connections to it", remedy: r.open, here: r.openHere}
	case outcome == diag.Local:
		return finding{result: Warn, text: fmt.Sprintf("no ack, and this host cannot open connections: %v", cause(p.stream.err[outcome])),
			remedy: "correct that error, and run serf doctor again"}
	case p.hasStopped():
		return finding{result: Warn, text: "its agent stopped while its host was up; now the host does not answer either, as after a shutdown",
			remedy: "check the host, and start the agent there; " + r.gone}
	case outcome == diag.HostDown:
		return finding{result: Warn, text: "the network finds no host at its address: the host is down or disconnected, or has another address now",
			remedy: "check the power, link and address of that host; " + r.gone, here: r.openHere}
	}
	text := "no answer over UDP or TCP: its host is down or disconnected, or a firewall drops the packets"
	if r.duplicate != "" {
		text += ", or an ARP entry is wrong"
	}
	return finding{result: Warn, text: text,
		here:   r.openHere,
		remedy: fmt.Sprintf("ping -c 3 %s; if that works, %s; if not, check the host; %s", p.addr.Addr(), r.open, r.gone)}.orDuplicate(r.duplicate)
}

// refusers returns what can refuse the connections to a member that does not ack either.
func refusers(p *peer) string {
	if p.status == eventbus.StatusAlive {
		return "the agent has just stopped, or a firewall or NAT device answers in its place"
	}
	return "the agent has stopped, unless a firewall or NAT device answers in its place"
}

// closers returns what accepts a connection and closes it without a reply.
func (c *conclusion) closers() string {
	if c.local.SendsLabel {
		return "the agent there possibly has no cluster label, or another program has the port"
	}
	return "another program has the port, or a proxy without an agent behind it, or an agent that requires a cluster label"
}

func (c *conclusion) compareLabels() string {
	if c.local.SendsLabel {
		return "; compare cluster_label in serf info on both hosts"
	}
	return ""
}

// witnesses returns the members that got an ack from p, and those that tried in vain.
func (c *conclusion) witnesses(p *peer) (witnesses, doubters []*peer) {
	for _, d := range c.detours {
		switch {
		case d.target != p:
		case d.acks > 0:
			witnesses = append(witnesses, d.helper)
		case d.nacks >= nacksMin:
			doubters = append(doubters, d.helper)
		}
	}
	return witnesses, doubters
}

// successor describes the agent that responds at the address of a member.
func (c *conclusion) successor(p *peer) string {
	name := p.view.nameAt(p.addr)
	if name == "" {
		return "an agent with another name responds at its address"
	}
	if _, knowsUs := p.view[c.local.name]; !knowsUs {
		return fmt.Sprintf("its address now belongs to %s, which is not in this cluster", quote(name))
	}
	return "its address now belongs to " + quote(name)
}

// impairments returns the problems of a member that responds.
func (c *conclusion) impairments(p *peer) (findings []finding) {
	for _, test := range []func(*peer) finding{c.packetProblem, c.streamProblem, c.lengthProblem, c.translation} {
		if f := test(p); f.id != "" {
			findings = append(findings, f)
		}
	}
	// Each of the other problems can make the members disagree.
	if f := c.disagreement(p); f.id != "" && len(findings) == 0 && !p.cannotCallBack() && !p.isLate(&c.local) {
		findings = append(findings, f)
	}
	for i := range findings {
		findings[i].peer = p
	}
	return findings
}

// pingsSure is the number of pings of which one is acked, with a probability above 1 − chanceMax,
// even if three quarters of the round trips fail.
const pingsSure = 50

func (c *conclusion) packetProblem(p *peer) finding {
	port, self := p.addr.Port(), c.local.advertised
	switch {
	case p.small.blocked(p.source):
		return finding{id: "nat", text: fmt.Sprintf("packets arrive there, but its replies to %v do not reach this agent", self),
			remedy: fmt.Sprintf("on that host, check the route: ip route get %s; on both hosts, look for a firewall or NAT rule: nft list ruleset",
				self.Addr())}
	case p.newFlow.blocked(p.small):
		return repliesOnly("udp", "no response to pings from a new port", p.addr)
	case p.small.acked+p.source.acked > 0, p.pingsSinceReply < pingsSure:
		return finding{}
	case p.sendErr != nil:
		remedy := fmt.Sprintf("allow outgoing packets to %d/UDP in the firewall of this host", port)
		return finding{id: "udp", text: fmt.Sprintf("this host does not send UDP packets there (%v)", cause(p.sendErr)), remedy: remedy, here: remedy}
	}
	const limit = "; if it is open, look for a limit of the packet rate: nft list ruleset"
	return finding{id: "udp", text: "no response over UDP, only over TCP: the port is closed, or its rate is limited",
		remedy: fmt.Sprintf("open %d/UDP in both directions between %s and %s", port, self.Addr(), p.addr.Addr()) + limit,
		here: fmt.Sprintf("open %d/UDP on this host (%s), for incoming and outgoing packets, or else on the other members",
			c.local.bind.Port(), self.Addr()) + limit}
}

// repliesOnly explains why packets from new ports do not arrive, although those from the gossip
// port do. It is a warning because a firewall that requires the gossip port as source does no harm.
func repliesOnly(id, observed string, to netip.AddrPort) finding {
	return finding{id: id, result: Warn,
		text: observed + ": a firewall admits UDP only as replies, so that probes and gossip are lost after an idle time, " +
			"or it admits only the gossip port as source",
		remedy: fmt.Sprintf("open %d/UDP on %s for new connections from all members; nft list ruleset there shows the rules",
			to.Port(), to.Addr())}
}

// orRedirected ends a remedy that opens a port.
const orRedirected = "; if that is done, look for a NAT rule that redirects the port: nft list ruleset"

func (c *conclusion) streamProblem(p *peer) finding {
	if p.small.acked < streamsMin || !p.stream.blocked(p.small, p.medianRTT(), streamTimeout) {
		return finding{}
	}
	port, self := p.addr.Port(), c.local.advertised.Addr()
	f := finding{id: "tcp", text: "responds over UDP only, so that joins and full updates fail; over TCP, " + streamProblem(p.stream.best())}
	if isAccepted(p.stream.best()) {
		f.remedy = fmt.Sprintf("run serf doctor on that host, and check where %d/TCP of %s is forwarded to", port, p.addr.Addr())
		return f
	}
	f.remedy = fmt.Sprintf("open %d/TCP in both directions between %s and %s", port, self, p.addr.Addr()) + orRedirected
	f.here = fmt.Sprintf("open %d/TCP on this host (%s), for incoming and outgoing connections; if it is open, on the other members", port, self)
	return f
}

// streamProblem describes the failure of streams to an agent that runs.
func streamProblem(o diag.Outcome) string {
	switch {
	case o == diag.Refused, o == diag.Rejected, o == diag.HostDown, o == diag.NoRoute:
		return "a firewall or NAT device rejects the connections"
	case o == diag.NoAnswer:
		return "a firewall or NAT device drops the packets"
	case o == diag.Closed, o == diag.Silent:
		return "connections get no reply: the agent is out of connections or file descriptors, or they lead to another program"
	}
	return "another program or agent responds"
}

// isAccepted reports whether a stream with this outcome was accepted.
func isAccepted(o diag.Outcome) bool {
	return o != "" && rank(o) <= rank(diag.Closed) || o == diag.Silent
}

// packetLimitMin is the lowest value of packet_size_limit.
const packetLimitMin = 1000

// lengthProblem reports long packets or segments that do not arrive. A full queue or a rate limit
// drops long packets first, so they prove a limit of the length only on an otherwise good path.
func (c *conclusion) lengthProblem(p *peer) finding {
	f := c.mtuProblem(p)
	if f.id == "" || p.small.lost() < lostMin && !p.isLate(&c.local) {
		return f
	}
	return finding{id: f.id, result: Warn,
		text:   "long packets do not get through, and short ones are lost or late: a link is congested, or the MTU of the path is too small as well",
		remedy: "correct the loss or delay first, and run serf doctor again; if only long packets are still lost: " + f.remedy}
}

// mtuProblem explains the loss of long packets or segments by a limit of the length.
func (c *conclusion) mtuProblem(p *peer) finding {
	f := finding{id: "mtu"}
	blocksStreams := p.stream.replied() && p.longStream.best() == diag.Silent && p.longStream.blocked(p.small, p.medianRTT(), streamTimeout)
	const probing = "sysctl net.ipv4.tcp_mtu_probing=1 on both hosts"
	fitting, tooLong := fittingSize(p.long, p.small)
	switch fittingBack, tooLongBack := fittingSize(p.back, p.small); {
	case tooLong > 0:
		f.text = fmt.Sprintf("no response to packets of %d bytes, only to shorter ones", tooLong)
	case tooLongBack > 0 && fittingBack > 0: // if nothing comes back, the member does not relay
		f.text = "its long packets do not reach this agent, only shorter ones"
		fitting, tooLong = fittingBack, tooLongBack
	case blocksStreams:
		f.text = "long TCP segments do not arrive there, so that joins and full updates hang"
		f.remedy = probing + ", or correct the MTU in between"
		f.here = f.remedy
		return f
	default:
		return finding{}
	}
	f.text += ": the MTU of the path is too small and fragments are dropped, or a firewall limits the length"
	if l := c.local.link; l.mtu > 0 && l.mtu < tooLong {
		f.text += fmt.Sprintf("; %s on this host has the MTU %d", l.name, l.mtu)
	}
	if fitting < packetLimitMin {
		f.remedy = fmt.Sprintf("allow UDP packets of %d bytes; to find the limit: ping -M do -s %d %s, with smaller numbers until it works",
			tooLong, tooLong, p.addr.Addr())
	} else {
		f.remedy = fmt.Sprintf("set -packet-size-limit=%d (packet_size_limit) on all agents and restart them", c.fittingSizeOfAll())
	}
	if blocksStreams {
		f.remedy += "; long TCP segments are lost too: " + probing
	}
	f.here = f.remedy
	return f
}

// fittingSize returns the greatest length of the tests if packets of that length are blocked, and
// the greatest one that has arrived.
func fittingSize(bySize map[int]tally, reference tally) (fitting, tooLong int) {
	sizes := slices.Sorted(maps.Keys(bySize))
	if len(sizes) == 0 || !bySize[sizes[len(sizes)-1]].blocked(reference) {
		return 0, 0
	}
	for _, size := range sizes {
		if bySize[size].acked > 0 {
			fitting = size
		}
	}
	return fitting, sizes[len(sizes)-1]
}

// fittingSizeOfAll returns a packet length that reaches all members for which a setting can help.
func (c *conclusion) fittingSizeOfAll() int {
	size := c.local.PacketBytes
	for _, p := range c.members {
		for _, tests := range []map[int]tally{p.long, p.back} {
			if fitting, _ := fittingSize(tests, p.small); fitting >= packetLimitMin {
				size = min(size, fitting)
			}
		}
	}
	return size
}

// translation reports acks from another port. Another address alone is normal on a host with
// several. If this agent is behind a NAT device, that one can change ports too.
func (c *conclusion) translation(p *peer) finding {
	if p.small.acked == 0 || p.ackFrom.Port() == p.addr.Port() || !slices.Contains(c.local.hostAddrs, p.seenAs) {
		return finding{}
	}
	return finding{id: "nat", result: Warn, text: fmt.Sprintf("replies come from %v: there is a NAT device in between", p.ackFrom),
		remedy: "on that host, set -advertise to the address and port that the NAT device forwards to it"}
}

// disagreement reports a member that responds, although one side does not count the other as alive.
func (c *conclusion) disagreement(p *peer) finding {
	l := &c.local
	entry, listed := p.view[l.name]
	join := "serf join " + journal.ShellWord(p.addr.String())
	switch {
	case c.nameTaken, p.small.acked == 0, !p.stream.replied():
	case listed && entry.alive && !swim.SameAddr(entry.addr, l.advertised):
		return finding{id: "views",
			text:   fmt.Sprintf("lists the name of this agent at %v: another agent has the name, or this one has just moved", entry.addr),
			remedy: fmt.Sprintf("if an agent runs at %v, set a unique -node on one of them; otherwise wait until that member has failed", entry.addr)}
	case p.status != eventbus.StatusAlive:
		return finding{id: "views", result: Warn, text: fmt.Sprintf("there is a response, although this agent lists it as %v", p.status),
			remedy: join}
	case p.view != nil && !entry.alive:
		f := finding{id: "views", text: "responds, but does not list this agent as a member: it rejects this agent, or has lost contact with it",
			remedy: join + "; if that changes nothing, it rejects this agent, and its log says why"}
		if listed {
			f.result, f.text = Warn, "responds, but lists this agent as failed or left"
			return f
		}
		f.here = f.remedy
		return f
	}
	return finding{}
}

// mismatch explains the reply of an agent that cannot exchange gossip with this one.
func (c *conclusion) mismatch(p *peer) finding {
	f := finding{peer: p, id: "key"}
	outcome := p.stream.best()
	switch outcome {
	case diag.LacksKey:
		f.text = "the primary key of this agent is not installed there"
		f.remedy = "serf keys -use=OLD with the previous key from serf keys -list; when the member is alive again, " +
			"serf keys -install=NEW and serf keys -use=NEW"
		f.here = f.remedy
	case diag.OtherKey:
		f.text = "another encryption key than that of this agent"
		f.remedy = "compare serf keys -list on both hosts; on the host with the old key, " + replaceKey
		f.here = "this agent has probably missed a key change: compare serf keys -list here and there; on this host, " + replaceKey
		if c.local.SendsLabel {
			f.text += ", or it has no cluster label"
			f.remedy, f.here = f.remedy+c.compareLabels(), f.here+c.compareLabels()
		} else if slices.ContainsFunc(c.members, (*peer).responds) {
			f.remedy = "if that agent belongs to this cluster, on its host " + replaceKey
		}
	case diag.Encrypted:
		f.text = "an encryption key is required, and this agent has none"
		f.remedy = "copy the key file of the other agent to this host, set encrypt_key_file and restart the agent"
		f.here = f.remedy
	case diag.Unencrypted:
		f.text = "no encryption key there, but this agent has one"
		f.remedy = "if that agent belongs to this cluster, copy the key file to its host, set encrypt_key_file there and restart it"
		f.here = "remove the key of this agent, or set it on all members"
	case diag.OtherLabel:
		f.id, f.text = "label", "rejects the cluster label of this agent"
		f.remedy = "compare cluster_label and cluster_label_mode in serf info on both hosts"
		f.here = f.remedy
	default:
		reply := fmt.Sprint(p.stream.err[outcome])
		f.id, f.text, f.remedy = "peer", "replies with an error: "+quote(reply), "read the log of that agent"
		if strings.Contains(reply, "encryption version") {
			f.id, f.remedy = "key", "it does not support the cipher: set encrypt_cipher to aes-gcm on this agent"
		}
	}
	return f
}

// replaceKey says how an agent gets the key of its cluster. A keyring file that exists has priority
// over the key file.
const replaceKey = "copy the key file of the cluster, delete the keyring file if there is one, and restart the agent"

// foreignGossip reports gossip that this agent cannot decrypt, unless the tests have explained it.
// Any host can send that, so the remedy never hands out the key.
func (c *conclusion) foreignGossip() {
	isSource := func(p *peer) bool { return p.addr.Addr() == c.foreignKey && (p.responds() || p.stream.mismatch()) }
	if !c.foreignKey.IsValid() || slices.ContainsFunc(c.allPeers(), isSource) || c.foreignKey.IsLoopback() && c.hasFinding("key") {
		return
	}
	c.add(Warn, "key", fmt.Sprintf("find out what runs on %s; if it is an agent that should be a member, run serf doctor there", c.foreignKey),
		"in the last minute, %s has sent messages that this agent cannot decrypt: it has another key or none, or is not an agent", c.foreignKey)
}

func (c *conclusion) hasFinding(id string) bool {
	return slices.ContainsFunc(c.checks, func(check Check) bool { return check.ID == id && check.Result == Fail })
}

// allPeers returns the members and the peers at join addresses. It can contain duplicates.
func (e *evidence) allPeers() []*peer {
	peers := slices.Clone(e.members)
	for _, s := range e.seeds {
		peers = append(peers, s.peers...)
	}
	return peers
}
