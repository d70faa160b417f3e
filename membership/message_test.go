package membership

import (
	"encoding/hex"
	"encoding/json"
	"slices"
	"testing"

	"serf/membership/internal/roster"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim/msgpack"
)

type messageVector struct {
	Name, Message, Outcome string
	Hex                    *string
	TypeByte               byte `json:"type_byte"`
	Len                    int
	Decoded                json.RawMessage
}

func TestEmptyAndUnknownMessagesAreCounted(t *testing.T) {
	var vs []messageVector
	testutil.ReadVectors(t, "malformed.json", &vs)
	vs = slices.DeleteFunc(vs, func(v messageVector) bool { return v.Hex != nil && v.Outcome != "unknown-type" })
	for _, v := range vs {
		checkIgnored(t, v)
	}
	if len(vs) != 3 {
		t.Errorf("ran %d vectors, want 3", len(vs))
	}
}

// checkIgnored processes a message that is empty or has an unknown type. It must only be counted.
func checkIgnored(t *testing.T, v messageVector) {
	t.Helper()
	m := newTestCluster("self")
	want := Counters{MessageUnknown: 1}
	var b []byte
	if v.Outcome == "ignored" {
		want = Counters{MessageEmpty: 1}
	} else {
		b = unhex(t, *v.Hex)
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

func unhex(t testing.TB, s string) []byte {
	t.Helper()
	b, err := hex.DecodeString(s)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
