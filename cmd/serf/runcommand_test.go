package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/sim/testutil"
)

// testTimeout is the maximum time that a test waits for something.
const testTimeout = testutil.HangTimeout

// runningCommand is a command, usually "serf agent", that runs in the process of the test.
type runningCommand struct {
	out     *transcript
	signals chan os.Signal
	stop    context.CancelFunc
	exited  chan struct{}
	status  int // valid after exited
}

// start runs a command of p. Its standard error is in the same transcript as its standard output.
func start(p program, args ...string) *runningCommand {
	ctx, cancel := context.WithCancel(context.Background())
	c := &runningCommand{out: newTranscript(), signals: make(chan os.Signal, 4), stop: cancel, exited: make(chan struct{})}
	p.stdin, p.stdout, p.stderr, p.signals = strings.NewReader(""), c.out, c.out, c.signals
	p.shortWaits = cmp.Or(p.shortWaits, testTimeout)
	if p.getenv == nil {
		p.getenv = func(string) string { return "" }
	}
	go func() {
		defer close(c.exited)
		c.status = p.run(ctx, args)
	}()
	return c
}

// startAgent runs "serf agent" with args. By default, the system chooses its ports.
func startAgent(p program, name string, args ...string) *runningCommand {
	return start(p, append([]string{"agent", "-node=" + name, "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0"}, withLongTimeouts(args)...)...)
}

// withLongTimeouts adds timeouts to the flags of an agent, unless they have them. A leave with one
// peer takes most of the default timeout, and more on a busy machine.
func withLongTimeouts(args []string) []string {
	for _, prefix := range []string{"-leave-timeout=", "-broadcast-timeout="} {
		if !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, prefix) }) {
			args = append([]string{prefix + testTimeout.String()}, args...)
		}
	}
	return args
}

// stallWarning can appear between any two lines of an agent on a busy machine.
const stallWarning = "[WARN] agent: process stalled for "

// slowChecks is for an agent whose checks must pass. The interval is also their timeout.
const slowChecks = "-check-interval=1m"

// slowProbes is for an agent that must detect a failure. After a stall of one probe interval, an
// agent distrusts its probes, and on a busy machine it can stall for a second again and again.
const slowProbes = "-probe-interval=5s"

// startCommand runs a command with a terminal as standard error.
func startCommand(args ...string) *runningCommand { return start(program{terminal: true}, args...) }

// exitStatus waits until the command has exited, and returns its status.
func (a *runningCommand) exitStatus() (int, error) {
	select {
	case <-a.exited:
		return a.status, nil
	case <-time.After(testTimeout):
		return 0, fmt.Errorf("still running; output:\n%s", a.out)
	}
}

// checkExit waits until the command has exited, and checks its exit status.
func (a *runningCommand) checkExit(t *testing.T, want int) {
	t.Helper()
	if status, err := a.exitStatus(); err != nil || status != want {
		t.Errorf("exit status %d, %v, want %d; output:\n%s", status, err, want, a.out)
	}
}

// awaitOutput waits until the output matches expr and returns the match. Otherwise it ends the
// test.
func (a *runningCommand) awaitOutput(t *testing.T, expr string) []string {
	t.Helper()
	match, err := a.waitForOutput(expr)
	if err != nil {
		t.Fatal(err)
	}
	return match
}

// waitForOutput waits until the output matches expr and returns the match.
func (a *runningCommand) waitForOutput(expr string) ([]string, error) {
	re, err := regexp.Compile("(?m)" + expr)
	if err != nil {
		return nil, err
	}
	deadline := time.After(testTimeout)
	for {
		text, more := a.out.now()
		if m := re.FindStringSubmatch(text); m != nil {
			return m, nil
		}
		select {
		case <-more:
		case <-a.exited:
			if text, _ := a.out.now(); !re.MatchString(text) {
				return nil, fmt.Errorf("ended without %q; output:\n%s", expr, text)
			}
		case <-deadline:
			return nil, fmt.Errorf("no %q in the output:\n%s", expr, text)
		}
	}
}

// banner matches the output of a running agent up to its log, with its addresses.
const banner = `Bind addr: '(.+)'(?:\n.*)*?\n *RPC addr: '(.+)'(?:\n.*)*\n==> Log data will now stream in as it occurs:\n`

// transcript records the output of an agent.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
	more chan struct{} // closed by the next write
}

func newTranscript() *transcript { return &transcript{more: make(chan struct{})} }

// Write omits a line with stallWarning.
func (t *transcript) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(stallWarning)) && bytes.Count(b, []byte("\n")) == 1 {
		return len(b), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.more)
	t.more = make(chan struct{})
	return t.text.Write(b)
}

// now returns the output so far, and a channel that the next write closes.
func (t *transcript) now() (string, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String(), t.more
}

func (t *transcript) String() string {
	text, _ := t.now()
	return text
}
