package doctor

import (
	"cmp"
	"fmt"

	"serf/agent/internal/diag"
	"serf/agent/internal/netaddr"
	"serf/swim"
	"serf/transport/sockerr"
)

// This file explains why a peer responds to nothing. obstacleTo classifies what happened to this
// agent's own traffic, and absenceKindOf what else is known about a member. unreachable and absence
// only word the results.

// absenceKind is the best explanation for a member that responds to nothing.
type absenceKind int

const (
	absentStreamsOnly        absenceKind = iota // nothing adds to the result of obstacleTo
	absentClosesStreams                         // its agent runs, but may lack the cluster label
	absentOnlyFromHere                          // other members reach it
	absentSendsFromElsewhere                    // its packets come from another address
	absentSharesLocalAddress                    // it announces the address of this agent
	absentReplaced                              // another agent has its address
	absentOneWay                                // its packets arrive from its advertised address
	absentShutDown                              // its agent stopped, and then its host
	absentUnconfirmed                           // no answer, and no other member has tried in vain
	absentForOthersToo                          // other members have tried in vain
)

// absenceKindOf classifies a member that responds to nothing.
func (c *conclusion) absenceKindOf(p *peer) absenceKind {
	witnesses, doubters := c.witnesses(p)
	owner := c.sharesAddress(p)
	outcome := p.stream.best()
	isReachedByOthers := len(witnesses) > 0
	sendsFromItsAddress := swim.SameAddr(p.heardFrom, p.addr)
	runsAtItsAddress := isReachedByOthers || sendsFromItsAddress
	isHostSilent := outcome == diag.NoAnswer || outcome == diag.HostDown
	switch {
	case c.lacksFamily(p):
		// The address families explain everything, and no witness changes that.
		return absentStreamsOnly
	case c.local.SendsLabel && outcome == diag.Closed && runsAtItsAddress:
		// The connections arrive, so this precedes the cases that blame the path.
		return absentClosesStreams
	case isReachedByOthers:
		// The advertised address works, so this precedes the cases that blame the address.
		return absentOnlyFromHere
	case p.heardFrom.IsValid() && !sendsFromItsAddress:
		// The member is running, so this precedes the cases in which it may be gone for good.
		return absentSendsFromElsewhere
	case owner == c.local.name && c.local.BetterAdvertise != "":
		// Hosts with the same NAT interface, as in Vagrant, all choose its address. This is the
		// special case of absentReplaced that has a remedy on this host.
		return absentSharesLocalAddress
	case owner != "", p.anyone.replied():
		// An agent responds at the address, so this precedes absentOneWay, which blames the path.
		return absentReplaced
	case p.heardFrom.IsValid():
		// This is the last sign of life. The remaining cases have none.
		return absentOneWay
	case p.hasStopped() && isHostSilent:
		// The recorded cause of the failure says more than the present silence.
		return absentShutDown
	case len(doubters) > 0:
		return absentForOthersToo
	case outcome == diag.NoAnswer:
		return absentUnconfirmed
	}
	return absentStreamsOnly
}

// absence explains why a member responds to nothing. The result is Warn if it may be gone for good.
func (c *conclusion) absence(p *peer) finding {
	owner := c.sharesAddress(p)
	f := c.unreachable(p)
	switch c.absenceKindOf(p) {
	case absentStreamsOnly:
		// f says all that is known.
	case absentClosesStreams:
		f = finding{remote: true, remedy: fmt.Sprintf("%s; run serf doctor on %s; %s", compareLabels, p.inRemedy(), seeLabels),
			text: "its agent is running, but closes connections without replying: it may be missing the cluster label that this agent sends, " +
				"or be out of connections or file descriptors"}
	case absentOnlyFromHere:
		f = c.brokenPath(p, "its agent is running and other members can reach it, but this agent cannot: ")
		hasNoPathError := !p.lacksRoute() && p.sendErr == nil && p.stream.best() != diag.HostDown
		if hasNoPathError {
			f.remedy += c.duplicateTest(p)
		}
	case absentSendsFromElsewhere:
		from := p.heardFrom.Addr().String()
		if p.heardFrom.Addr() == p.addr.Addr() {
			from = fmt.Sprint("port ", p.heardFrom.Port())
		}
		f = finding{id: "nat", text: fmt.Sprintf("its agent is running and sends from %s, but does not respond at its advertised address", from),
			remedy: fmt.Sprintf("run serf doctor on %s to check its -bind and -advertise settings and the return path", p.inRemedy())}
		if owner != "" {
			f.text += ", which belongs to " + quote(owner)
		}
	case absentSharesLocalAddress:
		f = finding{result: Warn, remote: true, text: "it announces the same address as this agent",
			remedy: fmt.Sprintf("if the member is up, run serf doctor on its host; set -advertise=%s and restart the agent", c.local.BetterAdvertise) + restartsHere}
	case absentReplaced:
		f = finding{result: Warn, remote: true, text: c.successor(p, owner),
			remedy: "if the member is up, run serf doctor on its host; " + seeAddress}
	case absentOneWay:
		f = c.brokenPath(p, "its agent is running and its packets arrive here, but it does not respond: ")
	case absentShutDown:
		f = finding{result: Warn, remote: true, remedy: "check that the host is up and connected, and start the agent there",
			text: "its host refused connections when it failed, and does not answer now, as after a shutdown"}
	case absentUnconfirmed:
		f.remedy += c.duplicateTest(p)
	case absentForOthersToo:
		// A remote finding already rules out this host as the cause.
		if !f.remote {
			f.text += "; other members get no response either"
		}
	}
	if f.result == Warn && !p.isAlive() {
		f.remedy += "; if the member is gone for good: " + prune(p.name)
	}
	f.peer = p
	f.id = cmp.Or(f.id, "peer")
	return f
}

