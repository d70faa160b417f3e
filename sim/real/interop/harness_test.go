//go:build real

package interop

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"serf/sim/real/process"
)

const (
	// convergeTimeout is the time in which a change must reach all agents. Failure detection takes
	// about 5 s with the local profile; the rest is for a busy machine.
	convergeTimeout = process.Timeout
	pollInterval    = 150 * time.Millisecond
)

// side is one of the two implementations.
type side struct {
	name string // "ours" or "theirs"
	path string // of the serf binary
}

var ours, theirs side

func TestMain(m *testing.M) { process.Suite{Parallel: 16}.Main(func() int { return run(m) }) }

func run(m *testing.M) int {
	ours, theirs = side{"ours", process.Ours}, side{"theirs", process.Theirs}
	out, err := exec.Command(theirs.path, "version").Output()
	if err != nil || !bytes.HasPrefix(out, []byte("0.8.2-dev\n")) {
		fmt.Fprintf(os.Stderr, "%s is not Debian's serf (%q, %v); run apt-get install -y serf\n", theirs.path, out, err)
		return 1
	}
	if status := m.Run(); status != 0 {
		return status
	}
	if err := goleak.Find(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// host returns an unused loopback address.
func host(t *testing.T) string { return process.LoopbackSubnet(t) + ".1" }

// agent is an agent of one of the implementations.
type agent struct {
	side
	*process.Agent
}

// newAgent prepares an agent on an unused address.
func newAgent(t *testing.T, s side, node string, args ...string) *agent {
	t.Helper()
	return &agent{s, process.OnLoopback(t, s.path, node, append([]string{"-profile=local"}, args...)...)}
}

// start starts a new agent and waits until it is ready.
func start(t *testing.T, s side, node string, args ...string) *agent {
	t.Helper()
	a := newAgent(t, s, node, append([]string{"-log-level=debug"}, args...)...)
	a.MustStart(t)
	return a
}

// startOn starts an agent on a host. RPC uses the next port of 127.0.0.1.
func startOn(t *testing.T, s side, h *process.Host, node string, port int, args ...string) *agent {
	t.Helper()
	a := agentOn(s, h, node, port, args...)
	a.MustStart(t)
	return a
}

// agentOn prepares an agent for startOn. Without -bind in args, the agent chooses its address.
func agentOn(s side, h *process.Host, node string, port int, args ...string) *agent {
	a := h.NewAgent(s.path, node)
	a.Bind, a.RPC = fmt.Sprintf("%s:%d", h.Addr, port), fmt.Sprintf("127.0.0.1:%d", port+1)
	a.Args = append([]string{"agent", "-node=" + node, "-rpc-addr=" + a.RPC, "-log-level=debug"}, args...)
	return &agent{s, a}
}

// waitExit waits until the agent has exited and returns its status.
func (a *agent) waitExit(t *testing.T) int {
	t.Helper()
	status, err := a.Wait(convergeTimeout)
	if err != nil {
		t.Fatalf("%s (%s): %v", a.Node, a.name, err)
	}
	return status
}

// cli runs a client command of s against a. It fails the test if the command hangs or is killed.
func (a *agent) cli(t *testing.T, s side, command string, args ...string) (string, int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	cmd := a.ClientCommand(ctx, s.path, command, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() < 0 {
		t.Fatalf("%s %s against %s: %v\n%s", s.name, command, a.Node, cmp.Or(ctx.Err(), err), out)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// must is cli for a command that must succeed.
func (a *agent) must(t *testing.T, s side, command string, args ...string) string {
	t.Helper()
	out, code := a.cli(t, s, command, args...)
	if code != 0 {
		t.Fatalf("%s %s %v against %s (%s): exit %d\n%s", s.name, command, args, a.Node, a.name, code, out)
	}
	return out
}

// member is an entry in the output of members -format=json.
type member struct {
	Name   string            `json:"name"`
	Addr   string            `json:"addr"`
	Tags   map[string]string `json:"tags"`
	Status string            `json:"status"`
}

// members returns the members that a lists, with the client of s.
func (a *agent) members(t *testing.T, s side) (map[string]member, error) {
	t.Helper()
	out, code := a.cli(t, s, "members", "-format=json")
	if code != 0 {
		return nil, fmt.Errorf("members: exit %d: %s", code, out)
	}
	var list struct {
		Members []member `json:"members"`
	}
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		return nil, fmt.Errorf("members: %w in %s", err, out)
	}
	byName := make(map[string]member)
	for _, m := range list.Members {
		byName[m.Name] = m
	}
	return byName, nil
}

// awaitMembers waits until every viewer lists exactly the members in want, with these statuses.
func awaitMembers(t *testing.T, viewers []*agent, want map[string]string) {
	t.Helper()
	for _, v := range viewers {
		eventually(t, fmt.Sprintf("%s (%s) lists %v", v.Node, v.name, want), func() error {
			got, err := v.members(t, v.side)
			if err != nil {
				return err
			}
			for node, status := range want {
				if got[node].Status != status {
					return fmt.Errorf("%s is %q, want %q", node, got[node].Status, status)
				}
			}
			if len(got) != len(want) {
				return fmt.Errorf("%d members, want %d", len(got), len(want))
			}
			return nil
		})
	}
}

// eventually polls check until it returns nil. After convergeTimeout it fails the test.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	process.Await(t, convergeTimeout, pollInterval, what, check)
}

func tail(s string, lines int) string {
	all := strings.Split(s, "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
