//go:build unix

package handler

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/eventbus"
)

// doubtWorld has one handler for all events. Its script behaves as each test tells it to.
type doubtWorld struct {
	*world
	mu             sync.Mutex
	rated          agent.RatedView
	refused, fails bool
	ran            []string
}

func withDoubt(t *testing.T, test func(w *doubtWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &doubtWorld{world: start(t, Options{}, "script")}
		w.rated.Quality = agent.ViewIsolated
		w.view = func() agent.RatedView {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.rated
		}
		w.run = w.script
		test(w)
	})
}

func (w *doubtWorld) script(_ context.Context, r runRequest) (result runResult) {
	run := strings.TrimPrefix(r.env[0], "SERF_EVENT=")
	for line := range strings.Lines(string(r.stdin)) {
		run += " " + strings.Fields(line)[0]
	}
	w.mu.Lock()
	w.ran = append(w.ran, run)
	refused, fails := w.refused, w.fails
	w.mu.Unlock()
	if refused {
		w.NoteRefusal()
	}
	if fails {
		result.err = errors.New("exit status 1")
	}
	return result
}

func (w *doubtWorld) behave(refused, fails bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused, w.fails = refused, fails
}

// deliver runs the script for an event.
func (w *doubtWorld) deliver(kind eventbus.EventType, names ...string) {
	e := eventbus.Event{Type: kind}
	for _, name := range names {
		e.Members = append(e.Members, &eventbus.Member{Name: name})
	}
	w.Handle(e)
	synctest.Wait()
}

// wantRepeats ends the doubt after a minute, and checks the runs of the next hour. The members a
// and b are then alive, and x and y have failed.
func (w *doubtWorld) wantRepeats(want ...string) {
	w.t.Helper()
	w.mu.Lock()
	w.ran = nil
	w.mu.Unlock()
	time.Sleep(time.Minute)
	w.mu.Lock()
	early := w.ran
	w.refused = false
	w.rated = agent.RatedView{Quality: agent.ViewJoined, View: &agent.View{Members: []*eventbus.Member{
		{Name: "a", Status: eventbus.StatusAlive}, {Name: "b", Status: eventbus.StatusAlive},
		{Name: "x", Status: eventbus.StatusFailed}, {Name: "y", Status: eventbus.StatusFailed},
	}}}
	w.mu.Unlock()
	time.Sleep(time.Hour)
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(early) > 0 || !slices.Equal(w.ran, want) {
		w.t.Errorf("got %q during the doubt and %q after it, want %q after it", early, w.ran, want)
	}
}

func TestOnlyRefusedAndFailedRunsAreRepeated(t *testing.T) {
	for _, tt := range []struct {
		kind           eventbus.EventType
		refused, fails bool
		want           []string
	}{
		{eventbus.MemberJoin, true, true, []string{"member-join a"}}, // although it fails again
		{eventbus.MemberJoin, true, false, nil},
		{eventbus.MemberJoin, false, true, nil},
		{eventbus.User, true, true, nil},
		{eventbus.Query, true, true, nil},
	} {
		withDoubt(t, func(w *doubtWorld) {
			w.NoteRefusal() // no script is running
			w.behave(tt.refused, tt.fails)
			w.deliver(tt.kind, "a")
			w.wantRepeats(tt.want...)
		})
	}
}

func TestRepeatedEventsAreStillTrueAndInOrder(t *testing.T) {
	withDoubt(t, func(w *doubtWorld) {
		w.behave(true, true)
		w.deliver(eventbus.MemberFailed, "a", "x", "reaped")
		w.deliver(eventbus.MemberLeave, "b")
		w.deliver(eventbus.MemberJoin, "a", "y", "reaped")
		w.deliver(eventbus.MemberUpdate, "b", "y")
		w.wantRepeats("member-failed x reaped", "member-join a", "member-update b")
	})
}

func TestLaterRunReplacesPostponedOne(t *testing.T) {
	withDoubt(t, func(w *doubtWorld) {
		w.behave(true, true)
		for range 100 {
			w.deliver(eventbus.MemberFailed, "x", "y")
			w.deliver(eventbus.MemberJoin, "a", "b")
		}
		w.behave(false, false)
		w.deliver(eventbus.MemberFailed, "x")
		w.behave(false, true)
		w.deliver(eventbus.MemberJoin, "a")
		w.wantRepeats("member-failed y", "member-join a b")
	})
}

func TestPostponedRunEndsWithItsHandler(t *testing.T) {
	for _, tt := range []struct {
		change func(w *doubtWorld)
		want   []string
	}{
		{func(w *doubtWorld) { w.set(Options{}, "other", "script") }, []string{"member-join a"}},
		{func(w *doubtWorld) { w.set(Options{}, "other") }, nil},
		{func(w *doubtWorld) { w.set(Options{}, "timeout 60 script") }, nil},
		{func(w *doubtWorld) { w.set(Options{}, "user=script") }, nil},
		{func(w *doubtWorld) { w.Detach() }, nil},
	} {
		withDoubt(t, func(w *doubtWorld) {
			w.behave(true, true)
			w.deliver(eventbus.MemberJoin, "a")
			tt.change(w)
			w.wantRepeats(tt.want...)
		})
	}
}
