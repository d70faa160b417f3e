//go:build unix

package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/agent/journal"
	"serf/sim/testutil"
)

// busyAgent is an agent with three user events, whose scripts wait until open is called.
type busyAgent struct {
	*runningCommand
	rpc, dir string
}

func startBusyAgent(t *testing.T, args ...string) *busyAgent {
	a := &busyAgent{dir: t.TempDir()}
	script := "cd " + journal.ShellWord(a.dir) + " && while [ ! -e open -a -e ran ]; do sleep 0.05; done && cat >>ran"
	testutil.WriteFile(t, filepath.Join(a.dir, "ran"), "")
	a.runningCommand = startAgent(program{}, "n1", append(args, "-event-handler=user="+script)...)
	t.Cleanup(a.stop)
	a.rpc = a.awaitOutput(t, banner)[2]
	for _, payload := range []string{"1", "2", "3"} {
		if out, _, status := runOn(a.rpc, false, "event", "-coalesce=false", "purge", payload); status != 0 {
			t.Fatal(out)
		}
	}
	return a
}

func (a *busyAgent) open(t *testing.T) { testutil.WriteFile(t, filepath.Join(a.dir, "open"), "") }

func (a *busyAgent) wantAllRun(t *testing.T) {
	t.Helper()
	ran, err := os.ReadFile(filepath.Join(a.dir, "ran"))
	testutil.Require(t, err)
	testutil.Want(t, "the events that have run", string(ran), "1\n2\n3\n")
}

const runsBacklog = `Running scripts for queued user events before exiting`

func TestQueuedEventsRunAfterALeave(t *testing.T) {
	for name, leave := range map[string]func(a *busyAgent, url string) error{
		"signal": func(a *busyAgent, _ string) error {
			a.signals <- os.Interrupt
			_, err := a.exitStatus()
			return err
		},
		"RPC": func(a *busyAgent, _ string) error {
			if out, _, status := runOn(a.rpc, false, "leave"); status != 0 {
				return fmt.Errorf("exit status %d: %s", status, out)
			}
			return nil
		},
		"HTTP": func(_ *busyAgent, url string) error {
			request, _ := http.NewRequest(http.MethodPost, url+"/v1/leave", nil)
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusNoContent {
				return fmt.Errorf("status %s", response.Status)
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startBusyAgent(t, "-http-addr=127.0.0.1:0", "-http-anonymous=operator")
			url := a.awaitOutput(t, `Listening on (http://\S+)`)[1]
			left := make(chan error, 1)
			go func() { left <- leave(a, url) }()
			a.awaitOutput(t, runsBacklog)
			if out, _, status := runOn(a.rpc, false, "members"); status != 0 {
				t.Errorf("a script cannot call its agent: %s", out)
			}
			a.open(t)
			testutil.Require(t, <-left)
			a.wantAllRun(t)
			a.checkExit(t, 0)
		})
	}
}

// Docker kills after 10 s, and the member would be failed if it had not left by then.
func TestQueuedEventsDoNotDelayTheLeave(t *testing.T) {
	t.Parallel()
	a := startBusyAgent(t)
	a.signals <- os.Interrupt
	a.awaitOutput(t, `Script '.*' was not run for 2 more events`)
	log := a.out.String()
	if beforeWait, _, _ := strings.Cut(log, runsBacklog); !strings.Contains(beforeWait, "EventMemberLeave: n1") {
		t.Errorf("the agent has not left first:\n%s", log)
	}
	a.checkExit(t, 0)
}

func TestSecondSignalEndsTheWaitForQueuedEvents(t *testing.T) {
	t.Parallel()
	a := startBusyAgent(t)
	a.signals <- os.Interrupt
	a.awaitOutput(t, runsBacklog)
	a.signals <- os.Interrupt
	a.awaitOutput(t, `(?:Caught signal: interrupt(?:.*\n)+.*){2}Script '.*' was not run for 2 more events`)
	a.checkExit(t, 0)
}
