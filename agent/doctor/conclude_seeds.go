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
	"serf/agent/internal/nss"
	"serf/agent/shared/diskwait"
	"serf/eventbus"
)

// joinAddresses judges the join addresses. One that does not work is more serious if no other
// member is alive.
func (c *conclusion) joinAddresses() {
	if c.badAddress {
		return
	}
	if len(c.seeds) == 0 && c.local.running && !c.local.doubtful && len(c.members)+len(c.untested) == 0 {
		c.add(Warn, "seeds", "run serf join ADDRESS with another agent's address, or set retry_join",
			"this agent does not know of any other alive members, and has no address to join")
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
	var findings []seedFinding
	for _, s := range c.seeds {
		// A list for all hosts may contain this one.
		isSuspect := own == len(c.seeds) || (s.isOwn() && s.isLoopbackName())
		f := c.seedProblem(s, isSuspect && stranded && len(c.members)+len(c.untested) == 0)
		// An address that does not work harms the agent only if it has no other way into the
		// cluster.
		if f.Result == Fail && !stranded {
			f.Result = Warn
		}
		f.Address = s.text
		if f.Result != "" {
			findings = append(findings, f)
		}
	}
	c.checks = append(c.checks, foldSeeds(findings)...)
	switch {
	case usable > 0 && !c.local.running:
		c.ok("seeds", "%d of %d join addresses accept connections; whether agents are listening there was not tested", usable, len(c.seeds)-own)
	case usable > 0:
		c.ok("seeds", "%d of %d join addresses responded", usable, len(c.seeds)-own)
	case own > 0 && own == len(c.seeds) && !c.local.alone:
		c.ok("seeds", "all join addresses point to this agent; other members have joined it")
	}
}

// seedFinding is a finding about one join address.
type seedFinding struct {
	Check
	// problem is the text without the address, if many addresses can have it. Otherwise it is empty.
	problem string
}

// separateSeedsMax is the number of join addresses with one problem that keep their own texts.
const separateSeedsMax = 3

// foldSeeds gives one text to many join addresses with the same problem. If retry_join lists each
// address that an autoscaler may use, their findings would otherwise bury all others.
func foldSeeds(findings []seedFinding) []Check {
	type kind struct {
		result            Result
		id, code, problem string
	}
	byKind := make(map[kind][]*Check)
	checks := make([]Check, len(findings))
	for i, f := range findings {
		checks[i] = f.Check
		if f.problem != "" {
			k := kind{f.Result, f.ID, f.Code, f.problem}
			byKind[k] = append(byKind[k], &checks[i])
		}
	}
	for k, same := range byKind {
		if len(same) <= separateSeedsMax {
			continue
		}
		addrs := make([]string, len(same))
		for i, check := range same {
			addrs[i] = check.Address
		}
		text := fmt.Sprintf("%d join addresses (%s): %s", len(same), shorten(addrs), k.problem)
		remedy := same[0].Remedy
		if remedy != "" {
			remedy = fmt.Sprintf("these steps use %s as an example; %s", addrs[0], remedy)
		}
		for _, check := range same {
			check.Text = text
			check.Remedy = remedy
		}
	}
	return checks
}

// isOwn reports whether all addresses of s are those of this agent.
func (s seed) isOwn() bool { return len(s.addrs) > 0 && s.others == 0 }

// responds reports whether an agent responds at one of the addresses, which is enough for a join.
func (s seed) responds() bool {
	return slices.ContainsFunc(s.peers, func(p *peer) bool { return p.stream.replied() || p.anyone.replied() })
}

// seedProblem returns the finding about a join address, or the zero value.
//
// needed reports that it is a fault if the address leads only to this agent. The order matters: a
// skipped or slow lookup also has no addresses, and all that follows the case without addresses
// needs one.
func (c *conclusion) seedProblem(s seed, needed bool) seedFinding {
	switch {
	case s.skipped:
		return seedFinding{ID: "seeds", Result: Skip, Text: s.text + " is not run by this test"}
	case s.slow && c.local.quick:
		return s.untested(Skip, "", "its lookup takes too long for a quick run")
	case (s.slow && strings.HasPrefix(s.text, "file:")) || errors.Is(s.err, diskwait.ErrHung):
		return s.untested(Warn, "check that the volume holding that file is responding", diskwait.ErrHung.Error())
	case s.slow:
		return s.untested(Warn, "check that each name server in /etc/resolv.conf responds",
			fmt.Sprintf("its lookup takes more than %v, which delays joins", lookUpTimeout))
	case len(s.addrs) == 0:
		return lookUpProblem(s)
	case s.isOwn() && needed:
		return seedFinding{Check: s.isThisHost()}
	case s.responds():
		return seedFinding{Check: c.outsiders(s)}
	}
	// Members have their own findings.
	tried := filter(s.peers, func(p *peer) bool { return p.name == "" && p.stream.best() != "" })
	if len(tried) == 0 {
		return seedFinding{}
	}
	return c.unusableSeed(s, slices.MinFunc(tried, func(a, b *peer) int { return rank(a.stream.best()) - rank(b.stream.best()) }))
}

// untested returns the finding for a join address that was not tested, for the reason why.
func (s seed) untested(result Result, remedy, why string) seedFinding {
	check := Check{ID: "seeds", Result: result, Text: s.text + " was not tested: " + why, Remedy: remedy}
	return seedFinding{check, "not tested: " + why}
}

func lookUpProblem(s seed) seedFinding {
	problem := ""
	if e, ok := errors.AsType[*net.DNSError](s.err); ok {
		problem = "the lookup failed: " + e.Err
	}
	check := Check{ID: "seeds", Result: Fail, Text: s.text + " has no addresses", Remedy: "fix the address, or its entry in DNS or /etc/hosts"}
	if s.err != nil {
		check.Text = s.err.Error()
	}
	if e, ok := errors.AsType[*net.DNSError](s.err); ok && !e.IsNotFound {
		check.Remedy = "check that each name server in /etc/resolv.conf responds; if they do, fix the address"
	} else if strings.HasPrefix(s.text, "file:") {
		check.Remedy = "fix the address: the file must be readable by the agent and contain one address per line"
	} else if errors.Is(s.err, nss.ErrUncertain) {
		check.Remedy += "; check that each name server in /etc/resolv.conf responds"
	}
	return seedFinding{check, problem}
}

// isThisHost returns the finding for a join address that leads to this host.
func (s seed) isThisHost() Check {
	check := Check{ID: "seeds", Result: Fail, Text: fmt.Sprintf("the join address %s points only to this host (%v)", s.text, s.addrs[0]),
		Remedy: "add the address of another agent to retry_join"}
	if s.isLoopbackName() {
		check.Remedy = fmt.Sprintf("if /etc/hosts maps the name to %v, use the address of that host there; otherwise %s", s.addrs[0], check.Remedy)
	}
	return check
}

// isLoopbackName reports whether s is a host name that should not lead to a loopback address. s
// must have an address.
func (s seed) isLoopbackName() bool {
	return s.addrs[0].IsLoopback() && !strings.HasPrefix(s.text, "file:") && !strings.Contains(s.text, s.addrs[0].String()) &&
		!strings.Contains(s.text, "localhost")
}

// outsiders returns the finding for agents at a join address that are not in this cluster, if any.
func (c *conclusion) outsiders(s seed) Check {
	// An agent that knows this one is a member with a second address, or behind a load balancer.
	outside := filter(s.peers, func(p *peer) bool { return p.status == eventbus.StatusNone && p.view != nil && !c.knowsUs(p) })
	if len(outside) == 0 {
		return Check{}
	}
	return Check{ID: "seeds", Result: Warn,
		Text:   fmt.Sprintf("%s: the agent at %v responds but does not know this agent: the cluster may be split, or that may be a different cluster", s.text, outside[0].addr),
		Remedy: fmt.Sprintf("if that agent belongs to this cluster: serf join '%v'; otherwise remove it from the join addresses", outside[0].addr)}
}

// unusableSeed explains why no agent responds at a join address.
func (c *conclusion) unusableSeed(s seed, p *peer) seedFinding {
	name, f := s.text, c.unreachable(p)
	if name != p.addr.String() {
		name += fmt.Sprintf(" (%v)", p.addr)
	}
	hasPort := strings.HasSuffix(s.text, fmt.Sprint(":", p.addr.Port())) || strings.HasPrefix(s.text, "file:") || strings.Contains(s.text, "srv+")
	switch port := p.addr.Port(); {
	case p.stream.mismatch():
		f = c.mismatch(p)
	case p.stream.best() == diag.Refused && s.isLoopbackName():
		return seedFinding{Check: s.isThisHost()}
	case port != agent.DefaultPort && port == c.local.bind.Port() && !hasPort:
		f.remedy = fmt.Sprintf("a join address without a port uses this agent's port, %d: if the other agent uses the default port, add :%d; %s",
			port, agent.DefaultPort, f.remedy)
	case port != agent.DefaultPort:
		f.remedy = fmt.Sprintf("check that %d is that agent's gossip port, which is usually %d; %s", port, agent.DefaultPort, f.remedy)
	}
	if s.others > seedAddrsMax {
		f.text += fmt.Sprintf("; %d of the list's %d addresses were tested", len(s.peers), s.others)
		f.remedy = "list only running hosts: a join tries only a random sample, and -retry-join draws a new one each time; " + f.remedy
	}
	// The findings of unreachable and mismatch are worded for members. Only that about a key keeps
	// its ID for a join address.
	if f.id != "key" {
		f.id = "seeds"
	}
	check := Check{ID: f.id, Code: f.code, Result: Fail, Text: name + ": " + f.text, Remedy: f.remedy}
	return seedFinding{check, f.text}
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
