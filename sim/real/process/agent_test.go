//go:build unix

package process

import (
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// newFakeAgent returns an agent whose binary is this test binary.
func newFakeAgent(t *testing.T, args ...string) *Agent {
	t.Helper()
	a, err := NewAgent(os.Args[0], "n1", "127.0.0.1", args...)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv(fakeVariable, "1")
	stdin, keepOpen, err := os.Pipe() // without an end, so that the agent keeps running
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = stdin.Close(), keepOpen.Close() })
	a.Prepare = func(cmd *exec.Cmd) {
		cmd.Stdin = stdin
	}
	t.Cleanup(func() { a.Kill() })
	return a
}

func TestAgentStartsAgainAndListsMembers(t *testing.T) {
	a, out := newFakeAgent(t), &Output{}
	a.Output = out
	for range 2 {
		if err := a.Start(); err != nil {
			t.Fatal(err)
		}
		if err := a.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := a.AwaitMembers(t.Context(), 2, testTimeout); err != nil {
			t.Error(err)
		}
		a.Kill() // this ends the next wait after its first list
		if err := a.AwaitMembers(t.Context(), 3, testTimeout); err == nil {
			t.Error("two members count as three")
		}
	}
	if n := strings.Count(out.String(), readyText); n != 2 {
		t.Errorf("output has %d starts, want 2:\n%s", n, out)
	}
}

func TestEmptyListHasNoMembers(t *testing.T) {
	a := newFakeAgent(t)
	a.MustStart(t)
	a.RPC = "empty"
	if err := a.AwaitMembers(t.Context(), 0, testTimeout); err != nil {
		t.Error(err)
	}
}

func TestFailedStartQuotesOutput(t *testing.T) {
	a := newFakeAgent(t)
	if err := a.Start("-broken"); err != nil {
		t.Fatal(err)
	}
	want := "agent n1 exited (exit status 1):\n==> broken"
	if err := a.AwaitReady(t.Context()); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestWrapperRunsAgentAndClients(t *testing.T) {
	a := &Agent{Path: "serf", RPC: "127.0.0.1:7373", Wrapper: []string{"ip", "netns", "exec", "h1"}}
	want := strings.Fields("ip netns exec h1 serf members -rpc-addr=127.0.0.1:7373 -detailed")
	if got := a.Command(t.Context(), "members", "-detailed").Args; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFreeAddressesAreDifferent(t *testing.T) {
	got, err := FreeAddresses("127.0.0.1", 50)
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(got)
	if n := len(slices.Compact(got)); n != 50 {
		t.Errorf("%d different addresses, want 50", n)
	}
}

func TestGivenFlagsReplaceDefaults(t *testing.T) {
	a := newAgent("serf", "n1", "10.0.0.1:1", "10.0.0.1:2", []string{"-node=web", "-bind=0.0.0.0", "-tag", "a=b"})
	want := strings.Fields("agent -rpc-addr=10.0.0.1:2 -node=web -bind=0.0.0.0 -tag a=b")
	if !slices.Equal(a.Args, want) || a.Node != "web" {
		t.Errorf("got %s with %q, want web with %q", a.Node, a.Args, want)
	}
}

func TestLogKeepsTheNewestLines(t *testing.T) {
	a := &Agent{log: newAgentLog(nil)}
	_, _ = a.log.Write([]byte("first\n" + strings.Repeat("x\n", linesMax) + "last\n"))
	if log := a.Log(); len(a.log.lines) > linesMax || strings.HasPrefix(log, "first") || !strings.HasSuffix(log, "x\nlast\n") {
		t.Errorf("%d lines, ending with %q", len(a.log.lines), a.Tail())
	}
}

func TestOnlyAListenerOnAllAddressesStopsASuite(t *testing.T) {
	if ProbePorts("127.63.0.1", 0) != nil && os.Getenv("REQUIRE_TEST_TOOLS") == "" {
		t.Skip("needs the loopback addresses of Linux")
	}
	for addr, stops := range map[string]bool{"127.0.0.1:0": false, "0.0.0.0:0": true} {
		l, err := net.Listen("tcp", addr)
		must(t, err)
		defer l.Close()
		if err := CheckDefaultPorts(l.Addr().(*net.TCPAddr).Port); (err != nil) != stops {
			t.Errorf("with a listener on %s: got %v, want an error: %v", addr, err, stops)
		}
	}
}
