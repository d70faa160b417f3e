package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

const (
	// pathTimeout limits all attempts of one path test.
	pathTimeout = 2 * time.Second
	// attempts is the number of packets of a test, and attemptInterval the time between them. One
	// of them arrives with a probability of 97% if the network loses 30% of all packets.
	attempts        = 3
	attemptInterval = 500 * time.Millisecond
	// failedMax is the number of failed members among those that are tested.
	failedMax = 4
	// largeBytes exceeds all packet limits. A path test then uses the limit.
	largeBytes = 1 << 16
)

// peer is a tested member.
type peer struct {
	name   string
	addr   netip.AddrPort
	failed bool // this agent considers it failed

	small  pathResult // a ping like that of a probe
	large  pathResult // a ping as long as the longest packet
	stream pathResult // a ping over TCP
	source pathResult // a ping whose ack goes to the source of the packet
	anyone pathResult // a ping that every member at the address acks
	// returned is the result of a request to send a long packet back; see query.go.
	returned returnResult
}

// pathResult is the result of a path test.
type pathResult struct {
	from netip.AddrPort // of the ack
	err  error
}

func (r pathResult) ok() bool { return r.err == nil }

// choosePeers returns up to n members: some failed ones, and a random selection of the others.
func choosePeers(members []*membership.Member, self string, n int) []*peer {
	var failed, alive []*peer
	for _, i := range rand.Perm(len(members)) {
		m := members[i]
		p := &peer{name: m.Name, addr: m.Addr, failed: m.Status == eventbus.StatusFailed}
		switch {
		case m.Name == self:
		case p.failed && len(failed) < min(failedMax, n):
			failed = append(failed, p)
		case m.Status == eventbus.StatusAlive:
			alive = append(alive, p)
		}
	}
	chosen := append(failed, alive[:min(len(alive), n-len(failed))]...)
	slices.SortFunc(chosen, func(a, b *peer) int { return a.addr.Compare(b.addr) })
	return chosen
}

// test runs all path tests of p concurrently.
func (r *run) test(p *peer) {
	var wg sync.WaitGroup
	for _, t := range []struct {
		test agent.PathTest
		to   *pathResult
	}{
		{agent.PathTest{Name: p.name}, &p.small},
		{agent.PathTest{Name: p.name, Bytes: largeBytes}, &p.large},
		{agent.PathTest{Name: p.name, Stream: true}, &p.stream},
		{agent.PathTest{Name: p.name, ReplyToSource: true}, &p.source},
		{agent.PathTest{}, &p.anyone},
	} {
		t.test.To = p.addr
		wg.Go(func() { *t.to = r.try(t.test) })
	}
	wg.Wait()
}

// try repeats a path test until it succeeds or pathTimeout has passed. It returns the last error.
func (r *run) try(t agent.PathTest) pathResult {
	ctx, cancel := context.WithTimeout(r.ctx, pathTimeout)
	defer cancel()
	n := attempts
	if t.Stream {
		n = 1 // TCP repeats its packets
	}
	results := make(chan pathResult, n)
	for i := range n {
		go func() {
			wait := time.Duration(i) * attemptInterval
			select {
			case <-time.After(wait):
			case <-ctx.Done():
				results <- pathResult{err: ctx.Err()}
				return
			}
			test := t
			test.Timeout = pathTimeout - wait
			result, err := r.Agent.TestPath(r.ctx, test)
			results <- pathResult{from: result.From, err: err}
		}()
	}
	var last pathResult
	for range n {
		if last = <-results; last.ok() {
			break
		}
	}
	return last
}

// diagnosis is the result of all path tests of a member.
type diagnosis uint8

const (
	healthy     diagnosis = iota
	noUDP                 // responds over TCP only
	unsent                // this host does not send packets to it
	noReply               // its replies do not arrive at the advertised address
	noLarge               // responds to small packets only
	noLargeBack           // only its small packets arrive
	noTCP                 // responds over UDP only
	otherKey              // the encryption differs
	lacksKey              // lacks the primary key of this agent, which has its key
	otherName             // another member responds at its address
	noRoute               // this host has no route to it
	silent                // does not respond
	failed                // does not respond, and this agent considers it failed
	returning             // responds, but this agent considers it failed
	translated            // responds from another address
)

// diagnose interprets the path tests.
func (p *peer) diagnose() diagnosis {
	unreachable := errors.Is(p.stream.err, syscall.ENETUNREACH) || errors.Is(p.stream.err, syscall.EHOSTUNREACH)
	switch {
	case p.small.ok():
		return p.diagnoseReachable()
	case isKeyError(p.stream.err):
		return otherKey
	case cannotDecrypt(p.stream.err):
		return lacksKey
	case p.source.ok():
		return noReply
	case p.stream.ok() && errors.Is(p.small.err, agent.ErrUnsent):
		return unsent
	case p.stream.ok():
		return noUDP
	case p.anyone.ok(), errors.Is(p.stream.err, io.EOF):
		return otherName
	case p.failed:
		return failed
	case unreachable:
		return noRoute
	}
	return silent
}

// diagnoseReachable interprets the path tests of a member that responds to small packets.
func (p *peer) diagnoseReachable() diagnosis {
	switch {
	case !p.large.ok():
		return noLarge
	case isKeyError(p.stream.err):
		return otherKey
	case !p.stream.ok():
		return noTCP
	case p.returned == returnFailed:
		return noLargeBack
	case !swim.SameAddr(p.small.from, p.addr):
		return translated
	case p.failed:
		return returning
	}
	return healthy
}

