//go:build unix

package handler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

// valueWorld has scripts that take 10 s, except the script "fail", which fails immediately.
type valueWorld struct {
	*world
	startsMu sync.Mutex
	starts   []string
	env      []string // of the last script
}

func withValueHandlers(t *testing.T, o Options, spec string, test func(w *valueWorld)) {
	synctest.Test(t, func(t *testing.T) {
		w := &valueWorld{world: start(t, o, spec)}
		w.run = func(ctx context.Context, r runRequest) runResult {
			w.startsMu.Lock()
			w.starts, w.env = append(w.starts, r.script+" "+string(r.stdin)), r.env
			w.startsMu.Unlock()
			if r.script == "fail" {
				return runResult{err: errors.New("failed")}
			}
			select {
			case <-time.After(10 * time.Second):
			case <-ctx.Done():
			}
			return runResult{}
		}
		test(w)
	})
}

func (w *valueWorld) apply(text string) { w.ForValues().Apply(func(string) string { return text }) }

// wantStarts checks the scripts that start within d, with their input.
func (w *valueWorld) wantStarts(d time.Duration, want ...string) {
	w.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	w.startsMu.Lock()
	defer w.startsMu.Unlock()
	testutil.WantList(w.t, "started scripts", w.starts, want...)
	w.starts = nil
}

func TestValueHandlerFollowsTheLatestText(t *testing.T) {
	withValueHandlers(t, Options{Concurrency: 4}, "value:x=s", func(w *valueWorld) {
		w.sendUserEvents("x")
		w.wantStarts(time.Minute)
		w.apply("")
		w.apply("skipped")
		w.apply("$(on)")
		w.wantStarts(time.Second, "s ")
		w.wantStarts(time.Minute, "s $(on)\n")
		w.apply("$(on)")
		w.wantStarts(time.Minute)
		hasText := func(v string) bool { return strings.Contains(v, "$(on)") || strings.HasPrefix(v, "SERF_RUN") }
		if !slices.Contains(w.env, "SERF_VALUE_NAME=x") || !slices.Contains(w.env, "SERF_EVENT=value") || slices.ContainsFunc(w.env, hasText) {
			w.t.Errorf("got the environment %q", w.env)
		}
	})
}

func TestReloadRunsOnlyChangedValueHandlers(t *testing.T) {
	withValueHandlers(t, Options{}, "value:x=old", func(w *valueWorld) {
		reload := func(specs ...string) {
			w.set(Options{}, specs...)
			w.apply("on")
		}
		w.apply("on")
		w.wantStarts(time.Second, "old on\n")
		reload("value:x=new", "*=all")
		w.wantStarts(time.Second) // the old script is still running
		w.wantStarts(time.Minute, "new on\n")
		reload("value:y=added", "value:x=new")
		w.wantStarts(time.Minute, "added on\n")
	})
}

func TestFailedValueHandlerIsRetriedWithABackoff(t *testing.T) {
	withValueHandlers(t, Options{}, "value:x=fail", func(w *valueWorld) {
		w.apply("a")
		w.wantStarts(3500*time.Millisecond, "fail a\n", "fail a\n", "fail a\n") // after 0, 1 and 3 s
		w.apply("b")
		w.wantStarts(7*time.Second, "fail b\n")
		time.Sleep(time.Hour)
		w.startsMu.Lock()
		w.starts = nil
		w.startsMu.Unlock()
		w.wantStarts(2*valueBackoffMax, "fail b\n", "fail b\n")
		w.set(Options{})
		w.wantStarts(time.Hour)
	})
}

func TestValueHandlerGetsJSON(t *testing.T) {
	withValueHandlers(t, Options{JSON: true}, "value:x=s", func(w *valueWorld) {
		w.apply(`a"b`)
		synctest.Wait()
		if got := w.starts[0]; !strings.HasPrefix(got, `s {"event":"value",`) || !strings.HasSuffix(got, `"name":"x","payload":"a\"b"}`+"\n") {
			w.t.Errorf("got %s", got)
		}
	})
}

func TestInvalidValueHandlersAreRejected(t *testing.T) {
	for specs, want := range map[string]string{
		"value:x=a|value:x=b": "more than one handler", "value:x= ": "needs a script", "value:=a": "invalid name",
		"value:x*=a": "invalid name", "user,value:x=a": "only filter", "value:x,run:y=a": "only filter", "value=a": "value:NAME",
	} {
		if _, err := ParseAll(strings.Split(specs, "|")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", specs, err, want)
		}
	}
	_, err := ParseAll([]string{"value:x=a", "run:x=b", "release:x=c"})
	testutil.Require(t, err)
}

func TestRunningValueScriptIsNoBacklogOfEvents(t *testing.T) {
	withValueHandlers(t, Options{}, "value:x=s", func(w *valueWorld) {
		w.apply("on")
		synctest.Wait()
		began := time.Now()
		w.AwaitUserEvents(w.t.Context())
		testutil.Want(w.t, "the wait", time.Since(began), 0)
	})
}

func TestHungValueHandlersDelayOthersOnlyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const handlers = 2*valueRunsMax + 1
		var specs []string
		for i := range handlers {
			specs = append(specs, fmt.Sprintf("value:v%d=s%[1]d", i))
		}
		w := start(t, Options{}, specs...)
		started := make(chan struct{}, handlers)
		end := make(chan struct{})
		w.run = func(context.Context, runRequest) runResult {
			started <- struct{}{}
			<-end
			return runResult{}
		}
		w.ForValues().Apply(func(string) string { return "on" })
		synctest.Wait()
		testutil.Want(t, "scripts at first", len(started), valueRunsMax)
		time.Sleep(valueRunCounts)
		synctest.Wait()
		testutil.Want(t, "scripts once those are overdue", len(started), 2*valueRunsMax)
		close(end)
		synctest.Wait()
		testutil.Want(t, "scripts once the others have ended", len(started), handlers)
	})
}
