//go:build real

package conform

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"serf/sim/real/process"
)

// agentProc is an agent under test, or another command of the binary that runs in the background.
type agentProc struct {
	*process.Agent
	t              *trial
	ip             string
	env            []string
	key            []byte          // its primary key at the start, if the setup has one
	stdout, stderr *process.Output // of the last start; nil if the check must not read them
	printed        func() string   // both, to explain a failure
	exitExpected   bool
	shared         bool
}

// setup describes an agent. The zero value is an agent named n1 on an unused address.
type setup struct {
	node   string   // "n1"
	ip     string   // an unused address
	args   []string // additional arguments
	config string   // JSON, read before the flags
	env    []string
	key    []byte // the primary key that args give it; checks of the gossip ports need it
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
		s.ip = freeAddress()
	}
	args := []string{"agent", "-node=" + s.node, "-bind=" + s.ip, "-rpc-addr=" + s.ip + ":7373", "-profile=local", "-log-level=debug"}
	if s.config != "" {
		file := filepath.Join(t.dir, fmt.Sprintf("%s-%s.json", s.node, s.ip))
		t.must(os.WriteFile(file, []byte(s.config), 0o600), "write configuration")
		args = append(args, "-config-file="+file)
	}
	if slices.ContainsFunc(s.args, func(arg string) bool { return strings.HasPrefix(arg, "-join=") }) {
		t.mayExitInStall = true
	}
	a := t.newProc(s.node, append(args, s.args...), s.env)
	a.ip, a.RPC, a.key = s.ip, s.ip+":7373", s.key
	t.timeline.addAgent(a.Node, a.ip)
	a.begin()
	return a
}

// newProc prepares a command of the binary under test.
func (t *trial) newProc(node string, args, env []string) *agentProc {
	a := &agentProc{t: t, Agent: &process.Agent{Path: process.Ours, Node: node, Args: args}}
	a.env = env
	t.agents = append(t.agents, a)
	return a
}

func (a *agentProc) begin() {
	stdout, stderr := &process.Output{}, &process.Output{}
	a.Output, a.exitExpected = stdout, false
	a.printed = func() string { return stdout.String() + stderr.String() }
	if !a.t.portsOnly {
		a.stdout, a.stderr = stdout, stderr
	}
	a.Prepare = func(cmd *exec.Cmd) {
		cmd.Stderr, cmd.Env = stderr, append(os.Environ(), a.env...)
		cmd.WaitDelay = time.Second // a child can keep the output open
	}
	a.t.timeline.note("%s starts", a.Node)
	a.t.mustExecute(a.Start())
	a.watchDelays(false)
	started := a.Process
	a.t.cleanup(func() {
		if started.Running() {
			// The binary may be a script that runs the agent as its child, in its process group.
			_ = syscall.Kill(-started.PID(), syscall.SIGKILL) // fails if it has just exited
		}
		started.Kill()
	})
	a.t.explain("serf "+strings.Join(a.Args, " "), a.printed)
}

// mustExecute ends the check if the binary could not be started. No rule was tested then.
func (t *trial) mustExecute(err error) {
	if err == nil {
		return
	}
	hint := ""
	switch {
	case errors.Is(err, syscall.ENOEXEC):
		hint = "\nhint: begin a script with a line such as #!/bin/sh, or build the program for this system and processor"
	case errors.Is(err, syscall.ENOENT):
		// The suite has found the file itself before it began.
		hint = "\nhint: check that the interpreter in the line #! exists, and that the line has no Windows line ending; " +
			"for a compiled program, check its dynamic loader with ldd"
	}
	t.prepare("the program starts", func() { t.failf("expected: the program can be executed\nseen:     %v%s", err, hint) })
}

// awaitReady waits for the ports of the agent. Other checks than those of the gossip ports wait for
// the end of the banner instead, if the binary prints one, because many of them read it.
func (a *agentProc) awaitReady() {
	if !a.t.portsOnly && candidate.printsBanner {
		a.t.must(a.AwaitReady(context.Background()), "wait until the agent is ready")
		return
	}
	// HashiCorp Serf opens its gossip ports before it has an entry for itself, and its RPC port
	// afterwards.
	lacks := a.awaitPorts(process.Timeout, candidate.opensRPC)
	if lacks != "" {
		a.t.failf("expected: the agent starts\nseen:     it %s", lacks)
	}
	a.watchDelays(true)
}

