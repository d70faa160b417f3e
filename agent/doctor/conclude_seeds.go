package doctor

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/eventbus"
)

// joinAddresses judges the join addresses. One that does not work is more serious if no other
// member is alive.
func (c *conclusion) joinAddresses() {
	if c.badAddress {
		return
	}
	if len(c.seeds) == 0 && c.local.running && c.local.alone && len(c.members) == 0 && !c.local.discovers {
		c.add(Warn, "seeds", "serf join ADDRESS, with the address of another agent, or set retry_join",
			"this agent knows no other alive member, and has no address to join")
	}
	usable, own := 0, 0
	for _, s := range c.seeds {
		if s.isOwn() {
			own++
		} else if s.responds() {
			usable++
		}
	}
	stranded := c.local.alone && usable == 0
	for _, s := range c.seeds {
		check := c.seedProblem(s, stranded && len(c.members) == 0)
		if check.Result == Fail && !stranded {
			check.Result = Warn
		}
		if check.Address = s.text; check.Result != "" {
			c.checks = append(c.checks, check)
		}
	}
	switch {
	case usable > 0 && !c.local.running:
		c.ok("seeds", "%d of %d join addresses accept connections; whether agents listen there was not tested", usable, len(c.seeds)-own)
	case usable > 0:
		c.ok("seeds", "%d of %d join addresses respond", usable, len(c.seeds)-own)
	case own > 0 && own == len(c.seeds) && !c.local.alone:
		c.ok("seeds", "the join addresses are those of this agent; others have joined it")
	}
}

// isOwn reports whether all addresses of s are those of this agent.
func (s seed) isOwn() bool { return len(s.addrs) > 0 && s.others == 0 }

// responds reports whether an agent responds at one of the addresses, which is enough for a join.
func (s seed) responds() bool {
	return slices.ContainsFunc(s.peers, func(p *peer) bool { return p.stream.replied() || p.anyone.replied() })
}

// seedProblem returns the finding about a join address, or the zero Check.
func (c *conclusion) seedProblem(s seed, needed bool) Check {
	switch {
	case s.skipped:
		return Check{ID: "seeds", Result: Skip, Text: s.text + " is not run by this test"}
	case s.slow && c.local.quick:
		return Check{ID: "seeds", Result: Skip, Text: s.text + " was not tested: its lookup takes too long for a quick run"}
	case s.slow:
		return Check{ID: "seeds", Result: Warn, Remedy: "check that each name server in /etc/resolv.conf responds",
			Text: fmt.Sprintf("%s was not tested: its lookup takes more than %v, which delays joins", s.text, lookUpTimeout)}
	case len(s.addrs) == 0:
		return lookUpProblem(s)
	case s.isOwn() && needed:
		return s.isThisHost()
	case s.responds():
		return c.outsiders(s)
	}
	var telling *peer // members have their own findings
	for _, p := range s.peers {
		if p.name == "" && p.stream.best() != "" && (telling == nil || rank(p.stream.best()) < rank(telling.stream.best())) {
			telling = p
		}
	}
	if telling == nil {
		return Check{}
	}
	return c.unusableSeed(s, telling)
}

func lookUpProblem(s seed) Check {
	check := Check{ID: "seeds", Result: Fail, Text: s.text + " has no addresses", Remedy: "correct the address, or the name in DNS or /etc/hosts"}
	if s.err != nil {
		check.Text = s.err.Error()
	}
	if e, ok := errors.AsType[*net.DNSError](s.err); ok && !e.IsNotFound {
		check.Remedy = "check that each name server in /etc/resolv.conf responds, then correct the address"
	}
	if strings.HasPrefix(s.text, "file:") {
		check.Remedy = "correct the address: the file must be readable by the agent, and have one address in each line"
	}
	return check
}

// isThisHost returns the finding for a join address that leads to this host.
func (s seed) isThisHost() Check {
	text := fmt.Sprintf("the join address %s is that of this agent", s.text)
	remedy := "add the address of another agent to retry_join"
	if ip := s.addrs[0]; ip.IsLoopback() && s.isRemoteName() {
		text = fmt.Sprintf("the join address %s leads to this host: /etc/hosts maps it to %s", s.text, ip)
		remedy = fmt.Sprintf("replace %s in /etc/hosts by the address that other hosts use, or join another agent", ip)
	}
	return Check{ID: "seeds", Result: Fail, Text: text, Remedy: remedy}
}

