//go:build real

package conform

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"serf/sim/real/process"
)

// agentProc is an agent under test, or another command of the binary that runs in the background.
type agentProc struct {
	*process.Agent
	t              *trial
	ip             string
	stdout, stderr *process.Output // of the last start
}

// setup describes an agent. The zero value is an agent named n1 on an unused address.
type setup struct {
	node   string   // "n1"
	ip     string   // an unused address
	args   []string // additional arguments
	config string   // JSON, read before the flags
	env    []string
}

// agent starts an agent with more flags and waits until it is ready.
func (t *trial) agent(args ...string) *agentProc { return t.start(setup{args: args}) }

// start starts an agent and waits until it is ready.
func (t *trial) start(s setup) *agentProc {
	a := t.launch(s)
	a.awaitReady()
	return a
}

// launch starts an agent without waiting.
func (t *trial) launch(s setup) *agentProc {
	if s.node == "" {
		s.node = "n1"
	}
	if s.ip == "" {
		s.ip = freeAddress(t)
	}
	args := []string{"agent", "-node=" + s.node, "-bind=" + s.ip, "-rpc-addr=" + s.ip + ":7373", "-profile=local", "-log-level=debug"}
	if s.config != "" {
		file := filepath.Join(t.dir, fmt.Sprintf("%s-%s.json", s.node, s.ip))
		t.must(os.WriteFile(file, []byte(s.config), 0o600), "write configuration")
		args = append(args, "-config-file="+file)
	}
	a := t.newProc(s.node, append(args, s.args...), s.env)
	a.ip, a.RPC = s.ip, s.ip+":7373"
	a.begin()
	return a
}

// newProc prepares a command of the binary under test.
func (t *trial) newProc(node string, args, env []string) *agentProc {
	a := &agentProc{t: t, Agent: &process.Agent{Path: process.Ours, Node: node, Args: args}}
	a.Prepare = func(cmd *exec.Cmd) { cmd.Stderr, cmd.Env = a.stderr, append(os.Environ(), env...) }
	return a
}

func (a *agentProc) begin() {
	a.stdout, a.stderr = &process.Output{}, &process.Output{}
	a.Output = a.stdout
	a.t.must(a.Start(), "start the binary")
	a.t.cleanup(a.Process.Kill)
	stdout, stderr := a.stdout, a.stderr
	a.t.explain(strings.Join(a.Args, " "), func() string { return stdout.String() + stderr.String() })
}

func (a *agentProc) awaitReady() {
	a.t.must(a.AwaitReady(context.Background()), "wait until the agent is ready")
}

// restart starts the agent again after it has exited.
func (a *agentProc) restart() {
	a.status()
	a.begin()
	a.awaitReady()
}

// awaitOutput waits for a text on stdout.
func (a *agentProc) awaitOutput(text string) {
	a.t.eventually(fmt.Sprintf("%s prints %q", a.Node, text), func() (any, bool) {
		out := a.stdout.String()
		return out, strings.Contains(out, text)
	})
}

// awaitCount waits until a text was printed n times.
func (a *agentProc) awaitCount(text string, n int) {
	a.t.eventually(fmt.Sprintf("%s prints %q %d times", a.Node, text, n), func() (any, bool) {
		out := a.stdout.String()
		return out, strings.Count(out, text) >= n
	})
}

func (a *agentProc) signal(s syscall.Signal) { a.t.must(a.Process.Signal(s), "signal the agent") }

// reload makes the agent reload its configuration. HashiCorp Serf handles signals only some time
// after it is ready, and therefore gets a signal every second. This project's agent must handle the
// first one.
func (a *agentProc) reload() {
	a.signal(syscall.SIGHUP)
	again := time.Now().Add(time.Second)
	a.t.eventually(a.Node+" receives SIGHUP", func() (any, bool) {
		if *knownList != "ours" && time.Now().After(again) {
			a.signal(syscall.SIGHUP)
			again = again.Add(time.Second)
		}
		out := a.stdout.String()
		return out, strings.Contains(out, "==> Caught signal: hangup\n")
	})
}

// kill stops the agent like a crash.
func (a *agentProc) kill() { a.Process.Kill() }

// status waits until the process has exited and returns its status.
func (a *agentProc) status() int {
	status, err := a.Process.Wait(2 * replyTimeout)
	if err != nil {
		a.t.failf("expected: the agent exits within %s\nseen:     %v", 2*replyTimeout, err)
	}
	return status
}

func (a *agentProc) exited() bool { return !a.Process.Running() }

// gossip returns the address for packets and streams.
func (a *agentProc) gossip() string { return a.ip + ":7946" }

// addresses holds the loopback addresses that freeAddress has returned.
var addresses sync.Map

// freeAddress returns a loopback address that no other check uses. It does not try to listen there:
// a process that starts at the same time could inherit the socket and keep the port in use.
func freeAddress(t *trial) string {
	for range 100 {
		ip := fmt.Sprintf("127.%d.%d.%d", 64+rand.IntN(128), rand.IntN(256), 1+rand.IntN(254))
		if _, taken := addresses.LoadOrStore(ip, true); !taken {
			return ip
		}
	}
	t.failf("no unused loopback address found")
	return ""
}
