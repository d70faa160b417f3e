package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/membership"
)

// sharedMap is the State of an application: a map that all members share. Entries are never
// removed.
type sharedMap struct {
	mu      sync.Mutex
	entries map[string]string
	merging func() // runs in Merge
}

func newSharedMap(prefix string, n int) *sharedMap {
	s := &sharedMap{entries: make(map[string]string)}
	for i := range n {
		s.entries[fmt.Sprintf("%s%06d", prefix, i)] = "the value of this entry"
	}
	return s
}

func (s *sharedMap) Local(bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, _ := json.Marshal(s.entries)
	return b
}

func (s *sharedMap) Merge(_ string, state []byte, _ bool) {
	if s.merging != nil {
		s.merging()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = json.Unmarshal(state, &s.entries)
}

func (s *sharedMap) len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.entries)
}

func withState(s State) func(*Config) { return func(c *Config) { c.State = s } }

func TestJoinTransfersApplicationState(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		all, fresh := newSharedMap("a", 20_000), newSharedMap("b", 1)
		a := w.start(1, withState(all), func(c *Config) { c.Keyring = testKeyring(t, 'k') })
		b := w.start(2, withState(fresh), func(c *Config) { c.Keyring = testKeyring(t, 'k') })
		start := time.Now()
		w.join(b, addr(1).String())
		if got := fresh.len(); got != 20_001 {
			t.Errorf("%d entries when Join returns, want 20001", got)
		}
		t.Logf("the join took %v", time.Since(start))
		w.pass(time.Second)
		if got := all.len(); got != 20_001 {
			t.Errorf("the old member has %d entries, want that of the new member, too", got)
		}
		for _, a := range []*Agent{a, b} {
			if got := a.Stats()["trouble"]; got != nil {
				t.Errorf("%s: trouble = %v", a.Name(), got)
			}
		}
	})
}

// Most members have no state, including the one that the others join.
func TestStateIsExchangedAmongMembersWithoutState(t *testing.T) {
	for _, plain := range []int{1, 8, 40} {
		withWorld(t, func(t *testing.T, w *world) {
			w.cluster(plain)
			old, fresh := newSharedMap("a", 1000), newSharedMap("b", 1)
			w.join(w.start(plain+1, withState(old)), addr(1).String())
			w.pass(10 * time.Minute)
			w.join(w.start(plain+2, withState(fresh)), addr(1).String())
			// In the worst case, the last member that is asked has the state.
			found := w.until("the state is found", 15*time.Second, func() bool { return fresh.len() == 1001 })
			old.mu.Lock()
			old.entries["new"] = "x"
			old.mu.Unlock()
			changed := w.until("a change arrives", 2*time.Minute, func() bool { return fresh.len() == 1002 })
			t.Logf("%d members without state: found after %v, changed after %v", plain, found, changed)
		})
	}
}

func TestSharedStateNeedsFewAdditionalPushPulls(t *testing.T) {
	pushPulls := func(change ...func(*Config)) (n uint64) {
		withWorld(t, func(t *testing.T, w *world) {
			agents := w.cluster(6, change...)
			w.pass(time.Hour)
			for _, a := range agents {
				m, err := a.Metrics(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				n += m.Cluster.Swim.PushPulls + m.Cluster.Swim.PushPullsSkipped
			}
		})
		return n
	}
	without := pushPulls()
	for name, change := range map[string]func(*Config){
		"all members have state": func(c *Config) { c.State = newSharedMap(c.Cluster.Swim.Name, 1) },
		"the state is empty":     func(c *Config) { c.State = noState{} },
		"one member has state": func(c *Config) {
			if c.Cluster.Swim.Name == "n3" {
				c.State = newSharedMap("a", 1)
			}
		},
	} {
		got := pushPulls(change)
		t.Logf("%s: %d push/pulls, %d without", name, got, without)
		if got > without+without/20 {
			t.Errorf("%s: %d push/pulls, want at most 5 %% more than %d", name, got, without)
		}
	}
}

// noState is the state of an application that has none yet.
type noState struct{}

func (noState) Local(bool) []byte          { return nil }
func (noState) Merge(string, []byte, bool) {}

func TestStatesAreMergedAfterPartition(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var states []*sharedMap
		w.cluster(4, func(c *Config) {
			states = append(states, newSharedMap(c.Cluster.Swim.Name, 1))
			c.State = states[len(states)-1]
		})
		w.until("all have all entries", 5*time.Minute, func() bool { return allHave(states, 4) })
		w.partition(func(i int) bool { return i <= 2 })
		w.pass(time.Hour)
		for i, s := range states {
			s.mu.Lock()
			s.entries[fmt.Sprint("during the split ", i)] = "x"
			s.mu.Unlock()
		}
		w.pass(10 * time.Minute)
		if got := states[0].len(); got != 6 {
			t.Errorf("%d entries during the split, want 4 and 2 of this half", got)
		}
		w.partition(nil)
		took := w.until("all have all entries again", 10*time.Minute, func() bool { return allHave(states, 8) })
		t.Logf("merged after %v", took)
	})
}

