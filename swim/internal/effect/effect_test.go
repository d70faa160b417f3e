package effect

import (
	"net/netip"
	"reflect"
	"testing"
	"time"

	"serf/broadcast"
	"serf/swim/internal/wire"
)

// A reused effect must keep nothing except its memory.
func TestEffectsBeginEmpty(t *testing.T) {
	used := Effect{
		Kind: Deliver, Checksum: true, WantReply: true, Probe: 1, Exchange: 2, To: netip.MustParseAddrPort("10.0.0.1:1"),
		Batch: broadcast.Batch{Body: []byte{1}, Sizes: []uint16{1}}, Body: []byte{1}, State: new(wire.State), Deadline: time.Unix(1, 0), Event: new(Event),
	}
	for i, v := 0, reflect.ValueOf(used); i < v.NumField(); i++ {
		if v.Field(i).IsZero() {
			t.Fatalf("the test does not set the field %s", v.Type().Field(i).Name)
		}
	}
	used.reset(Packet)
	if len(used.Body) > 0 || used.Batch.Len() > 0 {
		t.Errorf("after reset, the effect has %d bytes and %d messages", len(used.Body), used.Batch.Len())
	}
	used.Body, used.Batch = nil, broadcast.Batch{}
	if want := (Effect{Kind: Packet}); !reflect.DeepEqual(used, want) {
		t.Errorf("got %+v, want %+v", used, want)
	}
}

func TestEffectsRemainUntilTheyAreTaken(t *testing.T) {
	var o Outbox
	o.Begin()
	o.Payload(EventUser, []byte("first"))
	o.Begin()
	o.Payload(EventUser, []byte("second"))
	for _, want := range []string{"first", "second"} {
		if e := o.Next(); e == nil || string(e.Event.Payload) != want {
			t.Fatalf("got %+v, want the payload %q", e, want)
		}
	}
	o.Begin()
	if o.Next() != nil {
		t.Error("an effect was returned twice")
	}
}

func TestOutboxesShareMemoryOnlyAfterTheLastEffect(t *testing.T) {
	var pool Pool
	var a, b Outbox
	a.Share(&pool)
	b.Share(&pool)
	a.Begin()
	first := a.Add(Close)
	a.Release()
	if a.Next() != first {
		t.Fatal("Release has dropped an effect")
	}
	a.Release()
	b.Begin()
	if b.Add(Reply) != first {
		t.Error("the released memory was not reused")
	}
}

func TestEventsOfABurstStayApart(t *testing.T) {
	var o Outbox
	for _, events := range []int{10, 20, 3 * eventsMax, 10} { // some reuse the memory
		o.Begin()
		for i := range events {
			o.Event(Event{Confirmations: i})
		}
		for i := range events {
			if got := o.Next().Event.Confirmations; got != i {
				t.Fatalf("effect %d of %d has the event %d", i, events, got)
			}
		}
	}
}

func TestOutboxWithoutAPoolCanBeReleased(t *testing.T) {
	var o Outbox
	o.Begin()
	o.Release()
	o.Begin()
	o.Add(Close)
	if o.Next() == nil {
		t.Error("the effect after the release is missing")
	}
}

func TestOnlySmallOrSharedMemoryIsKept(t *testing.T) {
	for _, tt := range []struct {
		effects, bytes int
		pool           *Pool
		kept           bool
	}{{1, 10, nil, true}, {1, 2 * bodyKeepBytes, nil, false}, {2 * keepMax, 10, nil, false}, {2 * keepMax, 10, new(Pool), true}} {
		var o Outbox
		o.Share(tt.pool)
		o.Begin()
		for range tt.effects {
			o.Add(Reply).Body = make([]byte, tt.bytes)
			o.Next()
		}
		o.Begin()
		if e := o.Add(Close); e.Kind != Close || len(e.Body) > 0 || (cap(e.Body) > 0) != tt.kept {
			t.Errorf("%+v: the next effect has %d of %d bytes", tt, len(e.Body), cap(e.Body))
		}
	}
}

func TestReleasedOutboxIsEmpty(t *testing.T) {
	var o Outbox
	o.Share(new(Pool))
	o.Begin()
	o.Release()
	o.Release()
	if o.Next() != nil {
		t.Error("got an effect")
	}
}

func TestBurstOfEventsNeedsFewAllocations(t *testing.T) {
	allocations := testing.AllocsPerRun(1, func() {
		var o Outbox
		o.Begin()
		o.Reserve(eventsMax)
		for range eventsMax {
			o.Event(Event{})
		}
	})
	if allocations > 15 {
		t.Errorf("got %v allocations, want at most 15", allocations)
	}
}

func TestEachEventKindHasItsOwnName(t *testing.T) {
	kinds := map[string]EventKind{}
	for k := EventJoin; k <= EventAbsent; k++ {
		if name := k.String(); name == "" || name != eventNames[k] || kinds[name] != 0 {
			t.Errorf("kind %d has the name %q, which is missing or not unique", k, name)
		}
		kinds[k.String()] = k
	}
	for k, want := range map[EventKind]string{0: "EventKind(0)", EventProbeFailed: "probe failed", 255: "EventKind(255)"} {
		if got := k.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
