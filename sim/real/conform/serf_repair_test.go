//go:build real

package conform

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"time"
)

// This file checks digests, fetches and ages. It computes the hashes as Protocol describes them.

const (
	serfFetch      = 64
	serfComparison = 65
)

type (
	fetch struct {
		Node                  string
		AfterLTime, AfterHash uint64
		From, Width, Time     uint64
		Sums                  []byte
		Events                [][]byte
	}
	// offer is a join intent that offers a large event, and download the request for such events.
	offer struct {
		EventHash, EventLTime, LTime uint64
		Node                         string
	}
	download   struct{ Keys []byte }
	comparison struct {
		Node, From string
		Intent     uint64
		Sums       []byte
	}
	// agedEvent is a user event in a fetch.
	agedEvent struct {
		LTime               uint64
		Name                string
		Payload             []byte
		Age, MinAge, MaxAge uint64
	}
	digest struct {
		members, events uint64
		failed          uint32
		from, width     uint64
		clocks          [3]uint64
		optional        []uint64 // the varints after plain
	}
)

const fnvPrime = 1099511628211

func fnvFrom(h uint64, b []byte) uint64 {
	for _, c := range b {
		h = (h ^ uint64(c)) * fnvPrime
	}
	return h
}

func fnv(b []byte) uint64 { return fnvFrom(14695981039346656037, b) }

func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func contentHash(e userEvent) uint64 { return fnvFrom((fnv([]byte(e.Name))^0x100)*fnvPrime, e.Payload) }

func eventHash(e userEvent) uint64 { return mix(mix(e.LTime) + contentHash(e)) }

// memberSum returns the hash of the members in the table of an agent.
func (a *agentProc) memberSum() (sum uint64) {
	times := a.userState().StatusLTimes
	for _, n := range a.table().nodes {
		if n.State > stateSuspect {
			continue
		}
		addr, _ := netip.AddrFromSlice(n.Addr)
		ip, h := addr.As16(), uint64(0)
		for _, v := range []uint64{fnv([]byte(n.Name)), fnv(ip[:]), uint64(n.Port), fnv(n.Meta), fnv(n.Vsn)} {
			h = mix(h + v)
		}
		sum += mix(h + uint64(n.Incarnation))
		if times[n.Name] != 0 {
			sum += mix(mix(fnv([]byte(n.Name))) + times[n.Name])
		}
	}
	return sum
}

func varints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func sums(values ...uint64) (b []byte) {
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

// readVarints returns the varints in b, or nil if b has anything else.
func readVarints(b []byte) (values []uint64) {
	for len(b) > 0 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return nil
		}
		values, b = append(values, v), b[n:]
	}
	return values
}

// askDigest requests the digest for a range of Lamport times.
func (p *peer) askDigest(a *agentProc, from, to uint64) digest {
	seq := uint32(1000 + p.mark())
	p.send(a, message(typePing, ping{SeqNo: seq, Node: a.Node, SourceNode: p.name, Digest: varints(nil, from, to-from)}))
	m := p.awaitAck(seq)
	b := decodeAs[ack](m.body).Digest
	v := readVarints(b[min(20, len(b)):])
	p.t.expect(len(v) >= 7, "an ack with a Digest of 20 bytes and seven varints", m)
	return digest{
		members: binary.BigEndian.Uint64(b), failed: binary.BigEndian.Uint32(b[8:]), events: binary.BigEndian.Uint64(b[12:]),
		from: v[0], width: v[1], clocks: [3]uint64(v[2:5]), optional: v[7:],
	}
}

// requestPayload sends a Serf message over a stream, and returns the payload of the ack.
func (p *peer) requestPayload(a *agentProc, kind byte, v any) []byte {
	m := message(kind, v)
	r := p.request(a, append(message(typeUser, userHeader{len(m)}), m...))
	p.t.expect(r.kind == typeAck, "an ack as reply", r)
	return decodeAs[ack](r.body).Payload
}

