package membership

import (
	"slices"
	"testing"

	"serf/membership/internal/roster"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim/msgpack"
)

func TestEmptyAndUnknownMessagesAreCounted(t *testing.T) {
	var vs []membertest.MessageVector
	testutil.ReadVectors(t, "malformed.json", &vs)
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
	if m.onMessage(m.now, b); m.Stats().Counters != want {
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
