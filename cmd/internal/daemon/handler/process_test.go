//go:build unix

package handler

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/shared/procgroup"
	"serf/eventbus"
	"serf/sim/testutil"
)

func TestScriptReceivesEventInEnvironmentAndStdin(t *testing.T) {
	w := start(t, Options{}, "env | grep ^SERF_ | LC_ALL=C sort; cat")
	w.Handle(eventbus.Event{Type: eventbus.MemberJoin, Members: []*eventbus.Member{member("n2", "127.0.0.72", map[string]string{"role": "db"})}})
	w.Handle(eventbus.Event{Type: eventbus.User, Name: "hello", LTime: 3, Payload: []byte("a\tb")})
	w.closeAndWait()
	const common = "SERF_SELF_NAME=agent1\nSERF_SELF_ROLE=test\nSERF_TAG_MUNIN_GROUP=manage\nSERF_TAG_ROLE=test\n"
	w.wantLog(
		"[DEBUG] agent: Event 'member-join' script output: SERF_EVENT=member-join\n"+common+"n2\t127.0.0.72\tdb\trole=db",
		"[DEBUG] agent: Event 'user' script output: SERF_EVENT=user\n"+common+"SERF_USER_EVENT=hello\nSERF_USER_LTIME=3\na\tb")
	w.wantStats(nil)
}

func TestScriptInheritsEnvironmentAndDirectory(t *testing.T) {
	t.Setenv("HANDLER_TEST", "inherited")
	t.Chdir(t.TempDir())
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	w := start(t, Options{JSON: true, ExtraEnvironment: true}, "echo $HANDLER_TEST $SERF_SELF_PORT; pwd; cut -c1-15")
	w.sendUserEvents("x")
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: inherited 7946\n" + dir + "\n" + `{"event":"user"`)
}

func TestEventsOfOneHandlerKeepTheirOrder(t *testing.T) {
	w := start(t, Options{}, "echo $SERF_USER_EVENT")
	var want []string
	for i := range 20 {
		w.sendUserEvents(strconv.Itoa(i))
		want = append(want, fmt.Sprintf("[DEBUG] agent: Event 'user' script output: %d", i))
	}
	w.closeAndWait()
	w.wantLog(want...)
}

func TestRunsAreCountedByFilters(t *testing.T) {
	w := start(t, Options{}, "user:x,query=true", "user:x,query=false", "member-join=true")
	w.sendUserEvents("x", "y", "x")
	w.closeAndWait()
	runs := w.Runs()
	both, none := runs["user:x,query"], runs["member-join"]
	if len(runs) != 2 || both.Number != 4 || both.Duration <= 0 || none != (Runs{}) || w.Queued() != 0 {
		t.Errorf("got %v and %d queued, want 4 runs of user:x,query and none of member-join", runs, w.Queued())
	}
	for i := range 2 * filtersMax {
		w.runCounter.add(strconv.Itoa(i), Runs{Number: 1})
	}
	if runs := w.Runs(); len(runs) != filtersMax+1 || runs["_others"].Number != filtersMax+2 {
		t.Errorf("got %d filters, %v others", len(runs), runs["_others"])
	}
}

func TestScriptRunsOncePerMatchingFilter(t *testing.T) {
	w := start(t, Options{}, "*,user=echo once")
	w.sendUserEvents("x")
	w.closeAndWait()
	if got := strings.Count(w.logText(), "once\n"); got != 2 {
		t.Errorf("%d runs, want 2", got)
	}
}

func TestHungIndependentHandlerDelaysNoOther(t *testing.T) {
	w := start(t, Options{Wait: -1}, "sleep 1000", "echo quick $SERF_USER_EVENT")
	w.sendUserEvents("1", "2", "3")
	for i := range 3 {
		w.waitForLog(fmt.Sprintf("Event 'user' script output: quick %d", i+1))
	}
	testutil.Eventually(t, "the hung script has started, and is logged as slow", func() bool {
		w.Handlers.mu.Lock()
		defer w.Handlers.mu.Unlock()
		return w.queues[0].begun[0].program.Load() != nil &&
			strings.Contains(w.logText(), "[WARN] agent: Script 'sleep 1000' slow, execution exceeding 1s")
	})
	w.closeNow()
	w.wantLog("[ERR] agent: Error invoking script 'sleep 1000': signal: terminated", "[WARN] agent: Script 'sleep 1000' was killed: the agent is shutting down")
	w.wantLog("[WARN] agent: Script 'sleep 1000' was not run for 2 more events: the agent is shutting down")
	w.wantStats(map[string]uint64{"handler_events_dropped": 2, "handler_runs_failed": 1, "handler_runs_cut_off": 1})
}

