//go:build real

package conform

import (
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"serf/sim/real/process"
)

// This file checks streams that the agent opens, and that get no reply.

// expectPromptAcks pings the agent for a time, and checks that it never blocks.
func (p *peer) expectPromptAcks(a *agentProc, d time.Duration) {
	const delayMax = 8 * time.Second // a blocked agent waits up to 30 s with the wan profile
	pace := time.Tick(500 * time.Millisecond)
	p.t.timed(func() {
		for deadline := time.Now().Add(d); time.Now().Before(deadline); <-pace {
			start := time.Now()
			p.roundTrip(a)
			took := time.Since(start)
			p.t.expect(took < delayMax, fmt.Sprint("each ack within ", delayMax), took)
		}
	})
}

// getsAckWhileOpen pings the agent, and reports whether it acks while it still waits for the reply
// on a stream. A blocked agent first closes the stream. It works on any goroutine.
func (p *peer) getsAckWhileOpen(a *agentProc, seq uint32, conn net.Conn) bool {
	mark := p.mark()
	p.sendTo(a.udpAddr(), p.ping(a, seq))
	isAcked := process.Poll(2*time.Second, pollInterval/5, func() bool { return len(p.matching(mark, isAck(seq))) > 0 })
	_ = conn.SetDeadline(time.Now().Add(pollInterval)) // a connection always takes a deadline
	isOpen := !hang(conn)
	_ = conn.SetDeadline(timeout())
	return isAcked && isOpen
}

func ownStreamChecks() []check {
	var checks []check
	for _, c := range []struct {
		name, with string
		member     func(*peer) alive
	}{
		{"hung-member", "accepts streams and never replies", func(p *peer) alive {
			x := p.t.peer("x")
			x.setSilent(true, true)
			x.follow(script{onStream: func(_ streamRequest, conn net.Conn) bool { return hang(conn) }})
			return x.alive(1)
		}},
		{"silent-host", "neither accepts nor refuses connections", func(p *peer) alive {
			x := p.silentMember("x", 1)
			p.t.ignoreConnections(net.IP(x.Addr).String())
			return x
		}},
	} {
		checks = append(checks, check{"11.8", c.name + "-blocks-nothing", wire, inStreamLimits,
			"The agent's own streams do not block it: it acks pings promptly while it probes and reconnects to a member that " + c.with + ".", func(t *trial) {
				a, p := t.agent(wanProfile), t.peer("p1")
				p.pushPull(a, true, nil, c.member(p).entry(stateAlive))
				// The first probe ends after 15 s at the latest.
				p.expectPromptAcks(a, 16*time.Second)
				p.send(a, message(typeDead, failureReport{1, "x", p.name}))
				p.expectPromptAcks(a, 34*time.Second) // the only failed member gets each reconnect
			}})
	}
	return append(checks, check{"13.3", "stream-ping-blocks-nothing", wire, inStreamLimits,
		"While its ping over a stream waits for the ack, the agent acks pings.", func(t *trial) {
			a, p := t.cluster()
			var numbers, acked atomic.Uint32
			p.follow(script{onStream: func(r streamRequest, conn net.Conn) bool {
				if r.kind == typePing && p.getsAckWhileOpen(a, numbers.Add(1), conn) {
					acked.Add(1)
				}
				return false
			}})
			p.setSilent(true, false)
			t.relyOn(streamPingFollows, func() {
				t.eventuallyIn(2*replyTimeout, "a ping over a stream", func() (any, bool) { return plain(noMatch), numbers.Load() > 0 })
			})
			t.eventuallyIn(2*replyTimeout, "acks during three pings over a stream", func() (any, bool) {
				return plain(fmt.Sprintf("acks during %d of %d", acked.Load(), numbers.Load())), acked.Load() >= 3
			})
		}}, check{"15", "hung-push-pull-blocks-nothing", wire, inStreamLimits,
		"If its periodic push/pull gets no reply, the agent acks pings meanwhile, closes the stream after the timeout, and starts another push/pull later.", func(t *trial) {
			a, p := t.cluster()
			var started, closed, acked atomic.Uint32
			p.follow(script{onStream: func(r streamRequest, conn net.Conn) bool {
				if !isPushPull(false)(r) {
					return false
				}
				if p.getsAckWhileOpen(a, started.Add(1), conn) {
					acked.Add(1)
				}
				if hang(conn) {
					closed.Add(1)
				}
				return true
			}})
			t.timed(func() {
				t.eventuallyIn(4*15*time.Second, "two push/pulls with Join false that the agent closes", func() (any, bool) {
					return plain(fmt.Sprintf("%d started, %d closed", started.Load(), closed.Load())), closed.Load() >= 2
				})
				t.expect(acked.Load() > 0, "an ack while a push/pull waits for its reply", plain("acks only after the stream timeout"))
			})
		}})
}
