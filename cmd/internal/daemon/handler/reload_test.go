//go:build unix

package handler

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/run/runhost"
	"serf/eventbus"
	"serf/sim/testutil"
)

// stage replaces the execution of scripts. A script takes a second, but hangs for an event whose
// name is a word of the script, until kill is called.
type stage struct {
	*world
	mu     sync.Mutex
	starts []string // as "SCRIPT EVENT"
	killed chan struct{}
}

func newStage(t *testing.T, o Options, specs ...string) *stage {
	s := &stage{world: start(t, o, specs...), killed: make(chan struct{})}
	s.run = s.runFake
	return s
}

// eventName returns the name of the user event or query of r.
func eventName(r runRequest) string {
	for _, v := range r.env {
		if key, name, _ := strings.Cut(v, "="); key == "SERF_USER_EVENT" || key == "SERF_QUERY_NAME" {
			return name
		}
	}
	return ""
}

func (s *stage) runFake(ctx context.Context, r runRequest) runResult {
	s.mu.Lock()
	s.starts = append(s.starts, r.script+" "+eventName(r))
	s.mu.Unlock()
	var end <-chan time.Time
	killed := s.killed
	if !slices.Contains(strings.Fields(r.script), eventName(r)) {
		end, killed = time.After(time.Second), nil
	}
	select {
	case <-end:
		return runResult{}
	case <-killed:
		return runResult{err: errors.New("signal: killed")}
	case <-ctx.Done():
		return runResult{err: ctx.Err()}
	}
}

func (s *stage) kill() { close(s.killed) }

// wantStarts lets d pass, and checks the starts since its last call.
func (s *stage) wantStarts(d time.Duration, want ...string) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	testutil.WantList(s.t, "starts", s.starts, want...)
	s.starts = nil
}

// split returns the parts of a list that is separated by "|".
func split(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == '|' })
}

// The script "x 1" hangs for the first of the events 1, 2 and 3.
func TestWaitingEventsRunTheNewHandlers(t *testing.T) {
	const minute = time.Minute
	for name, c := range map[string]struct {
		before  string        // handlers, separated by "|"
		pause   time.Duration // before the reloads; the other handlers wait for 5 minutes
		reloads []string
		want    []string // starts after the kill
		dropped uint64
	}{
		"a time limit":              {"user=x 1", minute, []string{"user=timeout x 1"}, []string{"timeout x 1 2", "timeout x 1 3"}, 0},
		"after handler_wait":        {"user=x 1", time.Hour, []string{"user=y"}, []string{"y 2", "y 3"}, 0},
		"a wider filter":            {"user=x 1", minute, []string{"*=y"}, []string{"y 2", "y 3"}, 0},
		"a narrower filter":         {"user=x 1", minute, []string{"user:3=x 1"}, []string{"x 1 3"}, 1},
		"two reloads":               {"user=x 1", time.Hour, []string{"user=y", "user=z"}, []string{"z 2", "z 3"}, 0},
		"a corrected filter":        {"user=x 1", minute, []string{"user:typo=y", "user=y"}, []string{"y 2", "y 3"}, 0},
		"removed and added":         {"user=x 1", minute, []string{"", "user=y"}, []string{"y 2", "y 3"}, 0},
		"removed":                   {"user=x 1", minute, []string{""}, nil, 2},
		"one becomes two":           {"user=x 1", time.Hour, []string{"user=y|user=z"}, []string{"y 2", "z 2", "y 3", "z 3"}, 0},
		"two become one":            {"user:2=a|user:1,user:3=x 1", minute, []string{"user=y"}, []string{"y 2", "y 3"}, 0},
		"only added":                {"user=x 1", minute, []string{"user=x 1|user=y"}, []string{"x 1 2", "x 1 3"}, 0},
		"added, then removed":       {"user=x 1", minute, []string{"user=x 1|user=y", "user=y"}, []string{"y 2", "y 3"}, 0},
		"an unchanged one is ahead": {"user=a|user=x 1", time.Hour, []string{"user=a|user=y"}, []string{"y 2", "y 3"}, 0},
		"added, then both changed":  {"user=x 1", minute, []string{"user=x 1|user=a", "user=y|user=b"}, []string{"y 2", "b 2", "y 3", "b 3"}, 0},
		// An event that a removed handler has begun keeps its handlers.
		"begun, and merged":       {"user=x 1|user=a", minute, []string{"user=y"}, []string{"a 1", "y 2", "y 3"}, 0},
		"begun, and removed":      {"user=x 1|user=a", minute, []string{""}, []string{"a 1"}, 4},
		"ahead, and merged":       {"user=a|user=x 1", time.Hour, []string{"user=y"}, []string{"x 1 2", "x 1 3"}, 0},
		"ahead, and re-added":     {"user=a|user=x 1", time.Hour, []string{"user=x 1", "user=y|user=a"}, []string{"x 1 2", "x 1 3"}, 0},
		"a later event has begun": {"user:3=a|user=x 1", time.Hour, []string{"user:3=b|user=y"}, []string{"x 1 2", "x 1 3"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, Options{}, split(c.before)...)
				s.sendUserEvents("1", "2", "3")
				time.Sleep(c.pause)
				s.mu.Lock()
				s.starts = nil
				s.mu.Unlock()
				for _, specs := range c.reloads {
					s.set(Options{}, split(specs)...)
				}
				s.wantStarts(minute)
				s.kill()
				s.wantStarts(minute, c.want...)
				testutil.Want(t, "dropped events", s.Stats()["handler_events_dropped"], c.dropped)
				testutil.Want(t, "warning", strings.Contains(s.logText(), "more events: the handlers have changed"), c.dropped > 0)
				testutil.Want(t, "waiting events", s.Queued(), 0)
			})
		})
	}
}

