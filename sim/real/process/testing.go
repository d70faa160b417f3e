package process

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"
)

const (
	// Timeout is how long tests wait for something that takes seconds on an idle machine.
	Timeout = 60 * time.Second
	// pollInterval is the time between two checks of a condition.
	pollInterval = 50 * time.Millisecond
	// failureLinesMax is the number of lines of each agent that a failed test prints.
	failureLinesMax = 60
)

// Eventually polls check until it returns nil. It fails the test after Timeout.
func Eventually(t testing.TB, what string, check func() error) {
	t.Helper()
	Await(t, Timeout, pollInterval, what, check)
}

// Await is Eventually with another timeout and interval.
func Await(t testing.TB, timeout, interval time.Duration, what string, check func() error) {
	t.Helper()
	var err error
	if !Poll(timeout, interval, func() bool { err = check(); return err == nil }) {
		t.Fatalf("not within %v: %s: %v", timeout, what, err)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// LoopbackSubnet returns the first three numbers of IPv4 loopback addresses, such as "127.200.7".
// No other test on this host gets them until t ends. The last number can be 1 to 253.
func LoopbackSubnet(t testing.TB) string {
	t.Helper()
	var err error
	for range 100 {
		subnet := fmt.Sprintf("127.%d.%d", 192+rand.N(60), rand.N(256))
		var lock net.PacketConn // any port would do that all tests agree on
		if lock, err = net.ListenPacket("udp", subnet+".254:7254"); err == nil {
			t.Cleanup(func() { _ = lock.Close() })
			return subnet
		}
	}
	t.Fatalf("no free loopback subnet: %v", err)
	return ""
}

// OnLoopback prepares an agent on a loopback address of its own. See NewAgent for the arguments.
func OnLoopback(t testing.TB, path, node string, args ...string) *Agent {
	t.Helper()
	a, err := NewAgent(path, node, LoopbackSubnet(t)+".1", args...)
	must(t, err)
	return a
}

// Launch is Start for a test: the process is killed when t ends.
func (a *Agent) Launch(t testing.TB, args ...string) {
	t.Helper()
	must(t, a.Start(args...))
	p, log, path := a.Process, a.log, a.Path
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("last lines of %s (%s):\n%s", a.Node, path, log.tail(failureLinesMax))
		}
	})
}

// MustStart launches the agent and waits until it is ready.
func (a *Agent) MustStart(t testing.TB, args ...string) {
	t.Helper()
	a.Launch(t, args...)
	must(t, a.AwaitReady(t.Context()))
}

// Run runs a client command, such as "members", against the agent. It fails the test only if the
// command cannot be started or takes longer than Timeout.
func (a *Agent) Run(t testing.TB, command string, args ...string) Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Timeout)
	defer cancel()
	r, err := Run(a.Command(ctx, command, args...))
	if err != nil {
		t.Fatalf("serf %s %q against %s: %v\n%s%s", command, args, a.Node, err, r.Stdout, r.Stderr)
	}
	return r
}

// MustRun is Run for a command that must succeed. It returns the standard output.
func (a *Agent) MustRun(t testing.TB, command string, args ...string) string {
	t.Helper()
	r := a.Run(t, command, args...)
	if r.Status != 0 {
		t.Fatalf("serf %s %q against %s: exit status %d\n%s%s", command, args, a.Node, r.Status, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// AwaitLog waits until the agent has printed a line with text since its last start, and returns the
// first one. A final newline in text matches the end of the line.
func (a *Agent) AwaitLog(t testing.TB, text string) (found Line) {
	t.Helper()
	logged := func() (ok bool) {
		found, ok = a.log.find(time.Time{}, func(line string) bool { return strings.Contains(line+"\n", text) })
		return ok
	}
	if !Poll(Timeout, pollInterval, logged) {
		t.Fatalf("%s has not logged %q within %v", a.Node, text, Timeout)
	}
	return found
}
