package handler

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

func TestStartIsRetriedWithoutDescriptors(t *testing.T) {
	w := start(t, Options{}, "echo $SERF_USER_EVENT")
	restore := testutil.ExhaustDescriptors(t)
	defer restore()
	w.sendUserEvents("one", "two")
	w.waitForLog("[WARN] agent: Script 'echo $SERF_USER_EVENT' could not be started, retrying: ")
	restore()
	w.closeAndWait()
	w.wantLog("[DEBUG] agent: Event 'user' script output: one", "[DEBUG] agent: Event 'user' script output: two")
	w.wantStats(nil)
}

func TestStartIsNotRetriedForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := start(t, Options{}, "true")
		w.run = func(context.Context, runRequest) runResult {
			return runResult{err: &os.PathError{Op: "fork/exec", Path: "sh", Err: syscall.EAGAIN}}
		}
		begin := time.Now()
		w.Handle(eventbus.Event{Type: eventbus.User, Name: "x"})
		w.waitForLog("Error invoking script 'true'")
		if took := time.Since(begin); took < startRetryTimeout || took > startRetryTimeout+startBackoffMax {
			t.Errorf("stopped after %v, want %v", took, startRetryTimeout)
		}
		w.wantStats(map[string]uint64{"handler_runs_failed": 1})
		w.closeNow()
	})
}

func TestLargeStandardInputFitsIntoPipe(t *testing.T) {
	input := make([]byte, 1<<20)
	var p pipes
	if err := p.connect(new(exec.Cmd), runRequest{stdin: input}, new(collector)); err != nil {
		t.Fatal(err)
	}
	_, written := p.start(input)
	select {
	case err := <-written:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(patience):
		t.Error("the pipe is too small")
	}
	closeAll(p.childEnds)
}
