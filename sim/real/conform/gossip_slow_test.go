//go:build real

package conform

import (
	"fmt"
	"io"
)

// This file checks streams that arrive slowly, or not at all.

// streamForm is one way to wrap the message of a stream.
type streamForm struct {
	name       string
	key        []byte
	compressed bool
}

// setup describes an agent that has the key of the form, and waits for slow streams.
func (f streamForm) setup(args ...string) setup {
	if f.key != nil {
		args = append(args, "-encrypt="+keyText(f.key))
	}
	return setup{key: f.key, args: append(args, longStreamTimeout)}
}

// slowPeer returns a peer that writes in parts, and a push/pull of about 90 kB for a join. That is
// more than a usual read buffer holds.
func (f streamForm) slowPeer(t *trial) (*peer, []byte) {
	p := t.peer("p1", wrapping{key: f.key})
	p.slowDown()
	s := serfStateFields{EventLTime: 201, Events: make([]*eventSlot, 512)}
	for ltime := 1; ltime <= 200; ltime++ {
		s.Events[ltime] = &eventSlot{uint64(ltime), []slotEvent{{fmt.Sprint("e", ltime), testKey(ltime, 400)}}}
	}
	m := pushPull(true, serfState(s), p.silentMember("x", 1).entry(stateAlive), p.self(1))
	if f.compressed {
		m = compress(m)
	}
	return p, m
}

// awaitSlowState waits until the agent has merged the push/pull of slowPeer.
func (a *agentProc) awaitSlowState() {
	a.awaitStatus("p1", "alive")
	a.awaitStatus("x", "alive")
	a.awaitLTime("event_time", 201)
}

func slowStreamChecks() []check {
	var checks []check
	for _, f := range []streamForm{{name: "plain"}, {name: "compressed", compressed: true}, {name: "encrypted", key: key1}} {
		checks = append(checks, check{"11.8", f.name + "-request-in-parts", wire, inStreams,
			"The agent does not expect a whole stream in one read: it merges a large " + f.name + " push/pull that arrives in parts.", func(t *trial) {
				a := t.start(f.setup())
				p, m := f.slowPeer(t)
				r := p.request(a, m)
				t.expect(r.kind == typePushPull, "a push/pull as reply", r)
				a.awaitSlowState()
			}}, check{"11.8", f.name + "-reply-in-parts", wire, inStreams,
			"An agent with -join does not expect a whole stream in one read: it merges a large " + f.name + " reply that arrives in parts.", func(t *trial) {
				p, m := f.slowPeer(t)
				p.answerWith(m)
				t.start(f.setup("-join=" + p.ip + ":7946")).awaitSlowState()
			}})
	}
	return append(checks, check{"11.8", "stalled-stream-blocks-no-other", wire, inStreamLimits,
		"While the request of one stream is incomplete, the agent answers other streams and packets.", func(t *trial) {
			a, p := t.agent(longStreamTimeout), t.peer("p1")
			t.must(p.write(t.dial(a.gossip()), a.Node, []byte{typePushPull}), "write a stream")
			r := p.request(a, p.ping(a, 1))
			t.expect(r.kind == typeAck, "an ack as reply", r)
			p.fence(a, 2)
		}}, check{"11.8", "stalled-stream-is-closed", wire, inStreamLimits,
		"A stream whose request stays incomplete is closed after the stream timeout.", func(t *trial) {
			a, p := t.sharedAgent(), t.peer("p1")
			conn := t.dial(a.gossip())
			t.must(p.write(conn, a.Node, []byte{typePushPull}), "write a stream")
			_, err := io.ReadAll(conn)
			t.expect(!isTimeout(err), fmt.Sprint("the agent closes the stream within ", replyTimeout), plain("it is still open"))
		}})
}
