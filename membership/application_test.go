package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/membership/internal/roster"
	"serf/swim"
)

func TestSendReachesOneApplication(t *testing.T) {
	w := newWorld(t, 1, 3)
	w.joinAll()
	a, b, c := w.hosts[0], w.hosts[1], w.hosts[2]
	b.app = "b"
	a.do(func(c *Cluster, now time.Time) error { return c.Send(now, 7, b.name, []byte("hello")) })
	if d := a.wait(7); d.Err != nil {
		t.Error(d.Err)
	}
	if want := []string{"n0 says hello"}; !slices.Equal(b.received, want) {
		t.Errorf("got %q, want %q", b.received, want)
	}
	if len(c.received)+len(b.delivered) > 0 {
		t.Errorf("another member got %q, and subscribers %q", c.received, b.delivered)
	}
}

func TestSendFails(t *testing.T) {
	w := newWorld(t, 1, 4)
	w.joinAll()
	a, b, left := w.hosts[0], w.hosts[1], w.hosts[3]
	left.do(func(c *Cluster, now time.Time) error { return c.Leave(now, 1) })
	left.wait(1)
	left.crash()
	w.run(time.Second)
	for name, want := range map[string]error{"nobody": ErrUnknownMember, left.name: ErrUnknownMember} {
		if err := a.Send(w.now, 7, name, nil); !errors.Is(err, want) || !strings.Contains(err.Error(), name) {
			t.Errorf("to %q: got %v, want %v", name, err, want)
		}
	}
	if err := a.Send(w.now, 7, b.name, make([]byte, eventbus.MessageBytesMax+1)); !errors.Is(err, eventbus.ErrTooLarge) {
		t.Errorf("a large message: got %v, want %v", err, eventbus.ErrTooLarge)
	}
	send := func() Done {
		a.do(func(c *Cluster, now time.Time) error { return c.Send(now, 7, b.name, nil) })
		return a.wait(7)
	}
	if d := send(); !errors.Is(d.Err, swim.ErrRemote) || !strings.Contains(d.Err.Error(), "no application") {
		t.Errorf("without an application: got %v, want its reply", d.Err)
	}
	b.crash()
	if d := send(); !errors.Is(d.Err, errUnreachable) {
		t.Errorf("to a crashed member: got %v, want %v", d.Err, errUnreachable)
	}
}

func TestBroadcastReachesAllOtherApplicationsOnce(t *testing.T) {
	w := newWorld(t, 1, 8)
	w.joinAll()
	for i := range 20 {
		w.hosts[i%2].do(func(c *Cluster, now time.Time) error { return c.Broadcast(now, fmt.Append(nil, i)) })
	}
	w.run(5 * time.Second)
	for i, h := range w.hosts {
		want := 20
		if i < 2 {
			want = 10 // all except its own
		}
		slices.Sort(h.received)
		if n := len(slices.Compact(slices.Clone(h.received))); n != want || len(h.received) != want {
			t.Errorf("%s: %d messages, %d different ones, want %d", h.name, len(h.received), n, want)
		}
		if len(h.delivered) > 0 {
			t.Errorf("%s: subscribers got %q", h.name, h.delivered)
		}
	}
}

func TestBroadcastsAreBounded(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.joinAll()
	a := w.hosts[0]
	payload := make([]byte, eventbus.BroadcastBytesMax)
	if err := a.Broadcast(w.now, append(payload, 0)); !errors.Is(err, eventbus.ErrTooLarge) {
		t.Errorf("a large one: got %v, want %v", err, eventbus.ErrTooLarge)
	}
	accepted := 0
	for range 2 * broadcastsMax {
		if a.Broadcast(w.now, payload) == nil {
			accepted++
		}
	}
	if accepted != broadcastsMax {
		t.Errorf("%d accepted, want %d", accepted, broadcastsMax)
	}
	a.drain()
	w.run(time.Minute)
	if got := len(w.hosts[1].received); got != broadcastsMax {
		t.Errorf("%d of %d arrived", got, broadcastsMax)
	}
	if err := a.Broadcast(w.now, payload); err != nil {
		t.Errorf("after all were sent: %v", err)
	}
}

// Each member alone stays below its limit, but together they send more than gossip can spread.
func TestBroadcastsOfAllMembersAreBounded(t *testing.T) {
	w := newWorld(t, 1, 8)
	w.joinAll()
	rejected, longest := 0, 0
	for range 200 {
		for _, h := range w.hosts {
			switch err := h.Broadcast(w.now, make([]byte, eventbus.BroadcastBytesMax)); {
			case errors.Is(err, eventbus.ErrQueueFull):
				rejected++
			case err != nil:
				t.Fatal(err)
			}
			h.drain()
			longest = max(longest, h.Stats().QueryQueue)
		}
		w.run(10 * time.Millisecond)
	}
	// A full queue still receives messages of members whose queues are not full yet.
	if rejected == 0 || longest > 2*broadcastQueueMax {
		t.Errorf("%d rejected, and up to %d in a queue", rejected, longest)
	}
}

func TestStatesOfApplicationsAreExchanged(t *testing.T) {
	w := newWorld(t, 1, 3)
	a, b, without := w.hosts[0], w.hosts[1], w.hosts[2]
	a.app, b.app = "red", "blue"
	a.event("e", "") // it adds fields to the push/pull
	without.join(a)
	b.join(a)
	if !slices.Equal(b.received, []string{"n0 has red join=true"}) {
		t.Errorf("the new member got %q", b.received)
	}
	if !slices.Equal(a.received, []string{"n1 has blue join=true"}) {
		t.Errorf("the old member got %q", a.received)
	}
	a.received = nil
	w.run(2 * time.Minute)
	if !slices.Contains(a.received, "n1 has blue join=false") {
		t.Errorf("no periodic exchange, but %q", a.received)
	}
	w.waitForStatuses(time.Second, func(*host) string { return "alive" })
}

// A member that does not know the field decodes the rest.
func TestApplicationStateIsAnUnknownFieldForOthers(t *testing.T) {
	w := newWorld(t, 1, 1)
	state := &swim.State{User: w.hosts[0].encodeUserState(w.now)}
	with := (&ApplicationState{From: "n9", State: make([]byte, 100_000)}).AddTo(state, new([]byte))
	if StateRequest(state) != nil || StateRequest(with) == nil {
		t.Error("StateRequest is wrong for one of the two states")
	}
	old, err := roster.DecodePushPull(with.User, nil)
	if err != nil || len(old.StatusLTimes) != 1 {
		t.Errorf("with the field: %+v, %v", old, err)
	}
	application, rest := effect.CutApplicationState(with.User)
	if application == nil || application.From != "n9" || len(application.State) != 100_000 || string(rest) != string(state.User) {
		t.Errorf("cut: got %+v and %d bytes, want the former state", application, len(rest))
	}
	for n := range 200 { // truncated
		if application, rest := effect.CutApplicationState(with.User[:n]); application != nil || len(rest) != n {
			t.Errorf("%d bytes: got %+v", n, application)
		}
	}
}