// fetch returns the events in the reply to a request.
func (p *peer) fetch(a *agentProc, request any) (events []agedEvent, reply fetch) {
	b := p.requestPayload(a, serfFetch, request)
	p.t.expect(len(b) > 0 && b[0] == serfFetch, "Serf message 64 as payload", b)
	reply = decodeAs[fetch](b[1:])
	for _, m := range reply.Events {
		p.t.expect(len(m) > 0 && m[0] == serfUserEvent, "a user event", m)
		events = append(events, decodeAs[agedEvent](m[1:]))
	}
	return events, reply
}

// storedEvents are those of clusterWithEvents.
var storedEvents = []userEvent{{LTime: 1, Name: "a", Payload: []byte("x")}, {LTime: 2, Name: "b"}, {LTime: 3, Name: "c", Payload: []byte("z")}}

func (t *trial) clusterWithEvents() (*agentProc, *peer) {
	a, p := t.cluster()
	for _, e := range storedEvents {
		p.store(a, e)
	}
	return a, p
}

// offerEvent makes the peer's digests show an event, and waits until the agent has fetched it.
func (p *peer) offerEvent(a *agentProc, e agedEvent) {
	clock := e.LTime + 1
	d := binary.BigEndian.AppendUint32(sums(a.memberSum()), 0)
	d = binary.BigEndian.AppendUint64(d, eventHash(userEvent{LTime: e.LTime, Name: e.Name}))
	reply := fetch{Time: uint64(time.Now().UnixMilli()), Events: [][]byte{message(serfUserEvent, e)}}
	p.mu.Lock()
	p.digest = varints(d, e.LTime, 1, 1, clock, 1, 0, 0)
	p.answer = func(r streamRequest) []byte {
		var h userHeader
		if n, _ := decode(r.body, &h); r.kind == typeUser && h.UserMsgLen > 0 && r.body[n] == serfFetch {
			return message(typeAck, ack{Payload: message(serfFetch, reply)})
		}
		return p.usualAnswer(r)
	}
	p.mu.Unlock()
	a.awaitStored(e.Name)
}

// span returns the limits of the age of an event.
func (e agedEvent) span() (least, most time.Duration) {
	age := func(v uint64) time.Duration { return time.Duration(max(1, v)-1) * time.Millisecond }
	if e.Age != 0 {
		return age(e.Age), age(e.Age) + 500*time.Millisecond
	}
	return age(e.MinAge), age(e.MaxAge)
}

func namesOf(events []agedEvent) (names []string) {
	for _, e := range events {
		names = append(names, e.Name)
	}
	return names
}

// largeEvent does not fit into a packet.
var largeEvent = userEvent{LTime: 1, Name: "large", Payload: bytes.Repeat([]byte("x"), 9000)}