// obstacle is what stops this agent's traffic to a peer.
type obstacle int

const (
	obstacleUnknown       obstacle = iota // there is no answer, or too little evidence
	obstacleFamily                        // one side has IPv4, and the other IPv6
	obstacleNoRoute                       // on this host or on a router
	obstacleLocalFirewall                 // this host prohibits the packets
	obstacleLocalError                    // this host cannot open connections
	obstacleRejected                      // a firewall rejects the connections
	obstacleOtherProtocol                 // another program has the port
	obstacleClosed                        // connections are closed without a reply
	obstacleRefused                       // nothing listens on the port
	obstacleHung                          // connections stay open without a reply
	obstacleHostDown                      // no host was found at the address
)

// obstacleTo classifies the results of the packets and streams to p.
func (c *conclusion) obstacleTo(p *peer) obstacle {
	// These causes also make the streams fail, so they precede the outcome of the streams.
	switch {
	case c.lacksFamily(p):
		// This precedes obstacleNoRoute, because a missing family looks like a missing route.
		return obstacleFamily
	case p.lacksRoute():
		return obstacleNoRoute
	case sockerr.Prohibited(p.sendErr):
		return obstacleLocalFirewall
	}
	switch p.stream.best() {
	case diag.Local:
		return obstacleLocalError
	case diag.Rejected:
		return obstacleRejected
	case diag.OtherProtocol:
		return obstacleOtherProtocol
	case diag.Closed:
		return obstacleClosed
	case diag.Refused:
		return obstacleRefused
	case diag.HostDown:
		return obstacleHostDown
	case diag.Silent:
		// Packet loss can silence a single stream, so a member needs several.
		isMember := p.name != ""
		if !isMember || p.stream.count[diag.Silent] >= streamsMin {
			return obstacleHung
		}
	}
	return obstacleUnknown
}

// unreachable describes the streams to a member or join address where no agent is known to run.
func (c *conclusion) unreachable(p *peer) finding {
	ip, host := p.addr.Addr(), p.inRemedy()
	listener := fmt.Sprintf("to find the program, run on %s: ss -ltnp 'sport = :%d'", host, p.addr.Port())
	switch c.obstacleTo(p) {
	case obstacleFamily:
		return c.otherFamily(p)
	case obstacleNoRoute:
		return finding{result: Warn, text: "this host or a router has no route to it", remedy: c.routes(p)}
	case obstacleLocalFirewall:
		return finding{text: "this host's firewall blocks outgoing packets to it", remedy: c.allowOut(p, both)}
	case obstacleLocalError:
		return finding{text: fmt.Sprintf("this host cannot open connections to it: %v", cause(p.stream.err[diag.Local])),
			remedy: "look for the cause of that error on this host"}
	case obstacleRejected:
		return finding{text: "a firewall rejects connections to it", remedy: c.open(p, both)}
	case obstacleOtherProtocol:
		return finding{result: Warn, remote: true, text: "a program that does not speak the gossip protocol responds on its port", remedy: listener}
	case obstacleClosed:
		f := finding{result: Warn, remote: true, remedy: listener + "; " + compareLabels,
			text: "connections are accepted and closed without a reply: this may not be an agent's gossip port, " +
				"a proxy may have no agent behind it, or the cluster labels may differ"}
		// Behind NAT, a connection to a public address also comes from one.
		if netaddr.IsPublic(ip) || netaddr.IsPublic(c.local.advertised.Addr()) {
			f.text += ", or that agent may have no encryption key and therefore ignore public addresses"
			f.remedy += "; check that agent's log"
		}
		return f
	case obstacleRefused:
		return finding{result: Warn, remote: true,
			text:   "its host is refusing connections: the agent has stopped or is listening elsewhere, unless a firewall or another host is answering instead",
			remedy: fmt.Sprintf("run serf doctor on %s; if the agent is not running, check its log to see why it stopped, then start it", host)}
	case obstacleHung:
		return finding{remote: true, remedy: listener + "; if ps shows it as stopped (T), resume it: kill -CONT PID",
			text: "connections are accepted, but nothing replies: the agent may be frozen, or a hung program or a proxy may be using its port"}
	case obstacleHostDown:
		return finding{result: Warn, text: "the network cannot find its host: the host or a link to it is down, or its address has changed" + c.otherLink(p),
			remedy: fmt.Sprintf("check the power, link and address of %s; check the route to it: ip route get %v", host, ip)}
	}
	return finding{result: Warn, text: "no answer: its host may be down or disconnected, or a firewall or router may be dropping the packets",
		remedy: fmt.Sprintf("ping -c 3 %v; if that works, %s; if not, check the host and the route to it", ip, c.open(p, both))}
}
