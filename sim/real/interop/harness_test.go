//go:build real

package interop

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	// convergeTimeout is the time in which a change must reach all agents. Failure detection takes
	// about 5 s with the local profile; the rest is for a busy machine.
	convergeTimeout = 60 * time.Second
	pollInterval    = 150 * time.Millisecond

	install = "Debian's serf is needed as a peer: apt-get install -y serf"
)

// side is one of the two implementations.
type side struct {
	name string // "ours" or "theirs"
	path string // of the serf binary
}

var (
	ours, theirs side
	subnet       = fmt.Sprintf("127.%d", 64+rand.IntN(128))
	hosts        struct {
		sync.Mutex
		next int
	}
)

func TestMain(m *testing.M) {
	testutil.ClearSerfEnvironment()
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, "interop:", err)
		code = 1
	}
	os.Exit(code)
}

func run(m *testing.M) (int, error) {
	dir, err := os.MkdirTemp("", "serf-interop-")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir)
	ours = side{"ours", filepath.Join(dir, "serf")}
	if out, err := exec.Command("go", "build", "-tags", "codec.notfastpath", "-o", ours.path, "serf/cmd/serf").CombinedOutput(); err != nil {
		return 1, fmt.Errorf("build: %w\n%s", err, out)
	}
	path, err := exec.LookPath("/usr/bin/serf")
	if err != nil {
		return 1, fmt.Errorf("%w\n%s", err, install)
	}
	theirs = side{"theirs", path}
	out, err := exec.Command(theirs.path, "version").Output()
	if err != nil || !bytes.HasPrefix(out, []byte("0.8.2-dev\n")) {
		return 1, fmt.Errorf("%s is not the expected version (%q, %v)\n%s", path, out, err, install)
	}
	code := m.Run()
	if code == 0 {
		err = goleak.Find()
	}
	return code, err
}

// host returns an unused loopback address.
func host() string {
	hosts.Lock()
	defer hosts.Unlock()
	hosts.next++
	return fmt.Sprintf("%s.%d.%d", subnet, hosts.next/250, 1+hosts.next%250)
}

// agent is an agent of one of the implementations.
type agent struct {
	side
	*process.Agent
	log *process.Output // of the last start
}

// newAgent prepares an agent on an unused address.
func newAgent(t *testing.T, s side, node string, args ...string) *agent {
	t.Helper()
	a, err := process.NewAgent(s.path, node, host(), append([]string{"-profile=local"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	return &agent{side: s, Agent: a}
}

// start starts a new agent and waits until it is ready.
func start(t *testing.T, s side, node string, args ...string) *agent {
	t.Helper()
	a := newAgent(t, s, node, append([]string{"-log-level=debug"}, args...)...)
	a.start(t)
	return a
}

func (a *agent) start(t *testing.T) {
	t.Helper()
	a.launch(t)
	a.awaitReady(t)
}

// launch starts the agent without waiting.
func (a *agent) launch(t *testing.T) {
	t.Helper()
	log := &process.Output{}
	a.log, a.Output = log, log
	if err := a.Start(); err != nil {
		t.Fatal(err)
	}
	p := a.Process
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("log of %s (%s):\n%s", a.Node, a.name, tail(log.String(), 60))
		}
	})
}

func (a *agent) awaitReady(t *testing.T) {
	t.Helper()
	if err := a.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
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

// cli runs a client command of s against a.
func (a *agent) cli(t *testing.T, s side, command string, args ...string) (string, int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), convergeTimeout)
	defer cancel()
	cmd := a.ClientCommand(ctx, s.path, command, args...)
	out, err := cmd.CombinedOutput()
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		t.Fatalf("%s %s against %s: %v", s.name, command, a.Node, err)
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
	var err error
	if !process.Poll(convergeTimeout, pollInterval, func() bool { err = check(); return err == nil }) {
		t.Fatalf("not within %v: %s: %v", convergeTimeout, what, err)
	}
}

func tail(s string, lines int) string {
	all := strings.Split(s, "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