func TestTimeoutKillsTheWholeProcessGroup(t *testing.T) {
	t.Chdir(t.TempDir())
	const script = "sleep 1000 & : >started; sleep 1000; exit 0"
	w := start(t, Options{Timeout: 300 * time.Millisecond}, script)
	// The timeout reaches the script only after the script has started a child.
	delayed, expire := context.WithCancelCause(t.Context())
	defer expire(nil)
	timeouts := make(chan context.Context, 1)
	w.run = func(ctx context.Context, r runRequest) runResult {
		timeouts <- ctx
		return w.runScript(delayed, r)
	}
	w.sendUserEvents("x")
	timeout := <-timeouts
	testutil.Eventually(t, "the child has started, and the timeout has passed", func() bool {
		_, err := os.Stat("started")
		return err == nil && timeout.Err() != nil
	})
	expire(context.Cause(timeout))
	w.closeAndWait()
	w.wantLog("[WARN] agent: Script '" + script + "' was killed: it ran longer than the handler timeout of 300ms")
	if log := w.logText(); strings.Contains(log, "background") || !strings.Contains(log, "signal: terminated") {
		t.Errorf("the output of the script is still open:\n%s", log)
	}
	w.wantStats(map[string]uint64{"handler_runs_failed": 1, "handler_runs_timed_out": 1})
}

func TestQuickScriptIsNotTimedOut(t *testing.T) {
	w := start(t, Options{Timeout: patience}, "echo fine")
	w.sendUserEvents("x")
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: fine")
	w.wantStats(nil)
}

func TestLargeOutputUsesLittleMemory(t *testing.T) {
	w := start(t, Options{}, "head -c 100000000 /dev/zero | tr '\\0' x; echo end")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	w.sendUserEvents("x")
	w.closeAndWait()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 4<<20 {
		t.Errorf("%d bytes allocated", got)
	}
	w.wantLog("[DEBUG] agent: Event 'user' script output: "+strings.Repeat("x", outputBytesMax-4)+"end",
		"[WARN] agent: Script 'head -c 100000000 /dev/zero | tr '\\0' x; echo end' wrote 100000004 bytes, of which the last 8192 are logged")
	w.wantStats(map[string]uint64{"handler_outputs_cut": 1})
}

func TestOutputUpToLimitIsLoggedCompletely(t *testing.T) {
	w := start(t, Options{}, "head -c 8191 /dev/zero | tr '\\0' x; echo")
	w.sendUserEvents("x")
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: " + strings.Repeat("x", 8191))
	w.wantStats(nil)
}

func TestBackgroundProcessDoesNotBlockHandler(t *testing.T) {
	t.Chdir(t.TempDir())
	wait, open := newGate(t)
	waitToExit, exit := newGate(t)
	w := start(t, Options{}, "("+wait+"; head -c 200000 /dev/zero && echo alive >ended; exec sleep 1000) & echo $!; "+waitToExit)
	out, run := new(collector), w.run
	w.run = func(ctx context.Context, r runRequest) runResult {
		r.collector = out
		return run(ctx, r)
	}
	w.sendUserEvents("1")
	// After the exit, the output would have to be read within outputWait.
	testutil.Eventually(t, "the output of the script has been read", func() bool {
		out.mu.Lock()
		defer out.mu.Unlock()
		return out.result.output.total > 0
	})
	exit()
	line := w.waitForLog("Event 'user' script output: ")
	_, pid, _ := strings.Cut(line, "output: ")
	child, err := strconv.Atoi(pid)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Kill(child, syscall.SIGKILL) }()
	w.waitForLog("left a background process that is holding its output open")
	open()
	testutil.Eventually(t, "the child that writes has come to its end", func() bool {
		_, err := os.Stat("ended")
		return err == nil
	})
	w.closeAndWait()
	w.wantStats(nil)
}

