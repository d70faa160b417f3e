package eventbus

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

// BenchmarkEvent measures an event that one member sends and another receives, followed by three
// duplicates.
func BenchmarkEvent(b *testing.B) {
	sender, receiver := newUser(b), newUser(b)
	payload := []byte("v1.2.3")
	b.ReportAllocs()
	for b.Loop() {
		message, _, err := sendEvent(sender, "deploy", payload, false)
		if err != nil {
			b.Fatal(err)
		}
		for copies := range 4 {
			if _, isNew, err := receiver.Receive(message); err != nil || isNew != (copies == 0) {
				b.Fatal(isNew, err)
			}
		}
	}
}

// BenchmarkEventDuplicate measures a duplicate. Most received copies are duplicates.
func BenchmarkEventDuplicate(b *testing.B) {
	u := newUser(b)
	message, _, err := sendEvent(u, "deploy", []byte("v1.2.3"), false)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, isNew, err := u.Receive(message); isNew || err != nil {
			b.Fatal(isNew, err)
		}
	}
}

// BenchmarkReplay measures the encoding of 512 events for a push/pull.
func BenchmarkReplay(b *testing.B) {
	u := newUser(b)
	for range 512 {
		if _, _, err := sendEvent(u, "deploy", make([]byte, 100), false); err != nil {
			b.Fatal(err)
		}
	}
	var buf []byte
	b.ReportAllocs()
	for b.Loop() {
		buf = u.AppendReplay(buf[:0])
	}
	b.ReportMetric(float64(len(buf)), "bytes")
}

// BenchmarkQuery10000 measures a query that 10,000 members ack and respond to, with each response
// received twice, as with relays.
func BenchmarkQuery10000(b *testing.B) {
	members, rng := cluster(10_000), random()
	q := newQueries(b)
	var ack, response []byte
	b.ReportAllocs()
	for b.Loop() {
		p := QueryParams{Name: "uptime", Ack: true}
		id, _, err := q.Start(start, &p, members, rng)
		if err != nil {
			b.Fatal(err)
		}
		delivered := 0
		for _, m := range members {
			a := ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte(m.Name), Flags: FlagAck}
			ack = AppendResponse(ack[:0], &a)
			a.Flags = 0
			response = AppendResponse(response[:0], &a)
			for _, message := range [][]byte{ack, response, response} {
				if err := q.HandleResponse(start, message); err != nil {
					b.Fatal(err)
				}
			}
			for _, ok := q.Next(); ok; _, ok = q.Next() {
				delivered++
			}
		}
		if delivered != 20_001 || q.running.len() != 0 {
			b.Fatal(delivered, q.running.len())
		}
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/30_000, "ns/answer")
}

// BenchmarkQueryReceive measures a new query and its response.
func BenchmarkQueryReceive(b *testing.B) {
	q := newQueries(b)
	m := received()
	m.Flags, m.Filters = FlagAck, [][]byte{appendTagFilter(nil, "role", "^web")}
	tags := map[string]string{"role": "web"}
	now := start
	var message []byte
	b.ReportAllocs()
	for b.Loop() {
		m.LTime++
		now = now.Add(time.Millisecond)
		message = AppendQuery(message[:0], &m)
		r, err := q.ReceiveAfter(now, message, tags, 0)
		if err != nil || r.Ack.Message == nil {
			b.Fatal(r, err)
		}
		if _, err := q.Respond(now, r.Event.QueryID(), []byte("up")); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkQueryFilters measures the start of a query with the most expensive filters, for clusters
// whose members do not have these tags.
func BenchmarkQueryFilters(b *testing.B) {
	for _, n := range []int{1, 1000, 10_000} {
		members := cluster(n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				ask(b, newQueries(b), QueryParams{Name: "q", Tags: costlyTags()}, members)
			}
		})
	}
}

func BenchmarkRelays(b *testing.B) {
	members, rng := cluster(1000), random()
	r := Reply{To: addrOf(1), Node: "n00001", Relay: []byte("x"), Relays: 3}
	var buf []*Member
	b.ReportAllocs()
	for b.Loop() {
		buf = AppendRelays(buf[:0], members, &r, "n00000", rng)
	}
}

func TestHotPathsDoNotAllocate(t *testing.T) {
	u := newUser(t)
	message, _, _ := sendEvent(u, "deploy", []byte("v1"), false)
	testutil.CheckAllocs(t, "duplicate event", 0, func() { u.Receive(message) })
	q := newQueries(t)
	m := received()
	m.Filters = nil
	query := AppendQuery(nil, &m)
	receive(t, q, m)
	testutil.CheckAllocs(t, "duplicate query", 0, func() { q.ReceiveAfter(start, query, nil, 0) })
	id, _ := ask(t, q, QueryParams{Name: "x", Ack: true}, cluster(100))
	ack := AppendResponse(nil, &ResponseMessage{LTime: id.LTime, ID: id.ID, From: []byte("n00050"), Flags: FlagAck})
	testutil.CheckAllocs(t, "ack", 0, func() {
		q.running.byID[id].marks[50] &^= markAcked
		q.HandleResponse(start, ack)
		q.Next()
		q.Next()
	})
}
