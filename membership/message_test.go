package membership

import (
	"slices"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/roster"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim"
	"serf/swim/msgpack"
)

func TestEmptyAndUnknownMessagesAreCounted(t *testing.T) {
	var vs []membertest.MessageVector
	testutil.ReadVectorsOf(t, "../eventbus", "malformed.json", &vs)
	vs = slices.DeleteFunc(vs, func(v membertest.MessageVector) bool { return v.Hex != nil && v.Outcome != "unknown-type" })
	for _, v := range vs {
		checkIgnored(t, v)
	}
	if len(vs) != 3 {
		t.Errorf("ran %d vectors, want 3", len(vs))
	}
}

// checkIgnored processes a message that is empty or has an unknown type. It must only be counted.
func checkIgnored(t *testing.T, v membertest.MessageVector) {
	t.Helper()
	m := newTestCluster("self")
	want := Counters{MessageUnknown: 1}
	var b []byte
	if v.Outcome == "ignored" {
		want = Counters{MessageEmpty: 1}
	} else {
		b = membertest.Unhex(t, *v.Hex)
	}
	m.onMessage(m.now, b)
	if m.Stats().Counters != want {
		t.Errorf("%s: counted %+v, want %+v", v.Name, m.Stats().Counters, want)
	}
}

// encodePushPull returns s without its events, as a peer sends it.
func encodePushPull(s *roster.PushPull) []byte {
	b := msgpack.AppendMap([]byte{byte(wire.TypePushPull)}, 5)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "EventLTime"), s.EventLTime)
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "LTime"), s.LTime)
	b = msgpack.AppendArray(msgpack.AppendRawString(b, "LeftMembers"), len(s.LeftMembers))
	for _, name := range s.LeftMembers {
		b = msgpack.AppendRawString(b, name)
	}
	b = msgpack.AppendUint(msgpack.AppendRawString(b, "QueryLTime"), s.QueryLTime)
	b = msgpack.AppendMap(msgpack.AppendRawString(b, "StatusLTimes"), len(s.StatusLTimes))
	for _, m := range s.StatusLTimes {
		b = msgpack.AppendUint(msgpack.AppendRawString(b, m.Name), m.LTime)
	}
	return b
}

func TestIgnoredMessagesAreCounted(t *testing.T) {
	m := newTestCluster("self")
	m.join("self")
	for _, b := range [][]byte{{}, {3, 0x80}, {4, 0x80}, {5, 0x80}, {9, 0x80}, {2, 0x80}, {10, 0x80}, {255}, {0, 0x05}, {1}} {
		m.onMessage(m.now, b)
	}
	got := m.Stats().Counters
	want := Counters{Joins: 1, MessageEmpty: 1, MessageUnknown: 3, MessageMalformed: 2}
	if got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
	if u, q := m.Stats().Events, m.Stats().Queries; u.Received != 1 || q.Received != 1 || q.AnswerLate != 1 || q.RelayRefused != 1 {
		t.Errorf("counted user events %+v, queries %+v", u, q)
	}
	notices := 0
	for e := m.NextEffect(); e != nil; e = m.NextEffect() {
		if e.Kind == EffectNotice && e.Notice.Kind == NoticeDropped {
			notices++
		}
	}
	if notices != 6 {
		t.Errorf("%d notices, want 6", notices)
	}
}

func TestMalformedRequestClosesItsStream(t *testing.T) {
	w := newWorld(t, 1, 1)
	h, x := w.hosts[0], swim.Accepted(1)
	if err := h.HandleStream(w.now, x, newAddr(2), swim.AppendUserStream(nil, []byte{byte(eventbus.TypeFetch)})); err != nil {
		t.Fatal(err)
	}
	for e := h.NextEffect(); e != nil; e = h.NextEffect() {
		if e.Kind == EffectSwim && e.Wire.Kind == swim.EffectClose && e.Wire.Exchange == x {
			return
		}
	}
	t.Error("the stream stays open")
}
