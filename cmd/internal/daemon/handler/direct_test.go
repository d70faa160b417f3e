//go:build unix

package handler

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runhost"
	"serf/eventbus"
	"serf/sim/testutil"
)

// directResult is the result of a script with its output.
type directResult struct {
	runhost.Exit
	Output []byte
}

func (w *world) reserve(name, signer string) runhost.Slot {
	s := runhost.Script{Name: name, ID: "7f", Payload: []byte("v1"), Signer: signer, Origin: runlink.Origin{Name: "ci", LTime: 9}}
	return w.ForRuns().Reserve(s)
}

// startDirect starts a script as "serf run" does. The channel is nil if it was not started.
func (w *world) startDirect(name, signer string) <-chan directResult {
	slot := w.reserve(name, signer)
	if slot == nil {
		return nil
	}
	result := make(chan directResult, 1)
	go func() {
		exit := slot.Run(context.Background())
		output, _ := slot.Output()
		slot.Release()
		result <- directResult{exit, output}
	}()
	return result
}

// simulate replaces scripts by ones that take a minute, and returns those that have started.
func (w *world) simulate() (started func() string) {
	var scripts []string
	w.run = func(ctx context.Context, r runRequest) runResult {
		w.mu.Lock()
		scripts = append(scripts, r.script)
		w.mu.Unlock()
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
		return runResult{}
	}
	return func() string {
		synctest.Wait()
		w.mu.Lock()
		defer w.mu.Unlock()
		return strings.Join(scripts, " ")
	}
}

func TestResultsOfDirectRuns(t *testing.T) {
	const show = `=echo $SERF_EVENT,$SERF_RUN_NAME,$SERF_RUN_ID,$SERF_RUN_SIGNER,$SERF_QUERY_NAME,$SERF_QUERY_LTIME,$SERF_QUERY_FROM; cat`
	for _, tt := range []struct {
		spec            string
		o               Options
		output, failure string
		status          int
	}{
		{spec: "run:a" + show, o: Options{ExtraEnvironment: true}, output: "run,a,7f,alice,,,\nv1\n"},
		{spec: "query:a" + show, o: Options{ExtraEnvironment: true}, output: "query,,,,a,9,ci\nv1\n"},
		{spec: `run:a=sed 's/"self".*}},//'`, o: Options{JSON: true}, output: `{"event":"run","name":"a","payload":"v1"}` + "\n"},
		{spec: "run:a=echo a; echo b >&2; exit 3", output: "a\nb\n", failure: "exit status 3", status: 3},
		{spec: "run:a=echo a; echo b >&2", o: Options{AnswerStdoutOnly: true}, output: "a\n"},
		{spec: "run:a=kill -9 $$", failure: "signal: killed", status: -1},
		{spec: "run:a=sleep 60", o: Options{Timeout: 50 * time.Millisecond}, failure: "killed after handler_timeout of 50ms", status: -1},
	} {
		signer := ""
		if strings.HasPrefix(tt.spec, "run:") {
			signer = "alice"
		}
		w := start(t, tt.o, tt.spec)
		if e := <-w.startDirect("a", signer); string(e.Output) != tt.output || e.Failure != tt.failure || e.Status != tt.status {
			t.Errorf("%s: output %q, failure %q, status %d", tt.spec, e.Output, e.Failure, e.Status)
		}
		if stats := w.Stats(); len(stats) > 0 {
			t.Errorf("%s: counters %v", tt.spec, stats)
		}
	}
}

func TestRunAddsANewlineOnlyToText(t *testing.T) {
	w := start(t, Options{}, "run:signed=cat", "query:unsigned=cat")
	for payload, want := range map[string]string{
		"": "", "a\nb": "a\nb\n", "a\n": "a\n", "\u00e9": "\u00e9\n", "\xfe\x01key": "\xfe\x01key", "a\x00b": "a\x00b",
	} {
		for name, signer := range map[string]string{"signed": "alice", "unsigned": ""} {
			slot := w.ForRuns().Reserve(runhost.Script{Name: name, Signer: signer, Payload: []byte(payload)})
			slot.Run(t.Context())
			if got, _ := slot.Output(); string(got) != want {
				t.Errorf("the %s handler read %q as %q, want %q", name, payload, got, want)
			}
			slot.Release()
		}
	}
}

func TestOutputOfARunWithAPrivatePayloadIsNotLogged(t *testing.T) {
	w := start(t, Options{}, "run:sh=cat; exit 1")
	for payload, isPrivate := range map[string]bool{"public": false, "hunter2": true} {
		slot := w.ForRuns().Reserve(runhost.Script{Name: "sh", Signer: "alice", Payload: []byte(payload), IsPrivate: isPrivate})
		slot.Run(t.Context())
		output, _ := slot.Output()
		slot.Release()
		testutil.Want(t, "output", string(output), payload+"\n")
		testutil.Want(t, "the log has "+payload, strings.Contains(w.logText(), payload), !isPrivate)
	}
}

func TestEventsNeverReachSignedHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "run:a,run:b=signed")
		started := w.simulate()
		for _, name := range []string{"a", "run:a", ""} {
			w.sendUserEvents(name)
			w.sendQuery(name, "")
		}
		w.Handle(eventbus.Event{Type: eventbus.MemberJoin, Members: []*eventbus.Member{self}})
		if w.startDirect("a", "") != nil || started() != "" {
			t.Errorf("started %q", started())
		}
	})
}

func TestDirectRunIsIndependentOfOtherHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "user:x=x", "user:y=y", "query:a=a", "query=any", "run:b=b")
		started := w.simulate()
		w.startDirect("a", "")
		synctest.Wait()
		w.sendUserEvents("x", "y")
		synctest.Wait()
		w.startDirect("b", "alice")
		if got := started(); got != "a x b" {
			t.Errorf("started %q", got)
		}
	})
}

func TestScriptsOfOneHandlerDoNotOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "query:a=a")
		started := w.simulate()
		exit := w.startDirect("a", "")
		w.sendQuery("a", "")
		time.Sleep(45 * time.Second) // the query would start early
		if w.startDirect("a", "") != nil || started() != "a" {
			t.Errorf("started %q next to a run", started())
		}
		<-exit
		w.set(Options{}, "run:a=new")
		if w.startDirect("a", "alice") != nil || started() != "a a" {
			t.Errorf("started %q next to the query of a replaced handler", started())
		}
		w.set(Options{Concurrency: 2}, "run:a=new")
		if w.startDirect("a", "alice") == nil || w.startDirect("a", "alice") != nil {
			t.Errorf("started %q with a concurrency of 2", started())
		}
	})
}

// Checks could not tell the effects of the query from those of the run.
func TestExclusiveRunOverlapsWithNoQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{Concurrency: 2}, "query:a=a")
		started := w.simulate()
		scripts, exclusive := direct{w.Handlers}, runhost.Script{Name: "a", Exclusive: true}
		slot := scripts.Reserve(exclusive)
		w.sendQuery("a", "")
		synctest.Wait()
		if started() != "" || w.reserve("a", "") != nil {
			t.Errorf("started %q next to the run", started())
		}
		slot.Release()
		synctest.Wait()
		if started() != "a" || scripts.Reserve(exclusive) != nil {
			t.Errorf("started %q; want the query, and no run next to it", started())
		}
	})
}

func TestExclusiveRunOutlastsAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "query:a=old")
		started := w.simulate()
		slot := direct{w.Handlers}.Reserve(runhost.Script{Name: "a", Exclusive: true})
		w.set(Options{}, "query:a=new")
		w.sendQuery("a", "")
		time.Sleep(time.Hour)
		if started() != "" {
			t.Errorf("started %q next to the run", started())
		}
		slot.Release()
		synctest.Wait()
		if started() != "new" {
			t.Errorf("started %q after the run", started())
		}
	})
}

func TestReservedHandlerIsBusyWithoutScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "query:a=a")
		started := w.simulate()
		slot := w.reserve("a", "")
		slot.Run(t.Context())
		w.sendQuery("a", "")
		if w.reserve("a", "") != nil || started() != "a" {
			t.Errorf("started %q before the release", started())
		}
		slot.Release()
		if started() != "a a" {
			t.Errorf("started %q after the release", started())
		}
	})
}

func TestReservedScriptDoesNotStartAfterDetach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "query:a=a")
		started := w.simulate()
		slot := w.reserve("a", "")
		w.Detach()
		if exit := slot.Run(t.Context()); exit.Failure == "" || started() != "" {
			t.Errorf("exit %+v; started %q", exit, started())
		}
	})
}

func TestStopEndsScriptsOfQueriesForOneHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{Concurrency: 2}, "query:a=a", "query:b=b")
		started, began := w.simulate(), time.Now()
		w.sendQuery("a", "")
		w.sendQuery("b", "")
		ends := w.ForRuns().Stop("a")
		if len(ends) != 1 || len(started()) != len("a b") {
			t.Fatalf("stopped %d of %q", len(ends), started())
		}
		<-ends[0]
		if time.Since(began) > time.Second || w.Status()[1].RunningSince.IsZero() {
			t.Errorf("after %v: %+v", time.Since(began), w.Status())
		}
	})
}

func TestInvalidSignedHandlers(t *testing.T) {
	const name, only = "run: needs a name of 1 to 64 letters, digits, dots, dashes or underscores", "run:a must be the only handler with this name"
	for specs, want := range map[string]string{
		"run=x": name, "run:=x": name, "run:a*=x": name, "run:a b=x": name, "run:" + strings.Repeat("a", 65) + "=x": name,
		"run:a,member-join=x": "run:a cannot share a handler with filters that do not require a signature",
		"*,run:a=x":           "run:a cannot share", "run:a,=x": "run:a cannot share",
		"run:a=x;query:a=y": only, "member-join,user:a=y;run:a=x": only, "run:a=x;run:a=y": only, "run:a,run:a=x": only,
	} {
		if _, err := ParseAll(strings.Split(specs, ";")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", specs, err, want)
		}
	}
}
