package agentcmd

import (
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/sim/testutil"
)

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
