package membership

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/swim"
)

// gossiped returns the message of a user event as it is gossiped.
func gossiped(ltime uint64, name string) []byte {
	m := eventbus.UserMessage{LTime: ltime, Name: []byte(name)}
	return eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &m)
}

// receive passes a packet of another host to h.
func (h *host) receive(from *host, message []byte) {
	h.w.t.Helper()
	h.do(func(c *Cluster, now time.Time) error { return c.HandlePacket(now, from.addr, message) })
}

// A restarted member receives gossip before it has joined. HashiCorp Serf then delivers old events
// again, including recorded packets that are replayed.
func TestEventsWaitForFirstPushPull(t *testing.T) {
	w := newWorld(t, 81, 3)
	w.joinAll()
	w.hosts[0].receive(w.hosts[1], gossiped(5000, "recent"))
	w.run(5 * time.Second)
	h := w.hosts[2]
	h.crash()
	h.delivered = nil
	h.start()
	h.receive(w.hosts[0], gossiped(7, "recorded"))
	h.receive(w.hosts[0], gossiped(4999, "news"))
	if len(h.delivered) != 0 {
		t.Errorf("received %v before the first push/pull", h.delivered)
	}
	h.join(w.hosts[0])
	w.run(time.Second)
	slices.Sort(h.delivered)
	if want := []string{"news=", "recent="}; !slices.Equal(h.delivered, want) {
		t.Errorf("received %v, want %v", h.delivered, want)
	}
	if s := h.Stats(); s.Held != 2 || s.Events.BelowMin != 1 {
		t.Errorf("buffered %d, ignored %d, want 2 and 1", s.Held, s.Events.BelowMin)
	}
	h.receive(w.hosts[0], gossiped(5001, "later"))
	if !slices.Contains(h.delivered, "later=") {
		t.Errorf("received %v, want the later event immediately", h.delivered)
	}
}

func TestStartupBufferIsBounded(t *testing.T) {
	w := newWorld(t, 82, 2)
	h := w.hosts[0]
	for i := range bufferedMax + 3 {
		h.receive(w.hosts[1], gossiped(uint64(i+1), fmt.Sprint("e", i)))
	}
	w.run(h.cfg.EventHold - time.Millisecond)
	if len(h.delivered) != 0 {
		t.Fatalf("received %d events although nothing is known of the cluster yet", len(h.delivered))
	}
	w.run(time.Millisecond)
	if len(h.delivered) != bufferedMax || h.delivered[0] != "e0=" {
		t.Errorf("received %d events, want %d", len(h.delivered), bufferedMax)
	}
	if s := h.Stats(); s.Held != bufferedMax || s.HeldDropped != 3 {
		t.Errorf("buffered %d, dropped %d, want %d and 3", s.Held, s.HeldDropped, bufferedMax)
	}
	if h.Cluster.events.StartupDeadline() != env.Never {
		t.Error("a timer runs for nothing")
	}
}

func TestLocalEventsAreNotBufferedAtStartup(t *testing.T) {
	w := newWorld(t, 83, 1)
	w.hosts[0].event("own", "1")
	if want := []string{"own=1"}; !slices.Equal(w.hosts[0].delivered, want) {
		t.Errorf("received %v, want %v", w.hosts[0].delivered, want)
	}
}