func allHave(states []*sharedMap, n int) bool {
	for _, s := range states {
		if s.len() != n {
			return false
		}
	}
	return true
}

func TestBlockedMergeDoesNotDelayGossip(t *testing.T) {
	for name, merging := range map[string]func(end <-chan struct{}){
		"blocks": func(end <-chan struct{}) { <-end },
		"panics": func(<-chan struct{}) { panic("no such entry") },
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(t *testing.T, w *world) {
				end := make(chan struct{})
				defer close(end)
				bad, reported := newSharedMap("a", 1), make(chan error, 100)
				bad.merging = func() { merging(end) }
				a := w.start(1, withState(bad), func(c *Config) { c.OnStateError = func(err error) { reported <- err } })
				b := w.start(2, withState(newSharedMap("b", 1)))
				w.join(b, addr(1).String())
				w.pass(time.Minute)

				c := w.start(3, withState(newSharedMap("c", 1)))
				start := time.Now()
				w.join(c, addr(1).String())
				if took := time.Since(start); took > 2*localTimeout {
					t.Errorf("a join takes %v", took)
				}
				w.pass(time.Second)
				for _, x := range []*Agent{a, b, c} {
					if got := len(x.Members()); got != 3 {
						t.Errorf("%s knows %d members, want 3", x.Name(), got)
					}
				}
				w.isolate(3, true)
				w.until("the crash is seen", 10*time.Second, func() bool { return status(a, "n3") == eventbus.StatusFailed })
				if name == "panics" {
					if err := <-reported; !strings.Contains(err.Error(), "State.Merge: no such entry") {
						t.Errorf("reported: %v", err)
					}
				}
			})
		})
	}
}

func TestShutdownDoesNotWaitForAHungApplication(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		end := make(chan struct{})
		defer close(end)
		bad := newSharedMap("a", 1)
		bad.merging = func() { <-end }
		a, b := w.start(1, withState(bad)), w.start(2, withState(newSharedMap("b", 1)))
		w.join(b, addr(1).String())
		w.pass(time.Second)
		start := time.Now()
		_ = a.Shutdown()
		if took := time.Since(start); took > closeTimeout+time.Second {
			t.Errorf("took %v, want about %v", took, closeTimeout)
		}
	})
}

func TestStateAboveTheLimitIsReported(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		reported := make(chan error, 100)
		large := newSharedMap("a", 0)
		large.entries["large"] = strings.Repeat("x", StateBytesMax)
		a := w.start(1, withState(large), func(c *Config) { c.OnStateError = func(err error) { reported <- err } })
		other := newSharedMap("b", 1)
		w.join(a, w.start(2, withState(other)).LocalAddr().String())
		if err := <-reported; !errors.Is(err, ErrStateTooLarge) || !strings.Contains(err.Error(), fmt.Sprint(StateBytesMax)) {
			t.Errorf("got %v, want %v with the limit", err, ErrStateTooLarge)
		}
		if large.len() != 2 || other.len() != 1 {
			t.Errorf("%d and %d entries, want the other member's state to arrive still", large.len(), other.len())
		}
	})
}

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
			if err := send(tt.to, tt.n); !errors.Is(err, tt.want) || !strings.Contains(err.Error(), tt.to) {
				t.Errorf("%d bytes to %s: %v, want %v", tt.n, tt.to, err, tt.want)
			}
		}
		if err := send("n3", 1); err == nil || !strings.Contains(err.Error(), failedText) {
			t.Errorf("after a panic: %v", err)
		}

		results := make(chan error, directMax)
		for range directMax {
			go func() { results <- send("n4", 1) }()
		}
		w.pass(time.Second)
		if err := send("n4", 1); !errors.Is(err, ErrBusy) {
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
		if err := a.Send(ctx, "n4", nil); !errors.Is(err, context.Canceled) {
			t.Errorf("without a context: %v", err)
		}
	})
}

// countedState counts the calls of Local.
type countedState struct {
	*sharedMap
	calls int
}

func (s *countedState) Local(join bool) []byte {
	s.calls++
	return s.sharedMap.Local(join)
}

// While the application is hung, push/pulls and senders time out. Their calls must not run later.
func TestHungApplicationSkipsAbandonedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, messages := make(chan struct{}), 0
		s := &countedState{sharedMap: newSharedMap("a", 1)}
		p := newApplication(&Config{State: s, OnMessage: func(Message) { messages++ }})
		defer p.close()
		p.add(t.Context(), "", 0, func() { <-release })
		if got := p.local(false); got != nil {
			t.Errorf("got the state %s, want none", got)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := string(p.reply(ctx, new(membership.ApplicationMessage))); !strings.Contains(got, busyText) {
			t.Errorf("got the reply %q, want %q", got, busyText)
		}
		p.receive(t.Context(), new(membership.ApplicationMessage))
		close(release)
		p.flush(t.Context())
		if s.calls != 0 || messages != 1 {
			t.Errorf("got %d calls of Local and %d messages, want 0 and 1", s.calls, messages)
		}
	})
}
