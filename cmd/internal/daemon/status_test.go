//go:build linux

package daemon

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"serf/agent"
	"serf/sim/testutil"
)

// awaitMessage reads the messages of an agent until one matches expr.
func awaitMessage(t *testing.T, manager *net.UnixConn, expr string) {
	t.Helper()
	testutil.Require(t, manager.SetReadDeadline(time.Now().Add(testutil.HangTimeout)))
	re, b := regexp.MustCompile(expr), make([]byte, 4096)
	for {
		n, err := manager.Read(b)
		if err != nil {
			t.Fatalf("no %q: %v", expr, err)
		}
		if re.Match(b[:n]) {
			return
		}
	}
}

// runManaged runs the agent n1 under a service manager. The agent calls onReady after READY=1, and
// continues when that returns.
func runManaged(t *testing.T, signals chan os.Signal, onReady func(*agent.Agent)) *net.UnixConn {
	dir := testutil.ShortTempDir(t)
	socket, path := filepath.Join(dir, "notify"), filepath.Join(dir, "agent.json")
	manager := listenManager(t, socket)
	testutil.WriteFile(t, path, `{"node_name": "n1", "bind": "127.0.0.1:0", "rpc_addr": "127.0.0.1:0"}`)
	a, err := Command{
		ConfigPaths: []string{path}, Stdout: io.Discard, Stderr: io.Discard, Signals: signals,
		Flag:   func(string) (any, bool) { return nil, false },
		Getenv: func(name string) string { return map[string]string{"NOTIFY_SOCKET": socket}[name] },
	}.process()
	testutil.Require(t, err)
	a.command.onReady = func() { onReady(a.agent) }
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		a.run(t.Context())
	}()
	t.Cleanup(func() { <-exited })
	return manager
}

// joinSecond starts the member n2, and waits until first lists it.
func joinSecond(t *testing.T, first *agent.Agent) *agent.Agent {
	config := agent.Default("n2")
	config.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	second, err := agent.Start(config)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = second.Shutdown() })
	_, err = second.Join(t.Context(), []string{first.View().Local.Addr.String()}, false)
	testutil.Require(t, err)
	testutil.Eventually(t, "n1 lists n2", func() bool { return len(first.View().Members) == 2 })
	return second
}

// With retry_join, an agent joins at the moment at which it reports that it is ready.
func TestStatusShowsMemberThatJoinsRightAfterTheStart(t *testing.T) {
	t.Parallel()
	ready := make(chan *agent.Agent, 1)
	paused, resume := context.WithCancel(t.Context())
	defer resume()
	manager := runManaged(t, make(chan os.Signal), func(a *agent.Agent) {
		ready <- a
		<-paused.Done()
	})
	awaitMessage(t, manager, `^READY=1\nSTATUS=.*, 1 alive$`)
	joinSecond(t, <-ready)
	resume()
	awaitMessage(t, manager, `^STATUS=.*, 2 alive$`)
}

func TestStatusShowsChangeThatIsUndoneAfterAReload(t *testing.T) {
	t.Parallel()
	ready, signals := make(chan *agent.Agent, 1), make(chan os.Signal, 1)
	manager := runManaged(t, signals, func(a *agent.Agent) { ready <- a })
	awaitMessage(t, manager, `^READY=1\n`)
	first := <-ready
	signals <- syscall.SIGHUP
	awaitMessage(t, manager, `^RELOADING=1\n`)
	awaitMessage(t, manager, `^READY=1\nSTATUS=.*, 1 alive$`)

	// Usually the reload reports the member first, because statusInterval has not passed.
	second := joinSecond(t, first)
	signals <- syscall.SIGHUP
	awaitMessage(t, manager, `^READY=1\nSTATUS=.*, 2 alive$`)
	go func() { _ = second.Leave(t.Context()) }()
	awaitMessage(t, manager, `^STATUS=.*, 1 alive$`)
}