// The reloads happen while the first script runs for the event a, and the event b waits.
func TestReloadDuringADeploySkipsAndRepeatsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		before  string
		reloads []string
		want    string
	}{
		"the first gets the time limit of the second": {
			"install-1.0|timeout 600 restart-1.0", []string{"timeout 600 install-1.1|timeout 600 restart-1.1"},
			"install-1.0 a|timeout 600 restart-1.0 a|timeout 600 install-1.1 b|timeout 600 restart-1.1 b"},
		"both move, and the second gets the time limit": {
			"timeout 600 v1/install|v1/restart", []string{"timeout 600 v2/install|timeout 600 v2/restart"},
			"timeout 600 v1/install a|v1/restart a|timeout 600 v2/install b|timeout 600 v2/restart b"},
		"new names, and a third": {
			"install|restart", []string{"install-2|restart-2|notify"}, "install a|restart a|install-2 b|restart-2 b|notify b"},
		"new names, and another filter": {
			"user=install|user=restart", []string{"user,query=install-2|user=restart-2"}, "install a|restart a|install-2 b|restart-2 b"},
		"merged": {
			"install|restart", []string{"deploy"}, "install a|restart a|deploy b"},
		"removed, renamed and added": {
			"install|restart", []string{"restart-2|notify"}, "install a|restart a|restart-2 b|notify b"},
		"added, and then the old one removed": {
			"install", []string{"install|install-2", "install-2"}, "install a|install-2 b"},
		"an unchanged one in between": {
			"install|migrate|restart", []string{"install-2|migrate|restart-2"},
			"install a|migrate a|restart a|install-2 b|migrate b|restart-2 b"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStage(t, Options{}, split(c.before)...)
				s.sendUserEvents("a", "b")
				for _, specs := range c.reloads {
					s.set(Options{}, split(specs)...)
				}
				s.wantStarts(time.Minute, split(c.want)...)
				s.wantStats(nil)
			})
		})
	}
}

// After Options.Wait, the second handler is ahead. No event is dropped, but a new event overtakes
// those that the old command finishes.
func TestOldCommandFinishesTheEventsOfAHandlerThatIsAhead(t *testing.T) {
	for name, c := range map[string]struct{ reload, want string }{
		"merged":                     {"deploy", "deploy 4"},
		"new names, and a third":     {"install-2|restart-2|notify", "install-2 4|restart-2 4|notify 4"},
		"moved, with the time limit": {"timeout 600 v2/install|timeout 600 v2/restart", "timeout 600 v2/install 4|timeout 600 v2/restart 4"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const slow, ahead = "v1/install 1", "timeout 600 v1/restart"
				s := newStage(t, Options{}, slow, ahead)
				s.sendUserEvents("1", "2", "3")
				s.wantStarts(time.Hour, slow+" 1", ahead+" 1", ahead+" 2", ahead+" 3")
				s.set(Options{}, split(c.reload)...)
				s.sendUserEvents("4")
				s.wantStarts(time.Minute, split(c.want)...)
				s.kill()
				s.wantStarts(time.Minute, slow+" 2", slow+" 3")
				s.wantStats(map[string]uint64{"handler_runs_failed": 1})
			})
		})
	}
}

