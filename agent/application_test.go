package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
)

// mailbox receives messages.
type mailbox struct {
	mu  sync.Mutex
	got map[string]int // by sender and text
}

func (m *mailbox) receive(c *Config) {
	c.OnMessage = func(x Message) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.got == nil {
			m.got = make(map[string]int)
		}
		m.got[fmt.Sprintf("%s %.10s %d %v", x.From, x.Payload, len(x.Payload), x.Broadcast)]++
	}
}

func (m *mailbox) want(t *testing.T, want ...string) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	once := make(map[string]int)
	for _, text := range want {
		once[text] = 1
	}
	if !maps.Equal(m.got, once) {
		t.Errorf("got %v, want %q once each", m.got, want)
	}
}

func TestMessagesReachApplications(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var b, c mailbox
		sender, receiver := w.start(1), w.start(2, b.receive)
		w.join(receiver, addr(1).String())
		w.join(w.start(3, c.receive), addr(1).String())
		w.pass(time.Second)
		for _, n := range []int{1, MessageBytesMax} {
			if err := sender.Send(t.Context(), "n2", make([]byte, n)); err != nil {
				t.Errorf("%d bytes: %v", n, err)
			}
		}
		if err := sender.Broadcast(t.Context(), []byte("all")); err != nil {
			t.Error(err)
		}
		if err := receiver.Send(t.Context(), "n2", []byte("self")); err != nil {
			t.Errorf("to itself: %v", err)
		}
		w.pass(20 * time.Second)
		b.want(t, "n1 \x00 1 false", "n1 "+strings.Repeat("\x00", 10)+" 1048576 false", "n1 all 3 true", "n2 self 4 false")
		c.want(t, "n1 all 3 true")
		for _, a := range []*Agent{sender, receiver} {
			if got := a.Stats()["trouble"]; got != nil {
				t.Errorf("%s: trouble = %v", a.Name(), got)
			}
		}
	})
}

func TestSendReportsWhyItFailed(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		end := make(chan struct{})
		a := w.start(1)
		w.join(w.start(2), addr(1).String())
		w.join(w.start(3, func(c *Config) { c.OnMessage = func(Message) { panic("oops") } }), addr(1).String())
		w.join(w.start(4, func(c *Config) { c.OnMessage = func(Message) { <-end } }), addr(1).String())
		w.pass(time.Second)
		send := func(to string, n int) error { return a.Send(t.Context(), to, make([]byte, n)) }
		for _, tt := range []struct {
			to   string
			n    int
			want error
		}{
			{"n2", 1, ErrNoReceiver},
			{"n9", 1, membership.ErrUnknownMember},
			{"n2", MessageBytesMax + 1, eventbus.ErrTooLarge},
		} {
			if err := send(tt.to, tt.n); !errors.Is(err, tt.want) || !errors.Is(err, ErrNotDelivered) || !strings.Contains(err.Error(), tt.to) {
				t.Errorf("%d bytes to %s: %v, want %v", tt.n, tt.to, err, tt.want)
			}
		}
		if err := send("n3", 1); err == nil || errors.Is(err, ErrNotDelivered) || !strings.Contains(err.Error(), "application failed to process") {
			t.Errorf("after a panic: %v", err)
		}

		const directMax = 32 // see Agent.Send
		results := make(chan error, directMax)
		for range directMax {
			go func() { results <- send("n4", 1) }()
		}
		w.pass(time.Second)
		if err := send("n4", 1); !errors.Is(err, ErrBusy) || !errors.Is(err, ErrNotDelivered) {
			t.Errorf("with %d messages waiting: %v, want %v", directMax, err, ErrBusy)
		}
		close(end)
		for range directMax {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := a.Send(ctx, "n4", nil); !errors.Is(err, context.Canceled) || !errors.Is(err, ErrNotDelivered) {
			t.Errorf("without a context: %v", err)
		}
	})
}

func TestOnlyAMemberWithoutDigestsIgnoresMessages(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, plain := w.start(1), w.start(3, func(c *Config) { c.Cluster.Swim.Variant.PushPullsOnTime = true })
		w.join(w.start(2), addr(1).String())
		w.join(plain, addr(1).String())
		if a.ignoresMessages(t.Context(), "n2") || !a.ignoresMessages(t.Context(), "n3") {
			t.Error("the members are not told apart")
		}
		_ = plain.Shutdown()
		if a.ignoresMessages(t.Context(), "n3") {
			t.Error("a member that has crashed may have processed the message")
		}
	})
}
