//go:build real && linux

package compat

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// site is a cluster of two web servers. The test plays their services, and their deploy scripts
// call the test. So it can count the attempts of checks instead of sleeping.
type site struct {
	cluster *process.Cluster
	hosts   []*host
	first   atomic.Pointer[host] // whose script started first
}

// host is one member of a site, with its service.
type host struct {
	*process.Agent
	site     *site
	deploys  atomic.Int32 // starts of the script
	checks   atomic.Int32 // attempts of the check
	failures atomic.Int32 // how many of the next attempts fail, if positive
}

func startSite(t *testing.T, program string, state hostState) *site {
	s := &site{cluster: process.NewCluster(t)}
	for range 2 {
		h := &host{site: s}
		server := httptest.NewServer(h.routes(state))
		t.Cleanup(server.Close)
		args := []string{
			"-tag=role=web", "-tolerated-pause=1m", "-event-handler=query:health=true",
			"-event-handler=query:deploy=" + state.scriptPrefix + "curl -sS --noproxy 127.0.0.1 --fail-with-body " + server.URL + "/deploy",
		}
		for _, service := range state.checks {
			args = append(args, fmt.Sprintf("-check=%s=%s/%[1]s", service, server.URL))
		}
		for _, tag := range state.tags {
			args = append(args, "-tag="+tag)
		}
		h.Agent = s.cluster.Add(program, args...)
		if state.hasTerminal {
			h.Prepare = onTerminal(t)
		}
		s.hosts = append(s.hosts, h)
	}
	s.cluster.Join(s.cluster.Agents...)
	s.cluster.AwaitAgreement()
	if !slices.Contains(state.tags, "drain_http=disk") {
		s.awaitServers(t)
	}
	return s
}

// awaitServers waits until http is down on no host. On a busy machine, an agent joins before its
// check has a result.
func (s *site) awaitServers(t *testing.T) {
	process.Eventually(t, "http is up", func() error {
		if down := lines(s.hosts[0].MustRun(t, "members", "-tag=down_http=80")); len(down) > 0 {
			return fmt.Errorf("down: %q", down)
		}
		return nil
	})
}

// routes serves the check of http and the deploy script. The check of any other service fails.
func (h *host) routes(state hostState) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/http", func(w http.ResponseWriter, _ *http.Request) {
		left := h.failures.Add(-1)
		h.checks.Add(1)
		if left >= 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("/deploy", func(w http.ResponseWriter, r *http.Request) {
		h.deploys.Add(1)
		h.site.first.CompareAndSwap(nil, h)
		if state.deploy != nil {
			if err := state.deploy(r.Context(), h); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
		fmt.Fprintln(w, "installed")
	})
	return mux
}

// awaitCheckResult waits until the agent has the result of a new attempt of its check. That is
// certain when the attempt after it arrives.
func (h *host) awaitCheckResult(ctx context.Context) error {
	want := h.checks.Load() + 2
	if !process.Poll(process.Timeout, 50*time.Millisecond, func() bool { return h.checks.Load() >= want || ctx.Err() != nil }) {
		return fmt.Errorf("%s does not check its service", h.Node)
	}
	return ctx.Err()
}

// serf runs a command that must succeed. Unlike MustRun, it can be called from any goroutine.
func (h *host) serf(ctx context.Context, command string, args ...string) error {
	out, err := h.Command(ctx, command, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("serf %s: %w: %s", command, err, out)
	}
	return nil
}

// onTerminal returns a function that gives a command a new controlling terminal.
func onTerminal(t *testing.T) func(*exec.Cmd) {
	open := func(path string) *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|unix.O_NOCTTY, 0)
		testutil.Require(t, err)
		t.Cleanup(func() { _ = f.Close() })
		return f
	}
	master := int(open("/dev/ptmx").Fd())
	testutil.Require(t, unix.IoctlSetPointerInt(master, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(master, unix.TIOCGPTN)
	testutil.Require(t, err)
	terminal := open(fmt.Sprint("/dev/pts/", number))
	return func(cmd *exec.Cmd) {
		cmd.Stdin, cmd.SysProcAttr = terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	}
}
