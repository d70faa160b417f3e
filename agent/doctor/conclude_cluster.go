package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"serf/agent/internal/diag"
	"serf/membership"
)

// lostMin is the number of lost pings to a member that is reported.
const lostMin = 3

// loss reports the share of pings that were lost on the way to members that respond, or back.
func (c *conclusion) loss() {
	measured := c.where(func(p *peer) bool { return p.small.acked > 0 && p.small.sent >= samplesMin })
	var total tally
	var lossy []*peer
	var shares []string
	for _, p := range measured {
		total.sent, total.acked = total.sent+p.small.sent, total.acked+p.small.acked
		if p.small.lost() >= lostMin {
			lossy = append(lossy, p)
			shares = append(shares, fmt.Sprintf("%s %.0f %%", quote(p.name), 100*(1-p.small.share())))
		}
	}
	const places = "look for a congested or faulty link: ip -s link; look for a firewall that is rate-limiting or has a full connection table; " +
		"on a third host, look for an IP address with two hardware addresses: ip monitor neigh"
	check := Check{ID: "loss", Result: Warn, Text: "round-trip packet loss to members: " + shorten(shares) + c.shared(lossy)}
	switch {
	case len(measured) == 0:
		// Without a measurement, neither loss nor its absence is known.
	case len(lossy) == 0:
		c.ok("loss", "%d of %d pings were acked", total.acked, total.sent)
	case c.local.dropped > 0:
		check.Text, check.Remedy = check.Text+"; this agent's receive buffer overflowed during the test", floodRemedy
		c.addFor(lossy, check)
	case len(lossy) == 1 && lossy[0].silentTail >= samplesMin && lossy[0].silentTail+lostMin > lossy[0].small.lost():
		c.addShared(lossy, finding{result: Warn, id: "loss", remedy: "run serf doctor again",
			text: "stopped sending acks during the test: either the member or the path just failed, or a firewall is limiting the number of packets"}, 0)
	case len(lossy) == len(measured) && len(lossy) > 1:
		check.Remedy = "all paths lose packets, so start with this host and its network; " + places
		c.addFor(lossy, check)
	default:
		check.Remedy = fmt.Sprintf("run serf doctor on %s: if it loses packets to all members, start with that host, otherwise with the path; %s",
			lossy[0].inRemedy(), places)
		c.addFor(lossy, check)
	}
}

func (p *peer) medianRTT() time.Duration {
	if len(p.rtts) == 0 {
		return 0
	}
	return p.rtts[len(p.rtts)/2]
}

// isLate reports whether a quarter of the acks of p would be too late for a probe.
func (p *peer) isLate(l *local) bool {
	return len(p.rtts) >= streamsMin && p.exceeds(p.rtts[len(p.rtts)*3/4], l.ProbeTimeout, l)
}

// exceeds reports whether rtt, a round-trip time of p, is above limit for another reason than a
// stall of this process. A stall does not delay all round trips.
func (p *peer) exceeds(rtt, limit time.Duration, l *local) bool {
	return rtt > limit+l.stalled || p.rtts[0] > limit
}

// wanProbeTimeout is the probe timeout of the profile wan.
const wanProbeTimeout = 3 * time.Second

const (
	stallRemedy = "check this host's CPU and memory, and the agent's CPU limit; " + seeResources
	floodRemedy = "find out what is flooding this agent, and check this host's CPU; " + seeResources + restartsHere
)

// isStarved reports whether this process has missed so much of the test that silence proves
// nothing.
func (l *local) isStarved() bool { return l.stalled > testTime/2 }

