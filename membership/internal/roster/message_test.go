package roster

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim/msgpack"
)

// eventbusMessages are the messages that package eventbus decodes and tests with the same vectors.
var eventbusMessages = []string{"user_event", "query", "query_response", "relay", "conflict_response", "key_request", "key_response"}

// decodeAny decodes b as the named message. The result has the format of the vectors.
func decodeAny(name string, b []byte) (any, error) {
	switch name {
	case "leave":
		return wire.DecodeLeave(b)
	case "join":
		return wire.DecodeJoin(b)
	case "push_pull":
		s, err := DecodePushPull(b, nil)
		if err != nil {
			return nil, err
		}
		return *s, nil
	}
	panic("unknown message " + name)
}

func encodeAny(m any) []byte {
	switch m := m.(type) {
	case wire.LeaveIntent:
		return wire.AppendLeave(nil, m)
	case wire.JoinIntent:
		return encodeJoin(m)
	case PushPull:
		return encodePushPull(&m)
	}
	panic(fmt.Sprintf("unknown message %T", m))
}

// encodeJoin returns m with its offer, which wire.AppendJoin omits.
func encodeJoin(m wire.JoinIntent) []byte {
	plain := wire.AppendJoin(nil, m)
	offer := map[string]uint64{"EventLTime": m.Offer.LTime, "EventHash": m.Offer.Hash}
	return append(beginMap([]byte{plain[0]}, 2, offer), plain[2:]...)
}

// beginMap appends the header of a map, and the extensions that are not 0. The caller appends n
// more fields.
func beginMap(dst []byte, n int, extensions map[string]uint64) []byte {
	var fields []byte
	for _, name := range slices.Sorted(maps.Keys(extensions)) {
		if value := extensions[name]; value != 0 {
			fields = msgpack.AppendUint(msgpack.AppendRawString(fields, name), value)
			n++
		}
	}
	return append(msgpack.AppendMap(dst, n), fields...)
}

// encodePushPull returns s as a peer sends it.
func encodePushPull(s *PushPull) []byte {
	list := statusList{left: s.LeftMembers, encoded: []byte{0xc0}}
	if s.StatusLTimes != nil {
		list.encoded = msgpack.AppendMap(nil, len(s.StatusLTimes))
	}
	for _, m := range s.StatusLTimes {
		list.encoded = msgpack.AppendUint(msgpack.AppendRawString(list.encoded, m.Name), m.LTime)
	}
	p := userState{statuses: &list, ltime: s.LTime, events: s.EventLTime, query: s.QueryLTime, replay: appendSlots(nil, s.Events)}
	return p.encode()
}

func appendSlots(dst []byte, slots []*wire.EventSlot) []byte {
	if slots == nil {
		return append(dst, 0xc0)
	}
	dst = msgpack.AppendArray(dst, len(slots))
	for _, slot := range slots {
		if slot == nil {
			dst = append(dst, 0xc0)
			continue
		}
		dst = msgpack.AppendRawString(beginMap(dst, 2, map[string]uint64{"Time": slot.Time}), "Events")
		if slot.Events == nil {
			dst = append(dst, 0xc0)
		} else {
			dst = msgpack.AppendArray(dst, len(slot.Events))
		}
		for _, e := range slot.Events {
			extensions := map[string]uint64{"Age": e.Age, "MinAge": e.MinAge, "MaxAge": e.MaxAge}
			if e.Coalesce {
				extensions["CC"] = 1 // decodes as true
			}
			dst = msgpack.AppendRawString(beginMap(dst, 2, extensions), "Name")
			dst = msgpack.AppendRawString(dst, e.Name)
			dst = msgpack.AppendBytes(msgpack.AppendRawString(dst, "Payload"), e.Payload)
		}
		dst = msgpack.AppendUint(msgpack.AppendRawString(dst, "LTime"), slot.LTime)
	}
	return dst
}

