package membership

import (
	"fmt"
	"maps"
	"math"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/wire"
	"serf/swim"
)

// errorCounters returns the error counters that are not zero.
func (h *host) errorCounters() map[string]uint64 {
	found := make(map[string]uint64)
	s := h.Stats()
	s.ErrorCounters(func(name string, n uint64) {
		if _, twice := found[name]; twice {
			h.w.t.Errorf("%s is counted twice", name)
		}
		if n > 0 {
			found[name] = n
		}
	})
	return found
}

func TestFullQueuesAreCounted(t *testing.T) {
	w := newWorld(t, 96, 2, func(c *Config) { c.MaxQueueDepth = 4 })
	w.joinAll()
	h := w.hosts[0]
	for i := range uint64(10) {
		h.receive(w.hosts[1], wire.AppendLeave([]byte{byte(swim.TypeUser)}, wire.LeaveIntent{LTime: 100 + i, Node: fmt.Sprint("unknown", i)}))
		h.receive(w.hosts[1], eventbus.AppendQuery([]byte{byte(swim.TypeUser)}, &eventbus.QueryMessage{LTime: 100 + i, ID: uint32(i),
			Addr: w.hosts[1].addr.Addr().AsSlice(), Port: 7946, SourceNode: []byte("n1"), Timeout: time.Minute, Name: []byte("q")}))
	}
	got := h.errorCounters()
	if got["intent_queue_dropped"] == 0 || got["query_queue_dropped"] == 0 {
		t.Errorf("got %v, want intents and queries that were dropped", got)
	}
}

func TestEventsOutOfOrderAreCounted(t *testing.T) {
	w := newWorld(t, 97, 2)
	w.joinAll()
	h := w.hosts[0]
	h.receive(w.hosts[1], gossiped(1000, "first"))
	for i := range uint64(eventbus.ReorderMax + 50) { // four per time; one is missing
		h.receive(w.hosts[1], gossiped(1002+i/4, fmt.Sprint("e", i)))
	}
	if got := h.errorCounters()["events_out_of_order"]; got == 0 {
		t.Errorf("got %v, want events that were delivered out of order", h.errorCounters())
	}
}

func TestErrorCountersNameReasons(t *testing.T) {
	w := newWorld(t, 95, 3, func(c *Config) { c.MaxQueueDepth = 4 })
	w.joinAll()
	h := w.hosts[0]
	h.event("fine", "1")
	w.run(5 * time.Second)
	for _, h := range w.hosts {
		if got := h.errorCounters(); len(got) != 0 {
			t.Errorf("%s has error counters in a healthy cluster: %v", h.name, got)
		}
	}
	for i := range uint64(10) { // more than its queue can hold
		h.receive(w.hosts[1], gossiped(100+i, "many"))
	}
	h.receive(w.hosts[1], gossiped(math.MaxUint64, "far"))
	h.receive(w.hosts[1], gossiped(50_000, "jump"))
	h.receive(w.hosts[1], gossiped(7, "old"))
	h.receive(w.hosts[1], []byte{8, 255})
	want := map[string]uint64{"event_queue_dropped": 7, "lamport_times_refused": 1, "events_too_old": 1, "messages_unknown": 1}
	if got := h.errorCounters(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
