//go:build unix

package handler

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/transport/memnet"
)

// Each script takes a minute, and the first one has been running for a second.
func TestOnlyQueuedUserEventsAreAwaited(t *testing.T) {
	for name, tt := range map[string]struct {
		queue func(w *world)
		want  time.Duration
	}{
		"running script": {func(*world) {}, 0},
		"query":          {func(w *world) { w.sendQuery("q", "") }, 0},
		"member event":   {func(w *world) { w.Handle(eventbus.Event{Type: eventbus.MemberJoin, Members: []*eventbus.Member{self}}) }, 0},
		"signed run":     {func(w *world) { w.startDirect("a", "alice") }, 0},
		"user events":    {func(w *world) { w.sendUserEvents("a", "b") }, 3*time.Minute - time.Second},
		"too many":       {func(w *world) { w.sendUserEvents("a", "b", "c", "d", "e") }, 5 * time.Minute},
		"detached": {func(w *world) {
			w.sendUserEvents("a")
			time.AfterFunc(time.Second, w.Detach)
		}, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := start(t, Options{}, "all", "run:a=signed")
			w.simulate()
			w.sendUserEvents("first")
			time.Sleep(time.Second)
			tt.queue(w)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			began := time.Now()
			w.AwaitUserEvents(ctx)
			testutil.Want(t, name, time.Since(began), tt.want)
		})
	}
}

func TestEventsThatALeaveDeliversAreAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := startMember(t, memnet.New(memnet.Config{}), 1)
		defer func() { _ = a.Shutdown() }()
		w := start(t, Options{}, "user=script")
		started := w.simulate()
		w.subscribe(a)
		for _, name := range []string{"a", "b"} {
			testutil.Require(t, a.UserEvent(t.Context(), name, nil, true))
		}
		testutil.Require(t, a.Leave(t.Context()))
		w.AwaitUserEvents(t.Context())
		testutil.Want(t, "the scripts", started(), "script script")
	})
}

func TestCloseReportsEventsBehindAStuckScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "user=stuck")
		exit := make(chan struct{})
		defer close(exit)
		w.run = func(context.Context, runRequest) runResult {
			<-exit
			return runResult{}
		}
		w.sendUserEvents("running", "a", "b")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		w.Close(ended)
		w.wantLog("Script 'stuck' was not run for 2 more events: the agent is shutting down")
		w.wantStats(map[string]uint64{"handler_events_dropped": 2})
	})
}

// Docker may kill the agent before a script that ignores SIGTERM has ended.
func TestCloseLogsDroppedEventsBeforeAScriptEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "user=stubborn")
		w.run = func(context.Context, runRequest) runResult {
			time.Sleep(3 * time.Second)
			return runResult{}
		}
		w.sendUserEvents("a", "b", "c")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		go w.Close(ended)
		synctest.Wait()
		if log := w.logText(); !strings.Contains(log, "was not run for 2 more events") {
			t.Errorf("got the log %q", log)
		}
		time.Sleep(time.Minute)
	})
}