// isRemoteName reports whether s is a host name that should not lead to a loopback address.
func (s seed) isRemoteName() bool {
	return !s.isList() && !strings.Contains(s.text, s.addrs[0].String()) && !strings.Contains(s.text, "localhost")
}

// isList reports whether a join address stands for any number of members.
func (s seed) isList() bool {
	return strings.Contains(s.text, "+") || strings.HasPrefix(s.text, "file:")
}

// outsiders returns the finding for agents at a join address that are not in this cluster, if any.
func (c *conclusion) outsiders(s seed) Check {
	outside := slices.DeleteFunc(slices.Clone(s.peers), func(p *peer) bool {
		_, knowsUs := p.view[c.local.name]
		// An agent that knows this one is a member with a second address, or behind a load
		// balancer.
		return p.status != eventbus.StatusNone || p.view == nil || knowsUs
	})
	if len(outside) == 0 {
		return Check{}
	}
	addr := outside[0].addr
	check := Check{ID: "seeds", Result: Warn,
		Text:   fmt.Sprintf("%s: an agent responds at %v, where no member is known; the cluster is possibly split", s.text, addr),
		Remedy: fmt.Sprintf("serf join '%v', if that agent belongs to this cluster; otherwise remove its address from the list", addr)}
	if c.local.alone {
		check.Text = fmt.Sprintf("%s: an agent responds at %v, but this agent has not joined it", s.text, addr)
		check.Remedy = fmt.Sprintf("serf join '%v' joins it now, or prints the reason why that fails", addr)
	}
	return check
}

// unusableSeed explains why no agent responds at a join address.
func (c *conclusion) unusableSeed(s seed, p *peer) Check {
	name, ip, port := s.text, p.addr.Addr(), p.addr.Port()
	if !strings.Contains(name, ip.String()) {
		name += fmt.Sprintf(" (%v)", p.addr)
	}
	fail := func(text, remedy string) Check {
		return Check{ID: "seeds", Result: Fail, Text: name + text, Remedy: remedy}
	}
	open := fmt.Sprintf("open %d/TCP and %d/UDP between %s and %s", port, port, c.local.advertised.Addr(), ip)
	gossipPort := fmt.Sprintf("use the gossip port of that agent, usually %d", agent.DefaultPort)
	switch outcome := p.stream.best(); {
	case outcome == diag.OtherLabel:
		return fail(" "+c.mismatch(p).text, c.mismatch(p).remedy)
	case p.stream.mismatch():
		f := c.mismatch(p)
		return Check{ID: strings.Replace(f.id, "peer", "seeds", 1), Result: Fail, Text: name + ": " + f.text, Remedy: f.remedy}
	case outcome == diag.Refused && ip.IsLoopback() && s.isRemoteName():
		return s.isThisHost()
	case outcome == diag.Refused && port != agent.DefaultPort:
		return fail(" refuses connections: no agent listens there",
			"start an agent there, or correct the address: the gossip port is usually "+fmt.Sprint(agent.DefaultPort))
	case outcome == diag.Refused:
		return fail(" refuses connections: no agent listens there",
			"start an agent there, or correct the address; if one runs, compare its -bind, and check its firewall")
	case outcome == diag.OtherProtocol:
		return fail(" is not the gossip port of an agent", gossipPort)
	case outcome == diag.Closed && c.local.SendsLabel:
		return fail(" does not understand this agent: it possibly has no cluster label, or is not the gossip port of an agent",
			"compare cluster_label in serf info on both hosts, and "+gossipPort)
	case outcome == diag.Closed:
		return fail(" closes connections without a reply: it is not the gossip port of an agent, or a proxy without an agent behind it", gossipPort)
	case outcome == diag.Rejected:
		return fail(" cannot be reached: a firewall rejects connections", open)
	case outcome == diag.Silent:
		return fail(" accepts connections, but does not reply: the agent is frozen, another program has the port, or many packets are lost",
			fmt.Sprintf("on that host, ss -ltnp 'sport = :%d' names the process; %s", port, gossipPort))
	case outcome == diag.NoAnswer:
		return fail(" does not respond: its host is down, or a firewall drops the packets",
			fmt.Sprintf("check that the host is up: ping -c 3 %s; if it is, %s", ip, open))
	default:
		return fail(fmt.Sprintf(" cannot be reached: %v", cause(p.stream.err[outcome])),
			"check that the host is up, and the route to it: ip route get "+ip.String())
	}
}

// cause returns the innermost error, without the addresses that a net.OpError adds.
func cause(err error) error {
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}
