package agent

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/netaddr"
	"serf/agent/journal"
	"serf/swim"
	"serf/transport"
)

// A join succeeds even if no member can reach the advertised address. The members then fail and
// return again and again. This file finds that fault after a join, and logs the remedy. An
// advertised address that differs from the one of the stream is not a fault in itself: there may be
// a NAT device or a second network.

const (
	// reachTestsMax limits the tests of the advertised address in one run of the agent.
	reachTestsMax = 16
	// reachRounds is the number of pings that must be unanswered. If the network loses 30% of all
	// packets, this happens by chance in 1 of 40,000 tests.
	reachRounds = 16
	// reachInterval is the time between two of them, and reachDelay the time before the first one,
	// in which the peer merges the join.
	reachInterval, reachDelay = 200 * time.Millisecond, 500 * time.Millisecond
	// reachSlack is how much longer than the probe timeout an ack may take.
	reachSlack = time.Second
	// reachControlsMin is the number of acks at the source address that show that UDP works.
	reachControlsMin = 3
)

// advertiseCheck holds the state of the tests. The zero value tests nothing.
type advertiseCheck struct {
	enabled    bool          // the transport has real sockets
	configured bool          // the operator has chosen the address
	timeout    time.Duration // of a ping

	mu      sync.Mutex
	started int
	done    []joinPath // that work or were logged, without their peers
}

// joinPath is the path of a join, as this agent sees it.
type joinPath struct {
	advertised netip.AddrPort
	local      netip.Addr     // of the stream
	peer       netip.AddrPort // where the peer receives packets; invalid if unknown
}

func (p joinPath) withoutPeer() joinPath { return joinPath{advertised: p.advertised, local: p.local} }

// begin reports whether p must be tested.
func (c *advertiseCheck) begin(p joinPath) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.started == reachTestsMax || slices.Contains(c.done, p.withoutPeer()) {
		return false
	}
	c.started++
	return true
}

// finish reports whether p is the first result for its addresses.
func (c *advertiseCheck) finish(p joinPath) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.done, p.withoutPeer()) {
		return false
	}
	c.done = append(c.done, p.withoutPeer())
	return true
}

// checkAdvertised is called with the state that a peer has sent on conn. dialed reports that this
// agent has opened the stream. It does not block.
func (a *Agent) checkAdvertised(conn net.Conn, state *swim.State, dialed bool) {
	local, isTCP := conn.LocalAddr().(*net.TCPAddr)
	if !a.advertiseCheck.enabled || !isTCP || state == nil || !state.Join {
		return
	}
	p := joinPath{advertised: netaddr.Unmap(a.View().Local.Addr), local: local.AddrPort().Addr().Unmap(), peer: transport.RemoteAddr(conn)}
	if only := state.Members; len(only) == 1 && only[0].Info.Name != a.name && swim.SameAddr(only[0].Info.Addr, p.advertised) {
		a.warnSharedAddr(only[0].Info.Name)
	}
	if !dialed {
		p.peer = gossipAddr(p.peer.Addr(), state.Members)
	}
	onThisHost := p.peer.Addr().IsLoopback() || p.peer.Addr() == p.local
	if p.peer.IsValid() && !onThisHost && a.advertiseCheck.begin(p) {
		a.wg.Go(func() { a.testAdvertised(p) })
	}
}

// gossipAddr returns where the member that has sent members from ip probably receives packets.
func gossipAddr(ip netip.Addr, members []swim.MemberState) netip.AddrPort {
	for _, m := range members {
		if len(members) == 1 || m.Info.Addr.Addr().Unmap() == ip {
			return netip.AddrPortFrom(ip, m.Info.Addr.Port())
		}
	}
	return netip.AddrPort{}
}

