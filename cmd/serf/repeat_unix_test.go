//go:build unix

package main

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The test asks for the strict list in place of the script, which waits for that and then fails.
func TestHandlerRunsAgainAfterDoubtfulView(t *testing.T) {
	for name, isRefused := range map[string]func(t *testing.T, a *runningCommand) bool{
		"command": func(t *testing.T, a *runningCommand) bool {
			return exec.Command("serf", "members", "-strict", "-rpc-addr="+a.awaitOutput(t, banner)[2]).Run() != nil
		},
		"HTTP": func(t *testing.T, a *runningCommand) bool {
			response, err := http.Get(a.awaitOutput(t, `http://127\.0\.0\.1:\d+`)[0] + "/v1/members?strict")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			return response.StatusCode == http.StatusServiceUnavailable
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fifo := filepath.Join(t.TempDir(), "fifo")
			if err := exec.Command("mkfifo", fifo).Run(); err != nil {
				t.Fatal(err)
			}
			a := startAgent(program{}, "n1", "-retry-join=127.0.0.1:1", "-http-addr=127.0.0.1:0", "-log-level=debug",
				"-event-handler=member-join=if [ -p "+fifo+" ]; then cat "+fifo+"; rm "+fifo+"; exit 1; fi; cut -f1")
			defer a.stop()
			gossip := a.awaitOutput(t, banner)[1]
			script, err := os.OpenFile(fifo, os.O_WRONLY, 0) // returns when the script runs
			if err != nil {
				t.Fatal(err)
			}
			defer script.Close()
			if !isRefused(t, a) {
				t.Fatal("got a strict list before the join")
			}
			_ = script.Close()
			a.awaitOutput(t, "failed while the view was doubtful")
			b := startAgent(program{}, "n2", "-join="+gossip)
			defer b.stop()
			a.awaitOutput(t, `Event 'member-join' script output: n1\n`)
		})
	}
}