func TestResponseWithoutBackgroundOutputCausesOneWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	wait, open := newGate(t)
	w := start(t, Options{}, "("+wait+"; echo late) & echo early")
	for _, level := range []string{"[WARN]", "[DEBUG]"} {
		w.Handle(eventbus.Event{Type: eventbus.Query, Name: "q", Deadline: time.Now().Add(time.Second)})
		if line := w.waitForLog("left a background process"); !strings.HasPrefix(line, level) {
			t.Errorf("got %q, want %s", line, level)
		}
	}
	open()
	w.closeAndWait()
}

func TestResponseHasTheOutputOfBackgroundJobs(t *testing.T) {
	t.Parallel()
	w := start(t, Options{}, "(sleep 1; echo late) & echo early")
	w.sendQuery("q", "")
	w.closeAndWait()
	testutil.Want(t, "response", w.response(), "early\nlate\n")
}

func TestDaemonOfALongQueryDoesNotHoldUpEvents(t *testing.T) {
	t.Parallel()
	wait, open := newGate(t)
	defer open()
	w := start(t, Options{}, "query=("+wait+") & echo started", "user=echo handled")
	w.Handle(eventbus.Event{Type: eventbus.Query, Name: "q", Deadline: time.Now().Add(100 * patience)})
	w.sendUserEvents("next")
	w.waitForLog("Event 'user' script output: handled")
	testutil.Want(t, "response", w.response(), "started\n")
}

func TestWaitForAResponseLeavesTimeToSendIt(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{
		-time.Second: outputWait, 2 * time.Second: 1500 * time.Millisecond, 2 * time.Minute: 5 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			awaitResponse(t.Context(), nil, began.Add(timeout))
			testutil.Want(t, "the wait with the timeout "+timeout.String(), time.Since(began)+outputWait, want)
		})
	}
}

func TestBackgroundProcessCanWriteAfterClose(t *testing.T) {
	t.Chdir(t.TempDir())
	wait, open := newGate(t)
	w := start(t, Options{}, "("+wait+"; head -c 200000 /dev/zero; echo $? >status) &")
	w.sendUserEvents("1")
	w.closeAndWait()
	open()
	var status []byte
	testutil.Eventually(t, "the background process has written", func() bool {
		status, _ = os.ReadFile("status")
		return len(status) > 0
	})
	if string(status) != "0\n" {
		t.Errorf("the writer has exited with status %s", status)
	}
}

func TestPipesOfBackgroundProcessesAreBounded(t *testing.T) {
	var s shell
	var ends []*os.File
	for range lingerMax + 1 {
		r, other, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		ends = append(ends, r)
		done := make(chan struct{})
		go func() {
			readToEnd(r, func([]byte) {})
			close(done)
		}()
		s.watch([]*os.File{r}, done)
		s.linger(done)
	}
	testutil.Eventually(t, "the last one is closed", func() bool { return ends[lingerMax].SetDeadline(time.Time{}) != nil })
	if err := ends[0].SetDeadline(time.Time{}); err != nil {
		t.Errorf("the first one: %v", err)
	}
	s.close()
	if err := ends[0].SetDeadline(time.Time{}); err == nil {
		t.Error("the first one is still open")
	}
}

func TestFailureShowsTheOutput(t *testing.T) {
	w := start(t, Options{}, "echo oops; exit 3", "exit 4", "kill -TERM $$", "/no/such/command")
	w.sendUserEvents("x")
	w.closeAndWait()
	w.wantLog("[ERR] agent: Event 'user' script output: oops", "[ERR] agent: Error invoking script 'echo oops; exit 3': exit status 3")
	w.wantLog("[DEBUG] agent: Event 'user' script output: ", "[ERR] agent: Error invoking script 'exit 4': exit status 4")
	w.wantLog("[ERR] agent: Error invoking script 'kill -TERM $$': signal: terminated")
	w.wantLog("[ERR] agent: Error invoking script '/no/such/command': exit status 127")
	w.wantStats(map[string]uint64{"handler_runs_failed": 4})
}

