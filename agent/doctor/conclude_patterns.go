package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/eventbus"
)

// togetherProbes is the number of probe intervals by which two failures of one incident can be
// apart. An agent that has lost many members probes slowly.
const togetherProbes = 60

// together splits members into groups that have failed at about the same time.
func (e *evidence) together(peers []*peer, ago func(*peer) time.Duration) (groups [][]*peer) {
	peers = slices.SortedStableFunc(slices.Values(peers), func(a, b *peer) int { return cmp.Compare(ago(a), ago(b)) })
	for i, p := range peers {
		if i == 0 || ago(p)-ago(peers[i-1]) > togetherProbes*e.local.ProbeInterval {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], p)
	}
	return groups
}

func (p *peer) sinceFailure() time.Duration { return p.failedFor }
func (p *peer) isAlive() bool               { return p.status == eventbus.StatusAlive }
func (p *peer) isFailed() bool              { return p.status == eventbus.StatusFailed }

// hasFailedAtKnownTime is false for a member that failed before this agent started.
func (p *peer) hasFailedAtKnownTime() bool { return p.isFailed() && p.failedFor < math.MaxInt64 }

// downFor returns for how long a member has been failed, which is 0 if it is not.
func (p *peer) downFor() time.Duration {
	if !p.isFailed() {
		return 0
	}
	return p.failedFor
}

// isSerious reports whether the absence of members is a Fail. A cluster tolerates some members that
// are gone, but not the loss of a quarter, whatever the causes are.
func (e *evidence) isSerious(absent []*peer) bool {
	all := slices.Concat(e.members, e.untested)
	failed := len(filter(all, func(p *peer) bool { return p.isFailed() && !p.responds() }))
	isExpected := func(p *peer) bool { return p.isAlive() || e.isNamed(p) }
	hasLostAQuarter := failed > 1 && 4*failed > len(all)
	return slices.ContainsFunc(absent, isExpected) || hasLostAQuarter
}

// lastFailures returns the time between the first and the last failure of members, and the age of
// the last one.
func lastFailures(group []*peer) (span, age time.Duration) {
	byAge := func(a, b *peer) int { return cmp.Compare(a.failedFor, b.failedFor) }
	age = slices.MinFunc(group, byAge).failedFor
	span = slices.MaxFunc(group, byAge).failedFor - age
	return span.Truncate(time.Second) + time.Second, age.Round(time.Second)
}

// subnetBits are the usual lengths of prefixes in IPv4 and IPv6, the most telling first.
var subnetBits = map[bool][]int{true: {24, 22, 20, 16, 8, 25, 26}, false: {64, 56, 48}}

// shared returns, as further clauses, what several members have in common with each other, and with
// neither this agent nor another member that is alive.
func (e *evidence) shared(group []*peer) (text string) {
	if len(group) < 2 {
		return ""
	}
	others := append(filter(slices.Concat(e.members, e.untested), func(p *peer) bool { return p.isAlive() && !slices.Contains(group, p) }),
		&peer{addr: e.local.advertised, tags: e.local.tags})
	only := func(has func(*peer) bool) bool {
		return len(filter(group, has)) == len(group) && !slices.ContainsFunc(others, has)
	}
	var traits []string
	first := group[0]
	for _, bits := range subnetBits[first.addr.Addr().Is4()] {
		if subnet := netip.PrefixFrom(first.addr.Addr(), bits).Masked(); only(func(p *peer) bool { return subnet.Contains(p.addr.Addr()) }) {
			traits = append(traits, "the subnet "+subnet.String())
			break
		}
	}
	for _, key := range slices.Sorted(maps.Keys(first.tags)) {
		if value := first.tags[key]; value != "" && only(func(p *peer) bool { return p.tags[key] == value }) {
			traits = append(traits, "the tag "+quote(key+"="+value))
		}
	}
	if len(traits) > 0 {
		text = "; they share " + shorten(traits)
	}
	if failed := filter(group, (*peer).hasFailedAtKnownTime); len(failed) > 1 && len(e.together(failed, (*peer).downFor)) == 1 {
		span, age := lastFailures(failed)
		text += fmt.Sprintf("; %d of them failed within %v, the last %v ago", len(failed), span, age)
	}
	return text
}

