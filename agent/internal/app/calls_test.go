package app

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
)

// countedState counts the calls of Local.
type countedState struct {
	state []byte
	calls int
}

func (s *countedState) Local(bool) []byte          { s.calls++; return s.state }
func (s *countedState) Merge(string, []byte, bool) {}

func newCalls(on Callbacks) *Calls { return NewCalls(on, journal.New(journal.Options{})) }

func newState(s State, p *Calls, admits bool) *SharedState {
	return NewSharedState(s, p, &swim.Config{Name: "n1", StreamTimeout: 10 * time.Second}, admits)
}

// While the application is hung, push/pulls and senders time out. Their calls must not run later.
func TestHungApplicationSkipsAbandonedCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, messages, s := make(chan struct{}), 0, &countedState{state: []byte("a")}
		p := newCalls(Callbacks{Message: func(string, []byte, bool) { messages++ }})
		defer p.Close()
		p.add(t.Context(), "", 0, func() { <-release })
		if got := newState(s, p, false).local(t.Context(), false).State; got != nil {
			t.Errorf("got the state %s, want none", got)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if got := string(p.Reply(ctx, new(membership.ApplicationMessage))); !strings.Contains(got, unfinishedText) {
			t.Errorf("got the reply %q, want %q", got, unfinishedText)
		}
		p.Receive(t.Context(), new(membership.ApplicationMessage))
		close(release)
		synctest.Wait()
		if s.calls != 0 || messages != 1 {
			t.Errorf("got %d calls of Local and %d messages, want 0 and 1", s.calls, messages)
		}
	})
}

func TestCallsBeyondTheLimitAreDroppedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, got := make(chan struct{}), 0
		p := newCalls(Callbacks{Message: func(string, []byte, bool) { <-release; got++ }})
		for range 1 + callsMax + 5 { // the first one runs
			p.Receive(t.Context(), new(membership.ApplicationMessage))
			synctest.Wait()
		}
		s := newState(new(countedState), p, false)
		err := s.Await(t.Context(), s.Merge(new(membership.ApplicationState), true))
		close(release)
		synctest.Wait()
		if messages, states := p.Dropped(); got != 1+callsMax || messages != 5 || states != 1 || err == nil {
			t.Errorf("%d messages arrived; %d messages and %d states were dropped; the merge returned %v", got, messages, states, err)
		}
	})
}

func TestStateOfARejectedMemberIsNotMerged(t *testing.T) {
	s := newState(new(countedState), newCalls(Callbacks{}), true)
	if call := s.Merge(new(membership.ApplicationState), false); call != nil {
		t.Error("the state is merged")
	}
	joined := &membership.ApplicationState{Target: membership.JoinTarget{Addr: netip.MustParseAddrPort("127.0.0.2:1")}}
	if err := s.Await(t.Context(), s.Merge(joined, false)); err != errRejected {
		t.Errorf("a join got %v, want %v", err, errRejected)
	}
}

func TestRepairsAreSpacedAndRepeatedOncePerInterval(t *testing.T) {
	var r Repairs
	start := time.Unix(1, 0)
	r.Add(start, "a")
	r.Add(start.Add(1), "b")
	var got []string
	for now := start; len(got) < 3; {
		now = r.Deadline(time.Time{})
		if now.IsZero() {
			break
		}
		if member, ok := r.Next(now); ok {
			got = append(got, fmt.Sprint(member, " ", now.Sub(start)))
			r.Add(now, "a")
		}
	}
	if want := []string{"a 0s", "b 100ms", "a 10s"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