// watchDelays measures the delays of the agent, in checks of the gossip ports.
func (a *agentProc) watchDelays(isReady bool) {
	if a.t.portsOnly {
		a.t.delays.watch(a.Process.PID(), isReady)
	}
}

// crashLine matches the first line of a crash in Go, Rust or Python.
var crashLine = regexp.MustCompile(`(?m)^(panic: |fatal error: |thread .* panicked|\w+(Error|Exception)\b).*`)

// lastWords quotes the line of the output that best explains an exit.
func (a *agentProc) lastWords() string {
	out := strings.TrimSpace(a.printed())
	if out == "" {
		return "It printed nothing."
	}
	return fmt.Sprintf("It printed %.200q.", cmp.Or(crashLine.FindString(out), out[strings.LastIndex(out, "\n")+1:]))
}

// restart starts the agent again after it has exited.
func (a *agentProc) restart() {
	a.status()
	a.begin()
	a.awaitReady()
}

// awaitOutput waits for a text on stdout.
func (a *agentProc) awaitOutput(text string) {
	a.t.needsInterface("the log")
	a.t.eventually(fmt.Sprintf("%s prints %q", a.Node, text), func() (any, bool) {
		out := a.stdout.String()
		return out, strings.Contains(out, text)
	})
}

// awaitCount waits until a text was printed n times.
func (a *agentProc) awaitCount(text string, n int) {
	a.t.needsInterface("the log")
	a.t.eventually(fmt.Sprintf("%s prints %q %d times", a.Node, text, n), func() (any, bool) {
		out := a.stdout.String()
		return out, strings.Count(out, text) >= n
	})
}

func (a *agentProc) signal(s syscall.Signal) {
	a.t.timeline.note("%s gets the signal %q", a.Node, s)
	a.t.must(a.Process.Signal(s), "signal the agent")
}

// reload makes the agent reload its configuration. HashiCorp Serf handles signals only some time
// after it is ready, and therefore gets a signal every second. This project's agent must handle the
// first one.
func (a *agentProc) reload() {
	a.signal(syscall.SIGHUP)
	again := time.Now().Add(time.Second)
	a.t.eventually(a.Node+" receives SIGHUP", func() (any, bool) {
		if !isOurs() && time.Now().After(again) {
			a.signal(syscall.SIGHUP)
			again = again.Add(time.Second)
		}
		out := a.stdout.String()
		return out, strings.Contains(out, "==> Caught signal: hangup\n")
	})
}

// kill stops the agent like a crash.
func (a *agentProc) kill() {
	a.exitExpected = true
	a.Process.Kill()
}

// killGroup is kill for a binary that may be a script, and run the agent as its child. It waits
// until the gossip port is free.
func (a *agentProc) killGroup() {
	_ = syscall.Kill(-a.Process.PID(), syscall.SIGKILL) // fails if it has just exited
	a.kill()
	a.t.expect(process.Poll(replyTimeout, pollInterval, func() bool { return !accepts(a.gossip()) }),
		"a killed agent closes its ports", plain("they are still open"))
}

// status waits until the process has exited and returns its status.
func (a *agentProc) status() int {
	a.exitExpected = true
	status, err := a.Process.Wait(2 * replyTimeout)
	if err != nil {
		a.t.failf("expected: the agent exits within %s\nseen:     %v", 2*replyTimeout, err)
	}
	return status
}

func (a *agentProc) exited() bool { return !a.Process.Running() }

// gossip returns the address for packets and streams.
func (a *agentProc) gossip() string { return a.ip + ":7946" }

func (a *agentProc) udpAddr() net.Addr {
	return net.UDPAddrFromAddrPort(netip.MustParseAddrPort(a.gossip()))
}

// Loopback addresses are numbered from 127.64.0.1, without those that end in 0 or 255. A run takes
// consecutive ones after a random start. With random ones, concurrent runs would often share one.
const addressCount = 128 * 256 * 254

var (
	firstAddress  = rand.Int64N(addressCount)
	usedAddresses atomic.Int64
)

// freeAddress returns a loopback address that no other check uses. It does not try to listen there:
// a process that starts at the same time could inherit the socket and keep the port in use.
func freeAddress() string {
	n := (firstAddress + usedAddresses.Add(1)) % addressCount
	return fmt.Sprintf("127.%d.%d.%d", 64+n/254/256, n/254%256, 1+n%254)
}