var repairChecks = []check{
	{"20", "probes-request-a-digest", extension, inDigests,
		"The Digest in the ping of a probe is two varints, for a range of Lamport times that ends at most at the event clock.", func(t *trial) {
			_, p := t.clusterWithEvents()
			p.awaitPings(3)
			m := p.awaitSince(p.mark(), "a ping", isKind(typePing))
			v := readVarints(decodeAs[ping](m.body).Digest)
			t.expect(len(v) == 2 && v[0]+v[1] <= 4, "a range that ends at 4 or earlier", m)
		}},
	{"20", "no-digest-unless-requested", extension, inDigests,
		"The ack to a ping without a Digest has none.", func(t *trial) {
			a, p := t.cluster()
			p.fence(a, 1)
			m := p.awaitAck(1)
			t.expect(len(decodeAs[ack](m.body).Digest) == 0, "an ack without a Digest", m)
		}},
	{"20", "digest-has-the-clocks", extension, inDigests,
		"The Digest of an ack has the clocks for intents, user events and queries, in this order.", func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			p.pushPull(a, true, serfState(serfStateFields{LTime: 50, EventLTime: 60, QueryLTime: 70}), p.self(1))
			a.awaitLTime("query_time", 70)
			t.equal("clocks", p.askDigest(a, 1, 1).clocks, [3]uint64{50, 60, 70})
		}},
	{"20", "digest-sums-the-events", extension, inHashes,
		"In a Digest, events is the sum of the hashes of the user events in the requested range, without its end.", func(t *trial) {
			a, p := t.clusterWithEvents()
			d := p.askDigest(a, 1, 3)
			t.equal("range", []uint64{d.from, d.width}, []uint64{1, 2})
			t.equal("events", d.events, eventHash(storedEvents[0])+eventHash(storedEvents[1]))
		}},
	{"20", "digest-sums-the-members", extension, inHashes,
		"In a Digest, members is the sum of the hashes of the alive members and of their last intents.", func(t *trial) {
			a, p := t.cluster()
			p.sendJoinIntent(a, p.name, 7)
			t.equal("members", p.askDigest(a, 1, 1).members, a.memberSum())
		}},
	{"20", "digest-sums-the-failed", extension, inHashes,
		"In a Digest, failed is the lowest 32 bits of the sum of the hashes of the failed members and the watch.", func(t *trial) {
			a, p := t.cluster()
			p.addMember(a, "x", tags(nil))
			p.send(a, message(typeDead, failureReport{1, "x", p.name}))
			a.awaitStatus("x", "failed")
			watch := t.handoverOf(p.pushPull(a, false, nil, p.self(1)).user).id
			t.equal("failed", p.askDigest(a, 1, 1).failed, uint32(mix(fnv([]byte("x")))+watch))
		}},
	{"20", "comparison-returns-what-differs", extension, inComparison,
		"The reply to a comparison is a push/pull with the members of a range only if its sum differs.", func(t *trial) {
			a, p := t.cluster()
			for sum, want := range map[uint64]int{a.memberSum(): 0, 1: 2} {
				b := p.requestPayload(a, serfComparison, comparison{Node: a.Node, Sums: sums(sum)})
				t.expect(len(b) > 0 && b[0] == typePushPull, "a push/pull as payload", b)
				s, err := parseState(b[1:])
				t.expect(err == nil && len(s.nodes) == want, fmt.Sprintf("a push/pull with %d members", want), b)
			}
		}},
	{"21", "fetch-returns-what-differs", extension, inFetch,
		"The reply to a fetch has the user events of exactly those ranges whose sums differ.", func(t *trial) {
			a, p := t.clusterWithEvents()
			events, _ := p.fetch(a, fetch{From: 1, Width: 1, Sums: sums(0, eventHash(storedEvents[1]), 1)})
			t.equal("events", namesOf(events), []string{"a", "c"})
		}},
	{"21", "fetch-continues-after-an-event", extension, inFetch,
		"A reply to a fetch has at most 1,024 events, and a request with its AfterLTime and AfterHash gets the rest.", func(t *trial) {
			a, p := t.cluster()
			slots := make([]*eventSlot, 110)
			for i := range slots {
				slots[i] = &eventSlot{LTime: uint64(i + 1)}
				for k := range 10 {
					slots[i].Events = append(slots[i].Events, slotEvent{Name: fmt.Sprint("e", 10*i+k)})
				}
			}
			p.pushPull(a, false, serfState(serfStateFields{EventLTime: 111, Events: slots}), p.self(1))
			a.awaitStored("e1099")
			request := fetch{From: 1, Width: 200, Sums: sums(0)}
			first, reply := p.fetch(a, request)
			request.AfterLTime, request.AfterHash = reply.AfterLTime, reply.AfterHash
			rest, reply := p.fetch(a, request)
			t.equal("events in both replies", []int{len(first), len(rest)}, []int{1024, 76})
			t.equal("AfterLTime of the last reply", reply.AfterLTime, uint64(0))
		}},
	{"21", "other-digest-starts-a-fetch", extension, inFetch,
		"If the events in a peer's Digest differ, the agent fetches them, and stores them without gossiping them.", func(t *trial) {
			a, p := t.cluster()
			p.offerEvent(a, agedEvent{LTime: 1, Name: "missed", Age: 1})
			p.send(a, user(serfUserEvent, userEvent{LTime: 2, Name: "later"}))
			p.await("a later event", isEvent("later"))
			p.never("no gossip of the fetched event", isEvent("missed"))
		}},
	{"21", "keys-select-events", extension, inLargeEvents,
		"The reply to a fetch with Keys has exactly the stored events that these keys name.", func(t *trial) {
			a, p := t.clusterWithEvents()
			events, _ := p.fetch(a, download{sums(2, contentHash(storedEvents[1]), 3, 0)})
			t.equal("events", namesOf(events), []string{"b"})
		}},
	{"21", "offered-event-is-fetched-and-offered", extension, inLargeEvents,
		"The agent fetches an offered event by its key, and then gossips an offer of its own.", func(t *trial) {
			a, p := t.cluster()
			hash := contentHash(largeEvent)
			p.mu.Lock()
			p.answer = func(r streamRequest) []byte {
				var h userHeader
				n, _ := decode(r.body, &h)
				if r.kind != typeUser || h.UserMsgLen == 0 || r.body[n] != serfFetch {
					return p.usualAnswer(r)
				}
				var reply fetch
				if bytes.Equal(decodeAs[download](r.body[n+1:]).Keys, sums(largeEvent.LTime, hash)) {
					reply.Events = [][]byte{message(serfUserEvent, largeEvent)}
				}
				return message(typeAck, ack{Payload: message(serfFetch, reply)})
			}
			p.mu.Unlock()
			p.send(a, user(serfJoin, offer{hash, largeEvent.LTime, 0, p.name}))
			a.awaitStored(largeEvent.Name)
			p.await("an offer", serfIs(serfJoin, func(o offer) bool { return o == offer{hash, largeEvent.LTime, 0, a.Node} }))
		}},
	{"21", "uploaded-event-is-confirmed-and-offered", extension, inLargeEvents,
		"The agent stores the event of an upload, names it in its reply, and gossips an offer.", func(t *trial) {
			a, p := t.cluster()
			hash := contentHash(largeEvent)
			_, reply := p.fetch(a, fetch{Events: [][]byte{message(serfUserEvent, largeEvent)}})
			t.equal("AfterLTime and AfterHash", []uint64{reply.AfterLTime, reply.AfterHash}, []uint64{largeEvent.LTime, hash})
			a.awaitStored(largeEvent.Name)
			p.await("an offer", serfIs(serfJoin, func(o offer) bool { return o == offer{hash, largeEvent.LTime, 0, a.Node} }))
		}},
	{"22", "age-is-the-time-since-the-gossip", extension, inAges,
		"In a fetch, the age of an event that came by gossip is the time since its arrival, in milliseconds plus 1.", func(t *trial) {
			start := time.Now()
			a, p := t.clusterWithEvents()
			stored := time.Now()
			for range 3 {
				p.awaitSince(p.mark(), "a ping", isKind(typePing))
			}
			waited := time.Since(stored)
			events, _ := p.fetch(a, fetch{From: 1, Width: 1, Sums: sums(0)})
			t.expect(len(events) == 1, "one event", events)
			least, most := events[0].span()
			t.expect(least <= time.Since(start) && most >= waited-time.Millisecond, fmt.Sprintf("an age of about %v", waited), events[0])
		}},
	{"22", "age-survives-a-fetch", extension, inAges,
		"An event that was fetched with an age of an hour is passed on with at least that age.", func(t *trial) {
			a, p := t.cluster()
			p.offerEvent(a, agedEvent{LTime: 1, Name: "old", Age: 1 + uint64(time.Hour.Milliseconds())})
			events, _ := p.fetch(a, fetch{From: 1, Width: 1, Sums: sums(0)})
			t.expect(len(events) == 1, "one event", events)
			least, _ := events[0].span()
			t.expect(least >= time.Hour && least < time.Hour+time.Minute, "an age of an hour", events[0])
		}},
	{"22", "fetch-has-the-time", extension, inAges,
		"Time in the reply to a fetch is the agent's wall clock in Unix milliseconds.", func(t *trial) {
			a, p := t.clusterWithEvents()
			_, reply := p.fetch(a, fetch{From: 1, Width: 1, Sums: sums(0)})
			t.expect(time.Since(time.UnixMilli(int64(reply.Time))).Abs() < time.Minute, "the current time", reply.Time)
		}},
}
