package daemon

import (
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/config"
	"serf/sim/testutil"
)

// Docker kills a container 10 s after its signal.
func TestHandlersGetEightSecondsAtTheExit(t *testing.T) {
	for handlerTimeout, whileStopping := range map[time.Duration]time.Duration{0: 0, time.Minute: handlersTimeout} {
		a := new(agentProcess)
		a.applied.Store(&config.Config{HandlerTimeout: handlerTimeout})
		if got := a.backlogTimeout() + whileStopping; got != 8*time.Second {
			t.Errorf("handler_timeout %v: got %v", handlerTimeout, got)
		}
	}
}

// The tests of the command replace these defaults with Command.ShortWaits.
func TestBlockedAgentWaitsItsDefaultTimes(t *testing.T) {
	for name, tt := range map[string]struct {
		wait func(a *agentProcess, blocked io.Writer)
		want time.Duration
	}{
		"message": {want: time.Second, wait: func(a *agentProcess, blocked io.Writer) {
			a.out.w = blocked
			a.out.output("Starting")
		}},
		"last log lines": {want: 2 * time.Second, wait: func(a *agentProcess, blocked io.Writer) {
			a.log = journal.New(journal.Options{})
			a.log.AddSink(blocked, journal.Info)
			a.log.Printf(journal.Err, "agent", "Join failed")
			a.flushLog()
		}},
		"interrupted start": {want: 2 * time.Second, wait: func(a *agentProcess, blocked io.Writer) {
			a.pending = []os.Signal{os.Interrupt}
			_, _ = a.await(func() error {
				_, err := io.WriteString(blocked, "keys")
				return err
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				unread, blocked := io.Pipe()
				defer unread.Close()
				c := Command{Stdout: io.Discard, Getenv: func(string) string { return "" }}
				began := time.Now()
				tt.wait(&agentProcess{command: c, out: c.newConsole()}, blocked)
				testutil.Want(t, "the wait", time.Since(began), tt.want)
			})
		})
	}
}

func TestSignalEndsFailedAgentWhoseOutputIsNotRead(t *testing.T) {
	for name, reason := range map[string]string{"reason": "Error", "hint": "Error\nhint: retry"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			unread, blocked := io.Pipe()
			defer unread.Close()
			c := Command{Stdout: blocked, Stderr: blocked, ShortWaits: time.Millisecond}
			c.Getenv = func(string) string { return "" }
			signals := make(chan os.Signal)
			a := &agentProcess{command: c, out: c.newConsole(), signals: signals}
			a.out.output("Starting")
			_, err := unread.Read(make([]byte, 1)) // the rest of that write stays blocked
			testutil.Require(t, err)
			exited := make(chan int, 1)
			go func() { exited <- a.fail(errors.New(reason)) }()
			select {
			case signals <- os.Interrupt:
			case <-exited:
				t.Fatal("the agent does not wait for the reader")
			case <-testutil.HangContext(t).Done():
				t.Fatal("the agent ignores the signal")
			}
			select {
			case status := <-exited:
				testutil.Want(t, "the exit status", status, exitFailure)
				testutil.Want(t, "the exit is forced", a.forceExit, true)
			case <-testutil.HangContext(t).Done():
				t.Error("the agent does not exit")
			}
		})
	}
}