func TestScriptMayIgnoreStandardInput(t *testing.T) {
	for _, script := range []string{"true", "exec <&-; sleep 0.2"} {
		w := start(t, Options{}, script)
		w.Handle(eventbus.Event{Type: eventbus.User, Name: "x", Payload: make([]byte, 1<<20)})
		w.closeAndWait()
		w.wantStats(nil)
		if log := w.logText(); strings.Contains(log, "Error") {
			t.Errorf("%s: %s", script, log)
		}
	}
}

func TestLargeStandardInputIsComplete(t *testing.T) {
	w := start(t, Options{}, "wc -c")
	w.Handle(eventbus.Event{Type: eventbus.User, Name: "x", Payload: append(make([]byte, 1<<20), '\n')})
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: 1048577")
}

func TestScriptRunsForNamesWithControlCharacters(t *testing.T) {
	w := start(t, Options{}, `printf '%s|' "$SERF_USER_EVENT"; cat`)
	w.Handle(eventbus.Event{Type: eventbus.User, Name: "a\x00b\x1b", LTime: 1, Payload: []byte("c\x00d\a")})
	w.closeAndWait()
	w.wantLog(`[WARN] agent: Event 'user': SERF_USER_EVENT contains a NUL, which is not allowed in environment variables; passing it as \x00`,
		`[DEBUG] agent: Event 'user' script output: a\x00b\x1b|c\x00d\x07`)
	w.wantStats(map[string]uint64{"handler_values_replaced": 1})
}

func TestSlowHandlerDropsOldestEventsAndLogsOnce(t *testing.T) {
	w := start(t, Options{}, "user:first=sleep 1000", "user=sleep 1000", "member-join=true")
	w.sendUserEvents("event")
	const dropped = 5000
	for range queueMax + dropped {
		w.sendUserEvents("event")
	}
	w.wantStats(map[string]uint64{"handler_events_dropped": dropped})
	if got := strings.Count(w.logText(), "Script 'sleep 1000' too slow, queue of 16384 events full, dropping the oldest"); got != 1 {
		t.Errorf("logged %d times:\n%s", got, w.logText())
	}
	w.closeNow()
	w.wantStats(map[string]uint64{"handler_events_dropped": queueMax + dropped, "handler_runs_failed": 1, "handler_runs_cut_off": 1})
}

func TestLargeEventsFillAQueueByTheirBytes(t *testing.T) {
	w := start(t, Options{}, "user=sleep 1000")
	w.sendUserEvents("begins")
	const size, dropped = 9000, 7
	const fitting = largeBytesMax / size
	send := func(n, size int) {
		payload := make([]byte, size-1)
		for range n {
			w.Handle(eventbus.Event{Type: eventbus.User, Name: "e", Payload: payload})
		}
	}
	send(fitting+dropped, size)
	w.wantStats(map[string]uint64{"handler_events_dropped": dropped})
	w.wantLog(fmt.Sprintf("[WARN] agent: Script 'sleep 1000' too slow, queue of %d events full, dropping the oldest (1 so far)", fitting))

	// A reload moves the events with their bytes. Small events still have the rest of the queue.
	w.set(Options{}, "user=sleep 1001")
	send(1, size)
	send(queueMax-fitting, smallBytesMax)
	testutil.Want(t, "dropped events", w.Stats()["handler_events_dropped"], dropped+1)
	w.closeNow()
}

func TestHandlerRunsConcurrentlyIfConfigured(t *testing.T) {
	t.Chdir(t.TempDir())
	const fifo = "fifo"
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	// Without concurrency, the first run would block on the fifo forever.
	w := start(t, Options{Concurrency: 2}, "case $SERF_USER_EVENT in a) echo met >"+fifo+";; b) cat "+fifo+"; esac")
	w.sendUserEvents("a", "b")
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: met")
}

