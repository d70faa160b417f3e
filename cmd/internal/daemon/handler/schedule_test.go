//go:build unix

package handler

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
)

// timeline replaces the execution of scripts and records when they begin and end. The text of a
// script is its duration, or "never" for one that runs until it is killed.
type timeline struct {
	begin time.Time
	mu    sync.Mutex
	marks []string
}

func (l *timeline) mark(what, script, event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.marks = append(l.marks, fmt.Sprintf("%v %s %s %s", time.Since(l.begin).Round(time.Millisecond), event, script, what))
}

func (l *timeline) run(ctx context.Context, r runRequest) runResult {
	i := slices.IndexFunc(r.env, func(v string) bool {
		return strings.HasPrefix(v, "SERF_USER_EVENT=") || strings.HasPrefix(v, "SERF_QUERY_NAME=")
	})
	event := strings.TrimPrefix(r.env[0], "SERF_EVENT=")
	if i >= 0 {
		_, event, _ = strings.Cut(r.env[i], "=")
	}
	l.mark("begins", r.script, event)
	defer l.mark("ends", r.script, event)
	var end <-chan time.Time
	if took, err := time.ParseDuration(r.script); err == nil {
		end = time.After(took)
	}
	select {
	case <-end:
	case <-ctx.Done():
		return runResult{err: ctx.Err()}
	}
	out := runResult{output: tail{max: r.keep}}
	fmt.Fprint(&out.output, r.script)
	return out
}

// startTimeline starts handlers whose scripts are only recorded.
func startTimeline(t *testing.T, o Options, specs ...string) (*world, *timeline) {
	w, l := start(t, o, specs...), &timeline{begin: time.Now()}
	w.run = l.run
	return w, l
}

func (l *timeline) want(t *testing.T, want ...string) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.marks, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(l.marks, "\n"), strings.Join(want, "\n"))
	}
}

func TestHandlersRunOneAfterAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		specs := []string{"user=30ms", "*=10ms", "user:a,query=20ms", "member-join,member-failed=5ms", "query:q,user:b=1ms"}
		w, l := startTimeline(t, Options{}, specs...)
		handlers, err := ParseAll(specs)
		if err != nil {
			t.Fatal(err)
		}
		other := []*eventbus.Member{member("n2", "127.0.0.72", nil)}
		random := rand.New(rand.NewPCG(1, 2))
		var want []string
		for range 200 {
			e := []eventbus.Event{
				{Type: eventbus.User, Name: "a"}, {Type: eventbus.User, Name: "b"},
				{Type: eventbus.Query, Name: "q", Deadline: time.Now().Add(time.Hour)},
				{Type: eventbus.MemberJoin, Members: other}, {Type: eventbus.MemberFailed, Members: other},
				{Type: eventbus.MemberLeave, Members: other},
			}[random.IntN(6)]
			w.Handle(e)
			for _, h := range handlers {
				for range h.matches(e) {
					want = append(want, e.Type.String()+e.Name+" "+h.Script)
				}
			}
			time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
		}
		w.Close(context.Background())
		if len(l.marks) != 2*len(want) {
			t.Fatalf("%d marks, want %d", len(l.marks), 2*len(want))
		}
		for i, run := range want {
			_, begins, _ := strings.Cut(l.marks[2*i], " ")
			_, ends, _ := strings.Cut(l.marks[2*i+1], " ")
			event, script, _ := strings.Cut(run, " ")
			event = strings.TrimPrefix(strings.TrimPrefix(event, "user"), "query")
			if begins != event+" "+script+" begins" || ends != event+" "+script+" ends" {
				t.Fatalf("run %d: got %q and %q, want %s for %s", i, begins, ends, script, event)
			}
		}
	})
}

func TestHungHandlerDelaysOthersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := startTimeline(t, Options{Wait: time.Minute}, "user=never", "user=1s")
		w.sendUserEvents("a", "b")
		time.Sleep(2 * time.Minute)
		w.sendUserEvents("c")
		time.Sleep(time.Minute)
		l.want(t, "0s a never begins", "1m0s a 1s begins", "1m1s a 1s ends", "1m1s b 1s begins", "1m2s b 1s ends",
			"2m0s c 1s begins", "2m1s c 1s ends")
		w.wantLog("[WARN] agent: Script 'never' still running after 1m0s, no longer waiting for it")
		w.closeNow()
		w.wantLog("[WARN] agent: Script 'never' was not run for 2 more events: the agent is shutting down")
	})
}

