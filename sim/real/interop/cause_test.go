//go:build real

package interop

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"serf/sim/real/process"
)

const (
	causeKey = "-encrypt=MTExMTExMTExMTExMTExMQ=="
	otherKey = "-encrypt=MjIyMjIyMjIyMjIyMjIyMg=="
	withHTTP = "-http-addr=127.0.0.1:7380" // on a host of its own
)

type failure struct{ Cause, Detail, Reporter string }

// awaitFailure waits until the HTTP API of a lists a member as failed, and returns why.
func awaitFailure(t *testing.T, a *process.Agent, member string) failure {
	t.Helper()
	var m struct {
		Status  string
		Failure failure `json:"last_failure"`
	}
	a.AwaitLog(t, "EventMemberFailed: "+member+" ")
	eventually(t, member+" is listed as failed", func() error {
		command := append(a.Host.Wrapper(), "curl", "-sS", "--noproxy", "*", "http://127.0.0.1:7380/v1/members/"+member)
		out, err := exec.Command(command[0], command[1:]...).Output()
		if err != nil || json.Unmarshal(out, &m) != nil || m.Status != "failed" {
			return fmt.Errorf("got %s, %v", out, err)
		}
		return nil
	})
	return m.Failure
}

// watchOutput collects the output of serf watch.
type watchOutput struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (w *watchOutput) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buf.Write(b)
}

func (w *watchOutput) has(text string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !strings.Contains(w.buf.String(), text) {
		return fmt.Errorf("no %q in %q", text, &w.buf)
	}
	return nil
}

// startWatch runs our serf watch against a, and waits until it prints events.
func startWatch(t *testing.T, a *process.Agent) *watchOutput {
	t.Helper()
	out := new(watchOutput)
	cmd := a.ClientCommand(t.Context(), process.Ours, "watch")
	cmd.Stdout, cmd.Stderr = out, out
	p, err := process.Start(cmd)
	mustSucceed(t, err)
	t.Cleanup(p.Kill)
	eventually(t, "serf watch has started", func() error {
		a.MustRun(t, "event", "hello")
		return out.has("hello")
	})
	return out
}

func TestFailuresHaveTheirCause(t *testing.T) {
	t.Parallel()
	faults := []struct {
		name  string
		apply func(t *testing.T, victim *process.Agent)
		want  failure
	}{
		{"killed", func(_ *testing.T, a *process.Agent) { a.Kill() }, failure{"stopped", "refused connections", ""}},
		{"frozen", func(t *testing.T, a *process.Agent) { mustSucceed(t, a.Signal(syscall.SIGSTOP)) },
			failure{"no-response", "the agent did not reply", ""}},
		{"unplugged", func(_ *testing.T, a *process.Agent) { a.Host.SetCarrier(false) }, failure{"no-response", "its host", ""}},
		{"firewall", func(_ *testing.T, a *process.Agent) { a.Host.Filter("in reject", "out udp sport 7946 drop") },
			failure{"no-response", "its host", ""}},
		{"wrong key", func(t *testing.T, a *process.Agent) {
			a.Host.Filter("in drop") // however long the restart takes, no connection is refused
			a.Kill()
			a.Args[len(a.Args)-1] = otherKey
			a.MustStart(t)
			a.Host.Heal()
		}, failure{"key-mismatch", "a key that this agent does not have", ""}},
	}
	for _, victimSide := range []side{ours, theirs} {
		for _, f := range faults {
			t.Run(victimSide.name+"/"+f.name, func(t *testing.T) {
				t.Parallel()
				c := process.NewNetwork(t).NewCluster()
				observers := c.Start(2, process.Ours, withHTTP, causeKey)
				victim := c.Start(1, victimSide.path, causeKey)[0]
				watch := startWatch(t, observers[0])
				f.apply(t, victim)
				for _, a := range observers {
					got := awaitFailure(t, a, victim.Node)
					if got.Cause != f.want.Cause || !strings.Contains(got.Detail, f.want.Detail) || got.Reporter == a.Node {
						t.Errorf("%s: got %+v, want %+v", a.Node, got, f.want)
					}
				}
				eventually(t, "serf watch shows the cause", func() error { return watch.has("\tcause\tn3\t" + f.want.Cause + "\t") })
			})
		}
	}
}

// Our agent would suspect the member for minutes, so that the report of Debian's serf comes first.
func TestFailureNamesTheirAgentAsReporter(t *testing.T) {
	t.Parallel()
	c := process.NewNetwork(t).NewCluster()
	reporter := c.Start(1, process.Theirs)[0]
	victim, observer := c.Start(1, process.Ours)[0], c.Start(1, process.Ours, withHTTP, "-profile=wan")[0]
	watch := startWatch(t, reporter)
	mustSucceed(t, victim.Signal(syscall.SIGSTOP))
	got := awaitFailure(t, observer, victim.Node)
	if got.Reporter != reporter.Node || (got.Cause != "no-response" && got.Cause != "reported") {
		t.Errorf("got %+v, want no response or a report, from %s", got, reporter.Node)
	}
	eventually(t, "serf watch shows the failure at Debian's serf", func() error { return watch.has("\tmember-failed\tn2\t") })
	if watch.has("disconnected") == nil || watch.has("\tcause\t") == nil {
		t.Errorf("Debian's serf knows no causes, but serf watch printed %s", &watch.buf)
	}
}