// delay reports members whose acks are too late for probes.
func (c *conclusion) delay() {
	l := &c.local
	first := ""
	if l.stalled > l.ProbeTimeout && (l.stalls > 1 || l.stalled > diag.LongStall) {
		c.add(Warn, "delay", stallRemedy, "this agent stalled for %v during the test, so it acks pings too late", rounded(l.stalled))
		first = "this agent's stalls may be the cause, so start with those; "
	}
	byRTT := func(a, b *peer) int { return cmp.Compare(a.medianRTT(), b.medianRTT()) }
	if late := c.where(func(p *peer) bool { return p.isLate(l) }); len(late) > 0 {
		p := slices.MaxFunc(late, byRTT)
		f := finding{result: Warn, id: "delay",
			text:   fmt.Sprintf("round trips take %v to %v, but the probe timeout is only %v", rounded(p.rtts[0]), rounded(slices.Max(p.rtts)), l.ProbeTimeout),
			remedy: fmt.Sprintf("%sping -c 10 %s; if that is fast, check that host's load and CPU limit, otherwise check the link", first, p.addr.Addr())}
		if p.rtts[0] <= l.ProbeTimeout/2 {
			f.text += ": that agent may be stalling, or a link may be congested"
		} else if l.ProbeTimeout < wanProbeTimeout {
			f.remedy += "; if the member is that far away, set -profile=wan on all agents and restart them" + restartsAnywhere
		}
		if p.exceeds(p.medianRTT(), l.ProbeInterval, l) { // less only causes indirect pings
			f.result = Fail
		}
		c.addShared(late, f, len(c.members))
	} else if timed := c.where(func(p *peer) bool { return len(p.rtts) > 0 }); len(timed) > 0 {
		if p := slices.MaxFunc(timed, byRTT); p.medianRTT() <= l.ProbeTimeout {
			c.ok("delay", "round trips take up to %v (%s); the probe timeout is %v", rounded(p.medianRTT()), quote(p.name), l.ProbeTimeout)
		}
	}
}

// rounded returns d with two or three digits.
func rounded(d time.Duration) time.Duration {
	unit := 10 * time.Microsecond
	for d > 200*unit {
		unit *= 10
	}
	return d.Round(unit)
}

// nacksMin is the least number of nacks that count as evidence.
const nacksMin = 10

// paths reports members that respond to this agent, but not to each other.
func (c *conclusion) paths() {
	working := 0
	var broken []string
	var first detour
	for _, d := range c.detours {
		switch {
		case d.target.small.acked == 0:
			// The target does not respond to this agent either, so the path is not the suspect.
		case d.acks > 0:
			working++
		case c.isBroken(d):
			broken = append(broken, fmt.Sprintf("%s and %s", quote(d.helper.name), quote(d.target.name)))
			if first.helper == nil {
				first = d
			}
		}
	}
	switch {
	case c.badAddress:
		// The finding about the advertised address explains missing acks.
	case len(broken) > 0:
		from, to := first.helper.addr, first.target.addr
		open := fmt.Sprintf("if a firewall is the cause, open %d/UDP in both directions between %s and %s", to.Port(), from.Addr(), to.Addr())
		c.add(Warn, "paths", fmt.Sprintf("run serf doctor on %s, which tests that path; %s", first.helper.inRemedy(), cmp.Or(hairpin(from, to), open)),
			"some members respond to this agent but not to each other: %s", shorten(broken))
	case working > 0:
		c.ok("paths", "other members can reach each other over UDP (%s tested)", count(working, "pair"))
	}
}

// isBroken reports whether loss and delay cannot explain the nacks of a detour. The path between
// the two members is taken to be as bad as both paths from this agent together.
func (c *conclusion) isBroken(d detour) bool {
	timeout := c.local.ProbeTimeout
	if d.helper.settings != nil {
		timeout = d.helper.settings.ProbeTimeout
	}
	success := min(d.helper.small.share()*d.target.small.share(), 0.5)
	return d.nacks >= nacksMin && math.Pow(1-success, float64(d.nacks)) < chanceMax &&
		d.helper.medianRTT()+d.target.medianRTT() < timeout/2
}

// timing compares the settings of the members that have reported theirs.
func (c *conclusion) timing() {
	reporting := c.where(func(p *peer) bool { return p.settings != nil })
	own := describeTiming(c.local.Settings)
	var others []finding
	for _, p := range reporting {
		if text := describeTiming(*p.settings); text != own {
			others = append(others, finding{peer: p, id: "timing", result: Warn,
				text:   fmt.Sprintf("%s, but this agent has %s, so one may mark the other as failed too early", text, own),
				remedy: "use the same values for these settings on all agents, and restart the agents you change" + restartsAnywhere})
		}
	}
	c.addFindings(others, len(reporting))
	if len(others) == 0 && len(reporting) > 0 {
		c.ok("timing", "same settings as %s: %s", count(len(reporting), "other member"), own)
	}
	if old := c.where((*peer).isHashiCorp); len(old) > 0 {
		c.skip("timing", "%s: timing and clock not tested, because HashiCorp Serf does not report them", listMembers(old))
	}
}