// A handler that is killed by the timeout each time must not delay others for each of its events.
func TestOverdueHandlerNoLongerDelaysOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := startTimeline(t, Options{Wait: time.Minute}, "user:slow=90s", "user:quick=1s")
		w.sendUserEvents("slow", "slow", "quick")
		time.Sleep(100 * time.Second)
		w.sendUserEvents("quick")
		w.Close(context.Background())
		l.want(t, "0s slow 90s begins", "1m0s quick 1s begins", "1m1s quick 1s ends", "1m30s slow 90s ends",
			"1m30s slow 90s begins", "1m40s quick 1s begins", "1m41s quick 1s ends", "3m0s slow 90s ends")
	})
}

func TestSlowHandlerDelaysNoResponse(t *testing.T) {
	for _, specs := range [][]string{
		{"user=1h", "query=1s"},      // another handler
		{"*=1h", "query=1s"},         // the first handler would respond too late
		{"user=1h", "user,query=1s"}, // events wait before the query
	} {
		synctest.Test(t, func(t *testing.T) {
			w, _ := startTimeline(t, Options{}, specs...)
			w.sendUserEvents("a", "b", "c")
			begin := time.Now()
			w.Handle(eventbus.Event{Type: eventbus.Query, Name: "q", Deadline: begin.Add(4 * time.Second)})
			w.waitForLog("Event 'query' script output: 1s")
			synctest.Wait()
			if took := time.Since(begin); w.response() != "1s" || took >= 4*time.Second {
				t.Errorf("%v: response %q after %v", specs, w.response(), took)
			}
			w.closeNow()
		})
	}
}

// The handler runs for an event when the query arrives.
func TestBusyHandlerStillResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := startTimeline(t, Options{}, "*=3s")
		w.sendUserEvents("a", "b")
		w.Handle(eventbus.Event{Type: eventbus.Query, Name: "q", Deadline: time.Now().Add(4 * time.Second)})
		w.Close(context.Background())
		l.want(t, "0s a 3s begins", "2s q 3s begins", "3s a 3s ends", "5s q 3s ends", "5s b 3s begins", "8s b 3s ends")
	})
}

func TestHandlerRunsForOneQueryAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, l := startTimeline(t, Options{}, "query:slow=10s", "query:quick=1s")
		for _, name := range []string{"slow", "slow", "quick"} {
			w.Handle(eventbus.Event{Type: eventbus.Query, Name: name, Deadline: time.Now().Add(4 * time.Second)})
		}
		w.Close(context.Background())
		l.want(t, "0s slow 10s begins", "2s quick 1s begins", "3s quick 1s ends", "10s slow 10s ends",
			"10s slow 10s begins", "20s slow 10s ends")
	})
}

func TestIndependentHandlersDoNotWaitForEachOther(t *testing.T) {
	for _, o := range []Options{{Wait: -1}, {Concurrency: 2}} {
		synctest.Test(t, func(t *testing.T) {
			w, l := startTimeline(t, o, "user=never", "user:b=1s")
			w.sendUserEvents("a")
			time.Sleep(time.Second)
			w.sendUserEvents("b")
			time.Sleep(2 * time.Second)
			want := []string{"0s a never begins", "1s b 1s begins", "2s b 1s ends"}
			if o.Concurrency > 1 {
				want = slices.Insert(want, 2, "1s b never begins")
			}
			synctest.Wait()
			slices.Sort(l.marks)
			l.want(t, want...)
			w.closeNow()
		})
	}
}

func TestOwnLeaveRunsNoHandler(t *testing.T) {
	w := start(t, Options{}, "cut -f1")
	other := member("n2", "127.0.0.72", nil)
	w.Handle(eventbus.Event{Type: eventbus.MemberLeave, Members: []*eventbus.Member{self}})
	w.Handle(eventbus.Event{Type: eventbus.MemberLeave, Members: []*eventbus.Member{self, other}})
	w.closeAndWait()
	if got := strings.Count(w.logText(), "script output"); got != 1 {
		t.Errorf("%d runs, want 1:\n%s", got, w.logText())
	}
	w.wantLog("[DEBUG] agent: Event 'member-leave' script output: n2")
}