func TestBegunEventFailsIfItsOldScriptIsDeleted(t *testing.T) {
	t.Chdir(t.TempDir())
	testutil.Require(t, os.WriteFile("restart-1", []byte("#!/bin/sh\necho restart $SERF_USER_EVENT\n"), 0o700))
	wait, open := newGate(t)
	w := start(t, Options{}, wait, "./restart-1")
	w.sendUserEvents("a", "b")
	testutil.Require(t, os.Rename("restart-1", "restart-2"))
	w.set(Options{}, "./restart-2")
	open()
	w.closeAndWait()
	w.wantLog("[ERR] agent: Error invoking script './restart-1': exit status 127", "[DEBUG] agent: Event 'user' script output: restart b")
	w.wantStats(map[string]uint64{"handler_runs_failed": 1})
}

func TestOldCommandWaitsForAnExclusiveRunOfTheNewOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "query=audit", "query:deploy=old")
		s.sendQuery("deploy", "")
		s.set(Options{}, "query:deploy=new")
		slot := s.ForRuns().Reserve(runhost.Script{Name: "deploy", Exclusive: true})
		s.wantStarts(time.Hour, "audit deploy")
		slot.Release()
		s.wantStarts(time.Minute, "old deploy")
	})
}

func TestNewEventsWaitBehindTheHungOldScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "user=x 1", "user=a")
		began := time.Now()
		s.sendUserEvents("1", "2")
		s.wantStarts(time.Second, "x 1 1")
		s.set(Options{}, "user=y", "user=a")
		s.sendUserEvents("3")
		s.wantStarts(time.Hour, "a 1", "a 2", "a 3") // after Options.Wait

		// Doctor finds the script in this status.
		status := s.Status()[0]
		testutil.Want(t, "waiting events", status.Queued, 2)
		testutil.Want(t, "running since", status.RunningSince, began)
		s.kill()
		s.wantStarts(time.Minute, "y 2", "y 3")
	})
}

func TestStatusHasARemovedHandlerWhileEventsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "user=x 1")
		began := time.Now()
		s.sendUserEvents("1", "2")
		s.wantStarts(time.Minute, "x 1 1")
		s.set(Options{}, "user:typo=y")
		configured := Status{Filters: "user:typo", Script: "y"}
		testutil.WantList(t, "status", s.Status(), configured,
			Status{Filters: "user", Script: "x 1", RunningSince: began, Queued: 1, WaitingSince: began})
		s.kill()
		s.wantStarts(time.Minute)
		testutil.WantList(t, "status after the drop", s.Status(), configured)
	})
}

func TestEachHandlerThatTakesEventsWaitsForTheOldScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "user=x 1")
		s.sendUserEvents("1", "2")
		s.wantStarts(time.Hour, "x 1 1")
		s.set(Options{}, "user=timeout x 1", "*=audit")
		s.sendUserEvents("3")
		s.wantStarts(time.Hour)
		s.kill()
		s.wantStarts(time.Minute, "timeout x 1 2", "audit 2", "timeout x 1 3", "audit 3")
		s.wantLog("[INFO] agent: Script 'timeout x 1' will take over the events queued for 'x 1' once that script finishes",
			"[INFO] agent: Script 'audit' will take over the events queued for 'x 1' once that script finishes")
	})
}

func TestHungScriptWithoutWaitingEventsBlocksNoSuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "user=x 1")
		s.sendUserEvents("1")
		s.wantStarts(time.Hour, "x 1 1")
		s.set(Options{}, "user=y")
		s.sendUserEvents("2")
		s.wantStarts(time.Minute, "y 2")
	})
}

func TestCorrectedFilterMissesEventsThatAnotherHasTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "user=x 1")
		s.sendUserEvents("1", "2")
		s.wantStarts(time.Second, "x 1 1")
		s.set(Options{}, "user=y", "user:mistyped=z")
		s.set(Options{}, "user=y", "user=z")
		s.kill()
		s.wantStarts(time.Minute, "y 2")
	})
}

func TestOvertakenEventIsDroppedInsteadOfRunningLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "user=x 1")
		s.sendUserEvents("1", "2")
		s.wantStarts(time.Hour, "x 1 1")
		s.set(Options{}, "user=x 1", "user=y")
		s.sendUserEvents("3")
		s.wantStarts(time.Minute, "y 3")
		s.set(Options{}, "user=y")
		s.kill()
		s.wantStarts(time.Minute)
		s.wantLog("[WARN] agent: Script 'x 1' was not run for 2 more events: the handlers have changed")
	})
}

func TestWaitingQueryStartsInTimeAfterAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, Options{}, "*=x 1", "query=removed")
		s.sendUserEvents("1")
		s.Handle(eventbus.Event{Type: eventbus.Query, Name: "q", Deadline: time.Now().Add(10 * time.Second)})
		s.wantStarts(4*time.Second, "x 1 1")
		s.set(Options{}, "*=y")
		s.wantStarts(time.Second - 1)
		s.wantStarts(1, "y q")
		s.kill()
		s.wantStarts(time.Minute)
	})
}