func TestNewHandlersApplyToWaitingEvents(t *testing.T) {
	wait, open := newGate(t)
	w := start(t, Options{Wait: -1}, wait+"; echo old $SERF_USER_EVENT $x", "echo kept $SERF_USER_EVENT")
	w.sendUserEvents("1", "2")
	w.waitForLog("kept 2")
	kept := w.queues[1]
	w.set(Options{Wait: -1}, "echo kept $SERF_USER_EVENT", "user=echo new $SERF_USER_EVENT")
	if w.queues[0] != kept {
		t.Error("an unchanged handler lost its queue")
	}
	if list := w.List(); len(list) != 2 || list["user:"] != "echo new $SERF_USER_EVENT" {
		t.Errorf("listed: %v", list)
	}
	w.sendUserEvents("3")
	w.waitForLog("kept 3")
	if log := w.logText(); strings.Contains(log, "output: new") {
		t.Errorf("the new script has overtaken the running one:\n%s", log)
	}
	open()
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: old 1 x", "[DEBUG] agent: Event 'user' script output: new 2",
		"[DEBUG] agent: Event 'user' script output: new 3")
	if log := w.logText(); strings.Contains(log, "old 2") || strings.Contains(log, "old 3") || strings.Contains(log, "new 1") {
		t.Errorf("wrong handlers ran:\n%s", log)
	}
}

func TestCloseWaitsForRunningAndQueuedEvents(t *testing.T) {
	w := start(t, Options{}, "sleep 0.2; echo done $SERF_EVENT")
	w.sendUserEvents("x")
	w.Handle(eventbus.Event{Type: eventbus.MemberLeave, Members: []*eventbus.Member{member("n2", "127.0.0.72", nil)}})
	w.closeAndWait()
	w.sendUserEvents("late")
	w.wantLog("[DEBUG] agent: Event 'user' script output: done user", "[DEBUG] agent: Event 'member-leave' script output: done member-leave")
	w.wantStats(nil)
}

func TestMissingShellIsLogged(t *testing.T) {
	w := start(t, Options{}, "true")
	w.run = func(context.Context, runRequest) runResult {
		return runResult{err: fmt.Errorf("fork/exec /bin/sh: %w", os.ErrNotExist)}
	}
	w.sendUserEvents("x")
	w.closeAndWait()
	w.wantLog("[ERR] agent: Error invoking script 'true': fork/exec /bin/sh: file does not exist")
	w.wantStats(map[string]uint64{"handler_runs_failed": 1})
}

// TestConcurrencyFollowsAReload changes how many runs are allowed while events wait.
func TestConcurrencyFollowsAReload(t *testing.T) {
	w := start(t, Options{}, "true")
	begun, resume := make(chan struct{}, 100), make(chan struct{})
	w.run = func(context.Context, runRequest) runResult {
		begun <- struct{}{}
		<-resume
		return runResult{}
	}
	for range 20 {
		w.sendUserEvents("x")
	}
	<-begun
	w.set(Options{Concurrency: 8}, "true")
	resume <- struct{}{}
	for range 8 {
		select {
		case <-begun:
		case <-time.After(patience):
			t.Fatal("fewer than 8 runs at the same time")
		}
	}
	w.set(Options{}, "true")
	for range 8 {
		resume <- struct{}{}
	}
	<-begun
	select {
	case <-begun:
		t.Error("more than one run at the same time")
	default:
	}
	close(resume)
}

func TestOutputIsCompleteThoughItIsReadLate(t *testing.T) {
	var p pipes
	var got []byte
	script, err := p.output(func(b []byte) {
		time.Sleep(50 * time.Millisecond) // as if the agent were paused
		got = append(got, b...)
	})
	testutil.Require(t, err)
	read, _ := p.start(nil)
	_, err = script.WriteString("hello")
	testutil.Require(t, err)
	testutil.Want(t, "held while a writer is left", p.awaitEnd(read, time.Millisecond), true)

	// A process that another test is starting has the end of the script for a moment, too.
	testutil.Require(t, script.Close())
	testutil.Eventually(t, "no writer is left", func() bool { return !procgroup.MayHaveWriter(p.readers[0]) })
	if p.awaitEnd(read, time.Millisecond) {
		t.Fatal("the output counts as held without a writer")
	}
	testutil.Want(t, "output", string(got), "hello")
}