// testAdvertised logs a warning if the acks of the peer do not arrive at the advertised address.
func (a *Agent) testAdvertised(p joinPath) {
	arrives, controls := a.pingBothWays(p.peer)
	if arrives {
		a.advertiseCheck.finish(p)
		return
	}
	responds := controls >= reachControlsMin
	text := advertiseWarning(p, a.LocalAddr(), a.advertiseCheck.configured, responds)
	if text != "" && (responds || a.acksOverStream(p.peer)) && a.ctx.Err() == nil && a.advertiseCheck.finish(p) {
		a.log.Printf(journal.Warn, "agent", "%s", text)
	}
}

// acksOverStream reports whether peer is still running.
func (a *Agent) acksOverStream(peer netip.AddrPort) bool {
	_, err := a.TestPath(a.ctx, PathTest{To: peer, Stream: true, Timeout: a.streams.timeout})
	return err == nil
}

// pingBothWays pings peer until an ack arrives at the advertised address. controls is the number of
// pings in between whose acks were requested at their source address, and have arrived.
func (a *Agent) pingBothWays(peer netip.AddrPort) (arrives bool, controls int32) {
	var advertised, source atomic.Int32
	var wg sync.WaitGroup
	ping := func(acks *atomic.Int32) {
		t := PathTest{To: peer, Timeout: a.advertiseCheck.timeout, ReplyToSource: acks == &source}
		if _, err := a.TestPath(a.ctx, t); err == nil {
			acks.Add(1)
		}
	}
	for round, wait := 0, reachDelay; round < reachRounds; round, wait = round+1, reachInterval {
		select {
		case <-time.After(wait):
		case <-a.ctx.Done():
		}
		if a.ctx.Err() != nil || advertised.Load() > 0 {
			break
		}
		wg.Go(func() { ping(&advertised) })
		if round > 0 { // a healthy agent sends only the first ping
			wg.Go(func() { ping(&source) })
		}
	}
	wg.Wait()
	return advertised.Load() > 0, source.Load()
}

// advertiseWarning returns the log line for a path on which no ack arrives at the advertised
// address, or "" if nothing points to that address as the cause. responds reports that acks arrive
// at the source address of packets.
func advertiseWarning(p joinPath, bound netip.AddrPort, configured, responds bool) string {
	usable := netip.AddrPortFrom(transport.PermanentAddr(p.local), bound.Port())
	fault := fmt.Sprintf("advertised address %v is not reachable from %v", p.advertised, p.peer.Addr())
	route := fmt.Sprintf("%s, which this host reaches over %v", fault, p.local)
	switch ip := bound.Addr().Unmap(); {
	case !ip.IsUnspecified() && ip != p.local && !responds:
		return fmt.Sprintf("%s; restart this agent with -bind=%v, unless a firewall drops UDP", route, usable)
	case !responds:
		return ""
	case p.advertised == netip.AddrPortFrom(p.local, bound.Port()):
		return fmt.Sprintf("%s, possibly because of NAT; forward %d/UDP and %[2]d/TCP to this host, "+
			"and set -advertise to the outer address and port", fault, bound.Port())
	case !ip.IsUnspecified():
		usable = bound
	}
	if configured {
		return fmt.Sprintf("%s; forward UDP and TCP from the advertised address to this host, "+
			"or restart this agent with -advertise=%v", route, usable)
	}
	return fmt.Sprintf("%s; restart this agent with -advertise=%v", route, usable)
}

// noteReturn warns if m has returned after a failure and has the address of this agent. A member
// with that address that stays failed is an earlier run of this agent with another name.
func (a *Agent) noteReturn(m *Member) {
	if v := a.View(); v == nil || m.Name == a.name || !swim.SameAddr(m.Addr, v.Local.Addr) {
		return
	}
	if _, failed := a.LastFailure(m.Name); failed {
		a.warnSharedAddr(m.Name)
	}
}

func (a *Agent) warnSharedAddr(member string) {
	a.log.PrintfLimited("shared address", journal.Warn, "agent",
		"advertised address %v is also announced by %s; set -advertise on each host to an address at which the others reach it",
		netaddr.Unmap(a.View().Local.Addr), journal.QuoteUnprintable(member))
}