// outages adds one finding for each group of silent members that have failed together, and returns
// the other members.
func (c *conclusion) outages(silent []*peer) (single []*peer) {
	total := len(c.members) + len(c.untested)
	for _, group := range c.together(silent, (*peer).downFor) {
		if len(group) == 1 {
			single = append(single, group[0])
			continue
		}
		p := group[0]
		f := finding{id: "peer", result: Warn,
			text: fmt.Sprintf("no contact with these %d of the %d other members%s", len(group), total, c.otherLink(p)),
			remedy: fmt.Sprintf("check the path to them, for example: ip route get %[1]v; ping -c 3 %[1]v; if ping works, %s; "+
				"if it does not, check the routers and switches in between, and whether those hosts are up", p.addr.Addr(), c.open(p, both))}
		if i := slices.IndexFunc(group, func(p *peer) bool { return p.stream.best() == diag.Rejected }); i >= 0 {
			f.result, f.text, f.remedy = Fail, f.text+": a firewall rejects connections, for example to "+quote(group[i].name), c.open(group[i], both)
		} else if slices.ContainsFunc(group, (*peer).lacksRoute) {
			f.text += ": this host or a router has no route to some or all of them"
		}
		if len(group) == total {
			f.remedy += c.duplicateTest(p)
		}
		c.addShared(group, f, total)
	}
	return single
}

// flapsMin is the number of failures within an hour that restarts on purpose do not explain. They
// are a crash loop for crashLoopPause after the last one, which is the longest delay of Kubernetes.
const flapsMin, crashLoopPause = 3, 5 * time.Minute

// onlyHistory is a step for failures that may be over.
const onlyHistory = "if the cause is already fixed, there is nothing to do: failures stay listed for an hour"

// earlierFailures reports the failures of the last hour, which the tests cannot see. Restarts are
// harmless unless they repeat, and so is a single failure of a single member.
func (c *conclusion) earlierFailures() {
	all, looping := slices.Concat(c.members, c.untested), map[bool]Result{true: Fail, false: Warn}
	var crashing, flapping, harmless []*peer
	for _, group := range c.together(filter(all, func(p *peer) bool { return p.failures > 0 }), (*peer).sinceFailure) {
		wasOutage := len(filter(group, func(p *peer) bool { return p.isAlive() && p.failure.Cause == agent.CauseNoResponse })) > 1
		for _, p := range group {
			isBackFromOutage := wasOutage && p.isAlive()
			switch stopped := p.failure.Cause == agent.CauseStopped; {
			case (stopped || p.stoppedBefore) && p.failures >= flapsMin:
				// Any refusal counts, because chance decides whether this agent sees a crash itself
				// or gets a report.
				crashing = append(crashing, p)
			case !stopped && (p.failures > 1 || isBackFromOutage):
				flapping = append(flapping, p)
			case p.isAlive():
				harmless = append(harmless, p)
			}
		}
	}
	c.addFailures(crashing, looping[slices.ContainsFunc(crashing, func(p *peer) bool { return p.failedFor < crashLoopPause })], 0,
		"unless these were planned restarts, find out why the agent on %s keeps exiting: journalctl -u serf, or its log")
	c.addFailures(flapping, Warn, len(all), "run serf doctor on %s; check the agent, host and router logs for stalls and link failures at that time; "+onlyHistory)
	c.addFailures(harmless, OK, 0, "")
	if seen := c.where(func(p *peer) bool { return p.failuresSeen >= flapsMin }); len(seen) > 0 {
		c.add(looping[c.local.Uptime < crashLoopPause], "failures", onlyHistory+"; "+fmt.Sprintf("on %s, run serf doctor NAME with this agent's name to "+
			"see the recorded cause; unless these were planned restarts, check the agent and system logs on this host", seen[0].inRemedy()),
			"this agent has failed %d times in the last hour, as seen by %s", seen[0].failuresSeen, quote(seen[0].name))
	}
}

// addFailures adds one finding about the failures of a group. remedy is a format for a member.
func (c *conclusion) addFailures(group []*peer, result Result, total int, remedy string) {
	if len(group) == 0 {
		return
	}
	p := slices.MaxFunc(group, func(a, b *peer) int { return cmp.Compare(a.failures, b.failures) })
	text := fmt.Sprintf("failed %s in the last hour", count(p.failures, "time"))
	if len(group) > 1 {
		how := ""
		if span, _ := lastFailures(group); len(c.together(group, (*peer).sinceFailure)) == 1 {
			how = fmt.Sprintf(", within %v of each other", span)
		}
		text = fmt.Sprintf("failed in the last hour%s; for example, %s failed %s", how, quote(p.name), count(p.failures, "time"))
	}
	text += fmt.Sprintf(", most recently %v ago (%v)", p.failedFor.Round(time.Second), p.failure)
	c.addShared(group, finding{id: "failures", result: result, text: text, remedy: strings.Replace(remedy, "%s", p.inRemedy(), 1)}, total)
}
