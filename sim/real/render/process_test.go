//go:build real

package render

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func withFlags(flags ...string) func(*exec.Cmd) {
	return func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, flags...) }
}

func TestListOutlivesTheReaderOfItsLog(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(r, w *os.File){
		"closed": func(r, _ *os.File) { r.Close() },
		"stalled": func(_, w *os.File) {
			const setPipeSize = 1031 // F_SETPIPE_SZ
			size, _, _ := syscall.Syscall(syscall.SYS_FCNTL, w.Fd(), setPipeSize, 1)
			w.Write(make([]byte, size))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			webs := process.NewCluster(t).Start(2, process.Ours, portTag)
			reader, writer, err := os.Pipe()
			testutil.Require(t, err)
			defer reader.Close()
			defer writer.Close()
			fault(reader, writer)
			repeated := withFlags("-rpc-timeout=20s", "-rpc-timeout=30s") // for a warning
			r := startRenderer(t, webs[0].RPC, t.TempDir(), "none", repeated, func(cmd *exec.Cmd) { cmd.Stderr = writer })
			r.awaitList("n1 n2")
			webs[1].MustRun(t, "tags", "-delete=port_http")
			r.awaitList("n1")
			status, err := r.Stop(syscall.SIGTERM, process.Timeout)
			testutil.Require(t, err)
			testutil.Want(t, "exit status", status, 0)
		})
	}
}

func TestJournalGetsPriorities(t *testing.T) {
	t.Parallel()
	a := process.NewCluster(t).Start(1, process.Ours, portTag)[0]
	journal, err := os.Create(filepath.Join(t.TempDir(), "journal"))
	testutil.Require(t, err)
	defer journal.Close()
	var stat syscall.Stat_t
	testutil.Require(t, syscall.Fstat(int(journal.Fd()), &stat))
	asUnit := func(cmd *exec.Cmd) {
		cmd.Stderr, cmd.Env = journal, append(os.Environ(), fmt.Sprintf("JOURNAL_STREAM=%d:%d", stat.Dev, stat.Ino))
	}
	r := startRenderer(t, a.RPC, t.TempDir(), "none", asUnit, withFlags("-reload=false", "-check=unused=none"))
	startRenderer(t, a.RPC, t.TempDir(), "wrong", asUnit)
	for _, line := range []string{
		"<6>[INFO] render: wrote", "<4>[WARN] render: the template does not use", "<3>[ERR] render: cannot reload",
		"<4>Warning: -reload is repeated", "<3>Error: invalid check",
	} {
		r.await(line, func() bool {
			content, _ := os.ReadFile(journal.Name())
			return strings.Contains("\n"+string(content), "\n"+line)
		})
	}
}

func TestProcessOneReapsTheDaemonsOfReloads(t *testing.T) {
	t.Parallel()
	a := process.NewCluster(t).Start(1, process.Ours, portTag)[0]
	const script = `orphan=$(sleep 0.1 >/dev/null & echo $!); while [ -e /proc/$orphan ]; do sleep 0.05; done; exit 3`
	unshare, err := exec.LookPath("unshare")
	testutil.Require(t, err)
	r := startRenderer(t, a.RPC, t.TempDir(), "none", withFlags("-reload="+script), func(cmd *exec.Cmd) {
		cmd.Path, cmd.Args = unshare, append([]string{"unshare", "--pid", "--mount-proc", "--kill-child"}, cmd.Args...)
	})
	r.awaitLog("cannot reload: the command failed with exit status 3")
}

func TestMetricNamesAServiceWithoutServers(t *testing.T) {
	t.Parallel()
	dir := testutil.ShortTempDir(t)
	socket, out := filepath.Join(dir, "http"), filepath.Join(dir, "out")
	a := process.NewCluster(t).Start(1, process.Ours, portTag, "-http-addr=unix://"+socket)[0]
	r := startRenderer(t, a.RPC, dir, "none")
	r.awaitLog("wrote")
	process.Eventually(t, "the state has the list", func() error {
		if state, _ := os.ReadFile(filepath.Join(dir, ".out.serf")); !strings.Contains(string(state), `"InFile":["http"]`) {
			return fmt.Errorf("got %s", state)
		}
		return nil
	})
	r.Kill()
	template := filepath.Join(dir, "both")
	testutil.WriteFile(t, template, `{{service "http"}} {{service "api"}}`)
	startRenderer(t, a.RPC, dir, "none", withFlags("-template="+template, "-check=api=none"))
	want := fmt.Sprintf("serf_render_unserved{file=%q,service=\"api\"} 1\n", out)
	process.Eventually(t, "the metric", func() error {
		metrics, err := exec.Command("curl", "-sS", "--unix-socket", socket, "http://localhost/metrics").Output()
		if err == nil && !strings.Contains(string(metrics), want) {
			return fmt.Errorf("got no %s", want)
		}
		return err
	})
}

func TestAgentShowsAStuckList(t *testing.T) {
	t.Parallel()
	dir := testutil.ShortTempDir(t)
	socket, out, mended := filepath.Join(dir, "http"), filepath.Join(dir, "out"), filepath.Join(dir, "mended")
	a := process.NewCluster(t).Start(1, process.Ours, portTag, "-http-addr=unix://"+socket)[0]
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	await := func(finding, metric string) {
		t.Helper()
		process.Eventually(t, "doctor and the metrics", func() error {
			response, err := client.Get("http://localhost/metrics")
			if err != nil {
				return err
			}
			defer response.Body.Close()
			metrics, _ := io.ReadAll(response.Body)
			got := regexp.MustCompile(`(?m)^serf_render_current\{.*`).FindString(string(metrics))
			report := a.Run(t, "doctor", "-quick").Stdout
			if got != metric || !strings.Contains(report, finding) ||
				(finding == "" && strings.Contains(report, out)) {
				return fmt.Errorf("got the metric %q, and\n%s", got, report)
			}
			return nil
		})
	}
	metric := fmt.Sprintf("serf_render_current{file=%q} ", out)
	start := func() *renderer { return startRenderer(t, a.RPC, dir, "none", withFlags("-reload=test -e "+mended)) }
	r := start()
	await(out+" has been stale for", metric+"0")
	testutil.WriteFile(t, mended, "")
	await("serf render is keeping "+out+" up to date", metric+"1")
	a.Kill()
	a.MustStart(t)
	await("serf render is keeping "+out+" up to date", metric+"1")

	// Both remedies for a command that has gone work.
	r.Kill()
	await(out+" is no longer being updated", metric+"0")
	r = start()
	await("serf render is keeping "+out+" up to date", metric+"1")
	testutil.Require(t, r.Signal(syscall.SIGTERM))
	await(out+" is no longer being updated", metric+"0")
	testutil.Require(t, a.Signal(syscall.SIGHUP))
	await("", "")
}
