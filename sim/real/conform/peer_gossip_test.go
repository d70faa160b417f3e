//go:build real

package conform

import (
	"fmt"
	"slices"
	"time"
)

// This file sends many broadcasts to an agent, and follows its gossip of them.

// beyondTimers is longer than each interval and timeout of the local profile, and than a minute. A
// member that keeps something only for a while has forgotten it by then.
const beyondTimers = 62 * time.Second

// sendAll sends messages in packets that are far from full, and slowly enough for a socket buffer.
func (p *peer) sendAll(a *agentProc, messages ...[]byte) {
	const packetBytes = 900
	for len(messages) > 0 {
		n, size := 1, len(messages[0])
		for ; n < len(messages) && size+2+len(messages[n]) <= packetBytes; n++ {
			size += 2 + len(messages[n])
		}
		p.send(a, messages[:n]...)
		p.roundTrip(a)
		messages = messages[n:]
	}
}

// whole returns the message with its type byte.
func (m received) whole() []byte { return append([]byte{m.kind}, m.body...) }

// isCopyOf matches the messages that equal one of these, byte for byte.
func isCopyOf(messages ...[]byte) func(received) bool {
	set := map[string]bool{}
	for _, m := range messages {
		set[string(m)] = true
	}
	return func(m received) bool { return set[string(m.whole())] }
}

// expectGossip sends new Serf messages, and waits until the agent has gossiped each of them.
func (p *peer) expectGossip(a *agentProc, messages ...[]byte) {
	mark, seen := p.mark(), map[string]bool{}
	p.sendAll(a, messages...)
	isMissing := func(m []byte) bool { return !seen[string(m)] }
	isCopy := isCopyOf(messages...)
	for i := 0; i >= 0; i = slices.IndexFunc(messages, isMissing) {
		// The order of gossip is optional, so the first message can come after all repetitions of
		// the others. Each message that arrives therefore restarts the timeout.
		m := messages[i]
		expected := fmt.Sprintf("the gossip of message %d of %d, %.200s,", i+1, len(messages), describe(m[0], m[1:]))
		p.awaitSince(mark, expected, func(r received) bool { return isCopy(r) && isMissing(r.whole()) })
		for _, r := range p.since(mark) {
			mark++
			seen[string(r.whole())] = true
		}
	}
}

// awaitAny waits until one of the peers has received a matching message. Gossip goes to random
// members, and can miss a single one.
func (t *trial) awaitAny(expected string, accept func(received) bool, peers ...*peer) {
	t.eventually(expected, func() (any, bool) {
		return plain(noMatch), slices.ContainsFunc(peers, func(p *peer) bool { return slices.ContainsFunc(p.since(0), accept) })
	})
}

// copiesMax is the number of copies of one broadcast that a peer accepts. Protocol lets a member
// repeat a message 12 times, and also forward it immediately.
const copiesMax = 16

// awaitQuiet waits until the agent has sent no matching message for several gossip intervals.
//
// The repetitions of hundreds of messages can take most of a minute, even on an idle machine. After
// the usual timeout, the wait therefore continues until a message has had too many copies.
func (p *peer) awaitQuiet(a *agentProc, what string, accept func(received) bool) {
	const usual = 3 * replyTimeout
	start, expected := time.Now(), "the gossip of "+what+" ends"
	p.t.eventuallyIn(stretchMax*usual, expected, func() (any, bool) {
		mark := p.mark()
		p.letRun(a, time.Second)
		if len(p.matching(mark, accept)) == 0 {
			return nil, true
		}
		if time.Since(start) > usual {
			n := mostCopies(p.matching(0, accept))
			p.t.expect(n <= copiesMax, expected, plain(fmt.Sprintf("it continues after %d copies of one message", n)))
		}
		return plain("it continues"), false
	})
}

// mostCopies returns how often the most frequent message was received.
func mostCopies(messages []received) (most int) {
	copies := map[string]int{}
	for _, m := range messages {
		copies[string(m.whole())]++
		most = max(most, copies[string(m.whole())])
	}
	return most
}

// expectNoGossip sends Serf messages that are not new, and checks that the agent gossips none.
func (p *peer) expectNoGossip(a *agentProc, what string, messages ...[]byte) {
	p.t.timed(func() {
		isCopy := isCopyOf(messages...)
		p.awaitQuiet(a, what, isCopy)
		mark := p.mark()
		p.sendAll(a, messages...)
		p.letRun(a, time.Second)
		p.neverSince(mark, "no gossip of "+what, isCopy)
	})
}

// padded returns the message of exactly size bytes that build makes from some padding. The padding
// does not compress.
func padded(size int, build func(padding []byte) []byte) []byte {
	const sample = 32 // from this length on, a string has a header of 3 bytes
	return build(noise(size - len(build(noise(sample))) + sample))
}

// noise returns bytes that do not compress, and are not UTF-8.
func noise(n int) []byte {
	b := make([]byte, n)
	for i, x := 0, uint32(n); i < n; i++ {
		x = x*1664525 + 1013904223
		b[i] = byte(x >> 24)
	}
	return b
}

// awaitNewEvent lets sender send new user events until the agent gossips one to p. A single one may
// go only to other members.
func (p *peer) awaitNewEvent(a *agentProc, sender *peer) received {
	mark, ltime := p.mark(), a.userState().EventLTime
	name := fmt.Sprint("after-", ltime)
	p.t.eventually(p.name+" receives gossip", func() (any, bool) {
		sender.send(a, event(ltime, name, nil))
		ltime++
		return plain(noMatch), len(p.matching(mark, isEvent(name))) > 0
	})
	return p.matching(mark, isEvent(name))[0]
}

// event returns the message of a user event.
func event(ltime uint64, name string, payload []byte) []byte {
	return user(serfUserEvent, userEvent{LTime: ltime, Name: name, Payload: payload})
}
