package doctor

import (
	"fmt"
	"slices"
	"strings"

	"serf/agent/internal/diag"
	"serf/swim"
)

// failsRepeatedly reports whether several streams have failed, and none has succeeded.
func (o outcomes) failsRepeatedly() bool {
	return !o.replied() && o.best() != diag.Local && (o.hasResult() || o.count[o.best()] >= streamsMin)
}

// inbound judges whether members can open streams and start flows of packets to this agent. A
// firewall that admits only replies passes all other tests.
func (c *conclusion) inbound() {
	responding := c.where(func(p *peer) bool { return p.responds() && !p.hasOtherLabel() })
	if c.badAddress || c.nameTaken || len(responding) == 0 {
		return
	}
	port := c.local.advertised.Port()
	var findings []finding
	for _, p := range responding {
		if !p.cannotCallBack() || c.lacksFamily(p) {
			continue
		}
		f := finding{peer: p, id: "inbound", text: "cannot connect to this agent over TCP: " + streamProblem(p.callback.best())}
		f.remedy = fmt.Sprintf("open "+both+" for connections from %v to %v, in both hosts' firewalls and any in between%s; %s",
			port, p.addr.Addr(), c.local.advertised.Addr(), orRedirected, c.routes(p))
		if p.callback.accepted() {
			f.remedy = fmt.Sprintf("check that only this host has the address %s, and that no NAT rule redirects the port", c.local.advertised.Addr())
		} else if p.callback.best() == diag.NoRoute {
			f.remedy = c.routes(p)
		} else if step := hairpin(c.local.advertised, p.addr); step != "" {
			f.remedy = step
		}
		findings = append(findings, f)
	}
	confirmed := c.where(func(p *peer) bool { return p.callback.replied() })
	c.addFindings(findings, len(findings)+len(confirmed))
	if len(findings) == 0 {
		c.confirmInbound("TCP", len(confirmed), responding, c.whyNoCallback)
	}
	if blocked := c.where(func(p *peer) bool { return p.newFlowBack.blocked(p.small) }); len(blocked) > 0 {
		c.addShared(blocked, repliesOnly("inbound", "packets from a new port do not reach this agent", c.local.advertised), 0)
		return
	}
	c.confirmInbound("UDP", len(c.where(func(p *peer) bool { return p.newFlowBack.acked > 0 })), responding, whyNoNewFlowBack)
}

// confirmInbound reports how many of the members that respond have reached this agent. If none has,
// it reports what whyNot returns for each of them.
func (c *conclusion) confirmInbound(protocol string, confirmed int, responding []*peer, whyNot func(*peer) string) {
	if confirmed > 0 {
		c.ok("inbound", "%d of %s can reach this agent over %s from a new port", confirmed, count(len(responding), "responding member"), protocol)
		return
	}
	var reasons, texts []string
	for _, p := range responding {
		if reason := whyNot(p); !slices.Contains(reasons, reason) {
			same := filter(responding, func(o *peer) bool { return whyNot(o) == reason })
			reasons, texts = append(reasons, reason), append(texts, listMembers(same)+": "+reason)
		}
	}
	if slices.Equal(reasons, []string{needsVersion}) {
		texts = reasons
	}
	c.skip("inbound", "did not test whether members can reach this agent over %s from a new port: %s", protocol, strings.Join(texts, "; "))
}

// Reasons why a member has not reached this agent, over either protocol.
const (
	needsVersion = "the test needs a connection from a member that is not running HashiCorp Serf"
	onlyBrief    = "the brief test skips this, but serf doctor NAME includes it"
	noResult     = "no result in time, possibly because of load, packet loss or latency"
)

// whyNoCallback returns why no stream of p has reached this agent.
func (c *conclusion) whyNoCallback(p *peer) string {
	switch best := p.callback.best(); {
	case p.isHashiCorp():
		return needsVersion
	case p.wasBrief:
		return onlyBrief
	case !p.stream.replied():
		return "the test needs a reply over TCP first"
	case best == "" && p.view != nil && !swim.SameAddr(p.view[c.local.name].addr, c.local.advertised):
		return "this agent is not listed there at its current address"
	case best == "", p.callback.unanswered():
		return noResult
	case c.lacksFamily(p):
		return "the connection failed, possibly because of a mix of IPv4 and IPv6"
	case best == diag.Local:
		return "an error on that host prevented the connection"
	}
	return "the connection failed, but there were too few attempts to tell why"
}

// whyNoNewFlowBack returns why no packet from a new port of p has reached this agent.
func whyNoNewFlowBack(p *peer) string {
	switch {
	case p.isHashiCorp():
		return needsVersion
	case p.wasBrief:
		return onlyBrief
	case !p.callback.replied():
		return "the test needs a TCP connection to this agent first"
	case p.small.acked == 0:
		return "the test needs an ack over UDP first"
	case p.sendsNoNewFlow:
		return "the agent there did not send the packet"
	}
	return noResult
}

// cannotCallBack reports whether the streams of p to this agent are blocked.
func (p *peer) cannotCallBack() bool {
	reference := p.small
	if most := int(testTime / streamInterval); reference.acked == 0 {
		// The requests for callbacks show that the path works.
		reference = tally{sent: most, acked: min(p.callback.count[p.callback.best()], most)}
	}
	return p.callback.blocked(reference, p.medianRTT(), diag.CallbackTimeout)
}