// describeTiming returns the keys that result in s.
func describeTiming(s diag.Settings) string {
	text := fmt.Sprintf("probe_interval %v, probe_timeout %v, suspicion_mult %d", s.ProbeInterval, s.ProbeTimeout, s.SuspicionMult)
	for _, name := range []string{"lan", "wan", "local"} {
		cfg, _ := membership.DefaultConfig(name)
		if p := &cfg.Swim; p.ProbeInterval == s.ProbeInterval && p.ProbeTimeout == s.ProbeTimeout && p.SuspicionMult == s.SuspicionMult {
			text = "profile " + name
		}
	}
	text += fmt.Sprintf(", restart_grace %v", s.RestartGrace)
	if s.ToleratedPause > 0 {
		text += fmt.Sprintf(", tolerated_pause %v", s.ToleratedPause)
	}
	return text
}

// clockOffsetMax is more than clocks differ if they follow a time server.
const clockOffsetMax = 10 * time.Second

// clocks reports members whose clocks differ from that of this host, with one text for each offset.
func (c *conclusion) clocks() {
	byOffset := make(map[time.Duration][]*peer)
	for _, p := range c.where(func(p *peer) bool { return p.clockOffset.Abs() > clockOffsetMax }) {
		offset := p.clockOffset.Abs().Round(time.Second)
		byOffset[offset] = append(byOffset[offset], p)
	}
	for _, offset := range slices.Sorted(maps.Keys(byOffset)) {
		off := byOffset[offset]
		c.addFor(off, Check{ID: "clock", Result: Warn, Remedy: "find the hosts whose date is wrong: date -u; " + seeClock,
			Text: fmt.Sprintf("%s: the clock differs from this host's by %v; "+
				"a host that is behind can replay old events when its agent starts, and logs and certificates are affected",
				listMembers(off), offset)})
	}
}

// keys compares the keyrings of the members with that of this agent. Texts never contain keys.
func (c *conclusion) keys() {
	own, known := c.keyrings[c.local.name]
	if !known || len(own.Keys) == 0 || len(c.keyrings) == 1 {
		return
	}
	holders := make(map[string]int)
	for _, ring := range c.keyrings {
		for _, key := range ring.Keys {
			holders[key]++
		}
	}
	fewest := slices.Min(slices.Collect(maps.Values(holders)))
	var lacking, otherPrimary []string // names
	for _, name := range slices.Sorted(maps.Keys(c.keyrings)) {
		ring := c.keyrings[name]
		// A list with a message is truncated, and does not prove that a key is missing.
		if ring.Message == "" && len(ring.Keys) > 0 && len(ring.Keys) < len(holders) {
			lacking = append(lacking, name)
		}
		if ring.PrimaryKey != "" && ring.PrimaryKey != own.PrimaryKey {
			otherPrimary = append(otherPrimary, name)
		}
	}
	if len(lacking) > 0 {
		c.addUnfinished(lacking, fmt.Sprintf("a key is installed on only %d of %d members; using it would lock out", fewest, len(c.keyrings)))
	}
	if len(otherPrimary) > 0 {
		c.addUnfinished(otherPrimary, "some members encrypt with a different primary key than this agent")
	}
	if len(lacking)+len(otherPrimary) == 0 {
		c.ok("key", "the %d members that responded have the same keys", len(c.keyrings))
	}
}

// addUnfinished reports members that a change of keys has left in another state. A missed install
// looks like a missed removal, so the remedy names only the newest key.
func (c *conclusion) addUnfinished(names []string, text string) {
	known := map[string]*peer{c.local.name: {name: c.local.name, addr: c.local.advertised}}
	for _, p := range slices.Concat(c.members, c.untested) {
		known[p.name] = p
	}
	peers, quoted := make([]*peer, len(names)), make([]string, len(names))
	for i, name := range names { // a member may have joined during the run
		peers[i], quoted[i] = cmp.Or(known[name], &peer{name: name}), quote(name)
	}
	c.addFor(peers, Check{ID: "key", Result: Warn, Text: text + ": " + shorten(quoted),
		Remedy: "serf keys -list shows the keys; find the key file that holds the cluster's newest key; " +
			"unless a key change is in progress, finish the last one with that file: serf keys -rotate=- -key-file=FILE"})
}