// wantedMessage returns the decoded message of a vector.
func wantedMessage(t *testing.T, v membertest.MessageVector) any {
	t.Helper()
	var m any
	var err error
	switch v.Message {
	case "leave":
		var x wire.LeaveIntent
		err = json.Unmarshal(v.Decoded, &x)
		m = x
	case "join":
		var x wire.JoinIntent
		err = json.Unmarshal(v.Decoded, &x)
		m = x
	case "push_pull":
		m = wantedState(t, v.Decoded)
	}
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// withoutEmptySlots returns m without the Lamport times that have no events, as DecodePushPull
// does.
func withoutEmptySlots(m any) any {
	if s, ok := m.(PushPull); ok {
		var slots []*wire.EventSlot
		for _, slot := range s.Events {
			if slot != nil {
				slots = append(slots, slot)
			}
		}
		s.Events = slots
		return s
	}
	return m
}

func wantedState(t *testing.T, decoded []byte) PushPull {
	t.Helper()
	type jsonSlot struct {
		LTime  uint64
		Events []struct {
			Name    string
			Payload *string
		}
	}
	var x struct {
		LTime, EventLTime, QueryLTime uint64
		StatusLTimes                  map[string]uint64
		LeftMembers                   []string
		Events                        []*jsonSlot
		EventsLen                     int               `json:"Events_len"`
		NonEmpty                      map[int]*jsonSlot `json:"Events_non_empty"`
	}
	if err := json.Unmarshal(decoded, &x); err != nil {
		t.Fatal(err)
	}
	if x.EventsLen > 0 {
		x.Events = make([]*jsonSlot, x.EventsLen)
		for i, slot := range x.NonEmpty {
			x.Events[i] = slot
		}
	}
	s := PushPull{LTime: x.LTime, EventLTime: x.EventLTime, QueryLTime: x.QueryLTime, LeftMembers: x.LeftMembers}
	if x.StatusLTimes != nil {
		s.StatusLTimes = []StatusLTime{}
	}
	for name, ltime := range x.StatusLTimes { // at most one if the encoded bytes are compared
		s.StatusLTimes = append(s.StatusLTimes, StatusLTime{Name: name, LTime: ltime})
	}
	if x.Events != nil {
		s.Events = make([]*wire.EventSlot, len(x.Events))
	}
	for i, slot := range x.Events {
		if slot == nil {
			continue
		}
		s.Events[i] = &wire.EventSlot{LTime: slot.LTime}
		if slot.Events != nil {
			s.Events[i].Events = []wire.SlotEvent{}
		}
		for _, e := range slot.Events {
			event := wire.SlotEvent{Name: e.Name}
			if e.Payload != nil {
				event.Payload = append([]byte{}, membertest.Unhex(t, *e.Payload)...)
			}
			s.Events[i].Events = append(s.Events[i].Events, event)
		}
	}
	return s
}

func TestMessageVectors(t *testing.T) {
	var vs []membertest.MessageVector
	testutil.ReadVectorsOf(t, "../../../eventbus", "messages.json", &vs)
	seen := map[string]int{}
	for _, v := range vs {
		if v.TypeByte > byte(wire.TypePushPull) {
			continue // package eventbus reads them
		}
		seen[v.Message]++
		t.Run(v.Name, func(t *testing.T) {
			want, b := wantedMessage(t, v), membertest.Unhex(t, *v.Hex)
			got, err := decodeAny(v.Message, b)
			if err != nil {
				t.Fatalf("decoding: %v", err)
			}
			if !reflect.DeepEqual(got, withoutEmptySlots(want)) {
				t.Errorf("decoded %+v, want %+v", got, want)
			}
			if got := encodeAny(want); !bytes.Equal(got, b) || len(got) != v.Len {
				t.Errorf("encoded %x, want %x", got, b)
			}
		})
	}
	if want := map[string]int{"leave": 4, "join": 20, "push_pull": 4}; !maps.Equal(seen, want) {
		t.Errorf("ran %v vectors, want %v", seen, want)
	}
}

func TestMalformedVectors(t *testing.T) {
	var vs []membertest.MessageVector
	testutil.ReadVectorsOf(t, "../../../eventbus", "malformed.json", &vs)
	ran, ignored := 0, 0
	for _, v := range vs {
		if v.Hex == nil || v.Outcome == "unknown-type" {
			ignored++ // package membership tests these
			continue
		}
		if slices.Contains(eventbusMessages, v.Message) {
			continue
		}
		ran++
		t.Run(v.Name, func(t *testing.T) {
			got, err := decodeAny(v.Message, membertest.Unhex(t, *v.Hex))
			if v.Outcome == "decode-error" {
				if _, ok := errors.AsType[*wire.DecodeError](err); !ok {
					t.Errorf("decoded %+v, %v, want a DecodeError", got, err)
				}
				return
			}
			if err != nil {
				t.Fatalf("decoding: %v", err)
			}
			want := wantedMessage(t, v)
			if strings.Contains(v.Name, "invalid_utf8") {
				want = wire.LeaveIntent{Node: "\xff\xfe"} // not valid in JSON
			}
			if !reflect.DeepEqual(got, withoutEmptySlots(want)) {
				t.Errorf("decoded %+v, want %+v", got, want)
			}
		})
	}
	if ran != 76 || ignored != 3 {
		t.Errorf("ran %d vectors and ignored %d, want 76 and 3", ran, ignored)
	}
}

func TestTruncatedMessagesAreShort(t *testing.T) {
	for _, m := range []any{
		wire.LeaveIntent{LTime: 300, Node: "node-b", Prune: true},
		wire.JoinIntent{LTime: 1 << 40, Node: "node-b"},
		PushPull{
			LTime: 9, StatusLTimes: []StatusLTime{{Name: "a", LTime: 300}, {Name: "b", LTime: 2}}, LeftMembers: []string{"b"}, EventLTime: 3,
			Events: []*wire.EventSlot{nil, {LTime: 2, Events: []wire.SlotEvent{{Name: "deploy", Payload: []byte("v1")}}}}, QueryLTime: 4,
		},
	} {
		b := encodeAny(m)
		name := map[byte]string{0: "leave", 1: "join", 2: "push_pull"}[b[0]]
		got, err := decodeAny(name, b)
		if err != nil || !reflect.DeepEqual(got, withoutEmptySlots(m)) {
			t.Errorf("round trip of %+v gives %+v, %v", m, got, err)
		}
		for n := 1; n < len(b); n++ {
			if got, err := decodeAny(name, b[:n]); !errors.Is(err, msgpack.ErrShort) {
				t.Errorf("%x: decoded %+v, %v, want ErrShort", b[:n], got, err)
			}
		}
		if _, err := decodeAny(name, nil); !errors.Is(err, wire.ErrMessageEmpty) {
			t.Errorf("%s of no bytes: %v, want ErrMessageEmpty", name, err)
		}
		if _, err := decodeAny(name, []byte{0x63, 0x80}); !errors.Is(err, wire.ErrMessageType) {
			t.Errorf("%s of another type: %v, want ErrMessageType", name, err)
		}
	}
}

func TestDecodeErrorNamesFieldAndOffset(t *testing.T) {
	_, err := wire.DecodeJoin(membertest.Unhex(t, "0181a54c54696d65a135"))
	if got, want := fmt.Sprint(err), "membership: join: LTime: wrong type at byte 9"; got != want {
		t.Errorf("error %q, want %q", got, want)
	}
	_, err = DecodePushPull(membertest.Unhex(t, "0281a64576656e74739181a64576656e74739181a75061796c6f616405"), nil)
	if got, want := fmt.Sprint(err), "membership: push/pull: Payload: wrong type at byte 29"; got != want {
		t.Errorf("error %q, want %q", got, want)
	}
}

func TestStateWithTooManyElementsIsRejected(t *testing.T) {
	// 2^20+1 empty events in two slots.
	b := []byte{byte(wire.TypePushPull)}
	b = msgpack.AppendRawString(msgpack.AppendMap(b, 1), "Events")
	b = msgpack.AppendArray(b, 2)
	for range 2 {
		b = msgpack.AppendRawString(msgpack.AppendMap(b, 1), "Events")
		b = msgpack.AppendArray(b, 1<<19)
		b = append(b, bytes.Repeat([]byte{0x80}, 1<<19)...)
	}
	if _, err := DecodePushPull(b, nil); !errors.Is(err, eventbus.ErrElements) {
		t.Errorf("error %v, want ErrElements", err)
	}
}

func FuzzDecodeMessage(f *testing.F) {
	for _, file := range []string{"messages.json", "malformed.json"} {
		var vs []membertest.MessageVector
		testutil.ReadVectorsOf(f, "../../../eventbus", file, &vs)
		for _, v := range vs {
			if v.Hex != nil {
				b, err := hex.DecodeString(*v.Hex)
				if err != nil {
					f.Fatal(err)
				}
				f.Add(b)
			}
		}
	}
	for head, element := range map[string]string{
		"\xa6Events\xdc\x10\x00": "\x80", "\xa6Events\x91\x81\xa6Events\xdc\x10\x00": "\x80", "\xabLeftMembers\xdc\x10\x00": "\xa0",
		"\xacStatusLTimes\xde\x10\x00": "\xa0\x00",
	} {
		// Decoded, this takes much more memory than its bytes.
		f.Add([]byte("\x02\x81" + head + strings.Repeat(element, 4096)))
	}
	// An empty event takes one byte in the message and 72 bytes in memory. Go rounds a list of 456
	// events up to 40 KiB.
	slot := "\x92\x01\xdc\x01\xc8" + strings.Repeat("\x80", 456)
	f.Add([]byte("\x02\x81\xa6Events\xdc\x00\x23" + strings.Repeat(slot, 35)))
	// The vectors lack our extensions.
	f.Add(wire.AppendOffer(nil, "a", eventbus.EventKey{LTime: 7, Hash: 8}))
	f.Add([]byte("\x02\x81\xa6Events\x91\x82\xa4Time\x09" +
		"\xa6Events\x91\x84\xa2CC\xc3\xa3Age\x01\xa6MinAge\x02\xa6MaxAge\x03"))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, name := range []string{"leave", "join", "push_pull"} {
			var m any
			var err error
			limit := 128*len(b) + 64<<10
			testutil.CheckMemoryLimit(t, len(b), limit, func() { m, err = decodeAny(name, b) })
			if err != nil {
				continue
			}
			again, err := decodeAny(name, encodeAny(m))
			if err != nil || !reflect.DeepEqual(again, m) {
				t.Errorf("%s: round trip of %+v gives %+v, %v", name, m, again, err)
			}
		}
	})
}