// label returns the name and address of a member for texts.
func (p *peer) label() string {
	return fmt.Sprintf("%s (%v)", journal.QuoteUnprintable(p.name), p.addr)
}

// finding returns the check for a member with this diagnosis.
func (r *run) finding(p *peer, d diagnosis) Check {
	self := r.advertised()
	port := p.addr.Port()
	between := fmt.Sprintf("between %s and %s", self.Addr(), p.addr.Addr())
	c := Check{Result: Fail, Member: p.name, Address: p.addr.String()}
	switch d {
	case noUDP:
		c.ID, c.Text = "udp", "no response over UDP, only over TCP"
		c.Remedy = fmt.Sprintf("open %d/UDP in both directions %s", port, between)
	case unsent:
		c.ID, c.Text = "udp", "this host does not send UDP packets there"
		c.Remedy = fmt.Sprintf("allow outgoing packets to %d/UDP in the firewall of this host", port)
	case noReply:
		c.ID, c.Text = "nat", fmt.Sprintf("packets arrive there, but the replies to %v do not reach this agent", self)
		c.Remedy = r.advertiseRemedy()
	case noLarge:
		c.ID, c.Text = "mtu", fmt.Sprintf("no response to packets of %d bytes, only to small ones", packetBytes)
		c.Remedy = cmp.Or(r.localMTURemedy(), fmt.Sprintf("ping -M do -s %d %s"+findMTU, packetBytes, p.addr.Addr()))
	case noLargeBack:
		c.ID, c.Text = "mtu", fmt.Sprintf("its packets of more than %d bytes do not reach this agent, only small ones", returnedBytes)
		c.Remedy = cmp.Or(r.localMTURemedy(), fmt.Sprintf("on that host: ping -M do -s %d %s"+findMTU, packetBytes, self.Addr()))
	case noTCP:
		c.ID, c.Text = "tcp", "no response over TCP, only over UDP, so that joins and full updates fail"
		c.Remedy = fmt.Sprintf("open %d/TCP in both directions %s", port, between)
	case otherKey:
		c.ID, c.Text, c.Remedy = "key", keyProblem(p.stream.err), keyRemedy(p.stream.err)
	case lacksKey:
		c.ID, c.Text, c.Remedy = "key", lacksKeyProblem, lacksKeyRemedy
	case otherName:
		c.ID, c.Result, c.Text = "peer", Warn, r.successor(p)
		c.Remedy = "if the member is gone: " + forceLeave(p.name)
	case noRoute:
		c.ID, c.Text = "peer", fmt.Sprintf("this host cannot reach its address: %v", cause(p.stream.err))
		c.Remedy = fmt.Sprintf("on that host, set -advertise to an address that all members reach; or add a route here: ip route get %s", p.addr.Addr())
	case silent:
		c.ID, c.Text = "peer", "no response over UDP or TCP"
		c.Remedy = fmt.Sprintf("check that the host is up, and open %d/UDP and %d/TCP %s", port, port, between)
	case failed:
		c.ID, c.Result, c.Text = "peer", Warn, "failed, and there is no response"
		c.Remedy = "check the host; if it is gone: " + forceLeave(p.name)
	case returning:
		c.ID, c.Result, c.Text = "views", Warn, "there is a response, although this agent considers it failed"
		c.Remedy = fmt.Sprintf("serf join %v", p.addr)
	case translated:
		c.ID, c.Result, c.Text = "nat", Warn, fmt.Sprintf("replies come from %v: there is a NAT device in between", p.small.from)
		c.Remedy = fmt.Sprintf("on that host, set -advertise to the address and port that the NAT device forwards to it, now %v", p.small.from)
	}
	c.Text = p.label() + ": " + c.Text
	return c
}

// findMTU follows a ping command in a remedy.
const findMTU = ", with smaller numbers until it works; then correct the MTU or the firewall in between"

// localMTURemedy returns the remedy if the MTU of this host is too small for the longest packets,
// or "".
func (r *run) localMTURemedy() string {
	iface := interfaceOf(r.advertised().Addr())
	if iface == nil || iface.MTU >= packetBytes+headerBytes {
		return ""
	}
	return fmt.Sprintf("the MTU of %s on this host is only %d: ip link set %s mtu %d",
		iface.Name, iface.MTU, iface.Name, packetBytes+headerBytes)
}

// successor describes the agent that responds at the address of a member.
func (r *run) successor(p *peer) string {
	for _, m := range r.Agent.Members() {
		if m.Addr == p.addr && m.Name != p.name && m.Status == eventbus.StatusAlive {
			return fmt.Sprintf("its address now belongs to %s", journal.QuoteUnprintable(m.Name))
		}
	}
	return "a member with another name uses its address"
}

// advertiseRemedy returns what to change so that replies reach this agent.
func (r *run) advertiseRemedy() string {
	self, bound := r.advertised(), r.Agent.LocalAddr()
	if self.Port() != bound.Port() && interfaceOf(self.Addr()) != nil {
		return fmt.Sprintf("set -advertise=%v, with the port that this agent listens on", netip.AddrPortFrom(self.Addr(), bound.Port()))
	}
	port := bound.Port()
	return fmt.Sprintf("forward %d/UDP and %d/TCP of the NAT device to this host, in a container with -p %d:%d/udp -p %d:%d/tcp, "+
		"and set -advertise to the address and port of the device", port, port, port, port, port, port)
}
