//go:build real

package platforms

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const (
	exe     = `C:\Program Files\Serf\serf.exe`
	data    = `C:\ProgramData\Serf`
	install = root + "/docs/windows.md"
	// outputTimeout limits the wait for the output of a killed agent. Under Wine, a check that
	// outlives the agent keeps it open.
	outputTimeout = 5 * time.Second
)

// windows is an installation of Wine with serf.exe.
type windows struct {
	prefix string
	// system is the output of Wine's own processes and of services, with the event log.
	system *process.Output
}

func newWindows(t *testing.T) windows {
	t.Helper()
	w := windows{prefix: t.TempDir(), system: new(process.Output)}
	t.Setenv("WINEPREFIX", w.prefix)
	t.Setenv("WINEDEBUG", "-all")
	// Wine would download the first two, and write menu entries with the third.
	t.Setenv("WINEDLLOVERRIDES", "mscoree,mshtml,winemenubuilder.exe=")
	stop := func() { run(t, exec.Command("sh", "-c", "wineserver -k; wineserver -w")) }
	t.Cleanup(stop)
	// Wine's own set-up can fail on a busy host. Its server would keep a pipe open, so use a file.
	const boot = `for attempt in 1 2 3; do wine wineboot -i >"$0" 2>&1 && exit; wineserver -k; wineserver -w; done; cat "$0"; exit 1`
	run(t, exec.Command("sh", "-c", boot, filepath.Join(t.TempDir(), "boot.log")))
	stop()

	const gcc = "x86_64-w64-mingw32-gcc"
	run(t, exec.Command(gcc, "-shared", "-o", w.path(`C:\windows\system32\bcryptprimitives.dll`),
		"testdata/bcryptprimitives.c", "-lws2_32", "-lntdll"))
	run(t, exec.Command(gcc, "-o", w.path(`C:\windows\paramchange.exe`), "testdata/paramchange.c"))
	run(t, exec.Command(gcc, "-o", w.path(`C:\windows\nap.exe`), "testdata/nap.c"))
	run(t, exec.Command("install", "-D", build(t, "windows_amd64"), w.path(exe)))

	// Wine runs as long as this shell, whose output the services inherit.
	cmd := exec.Command("wine", "cmd", "/K", "echo booted")
	cmd.Env = append(os.Environ(), "WINEDEBUG=-all,+eventlog")
	cmd.Stdout, cmd.Stderr = w.system, w.system
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if _, err := process.Start(cmd); err != nil {
		t.Fatal(err)
	}
	w.awaitSystem(t, "booted")
	return w
}

// path returns the path on this host of a file on the drive C.
func (w windows) path(name string) string {
	return filepath.Join(w.prefix, "drive_c", strings.ReplaceAll(name[len("C:"):], `\`, "/"))
}

func (w windows) write(t *testing.T, name, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(w.path(name)), 0o755); err != nil {
		t.Fatal(err)
	}
	testutil.WriteFile(t, w.path(name), content)
}

func (w windows) writeJSON(t *testing.T, name string, value map[string]any) {
	t.Helper()
	content, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	w.write(t, name, string(content))
}

// try runs a program of Windows in C:\, and returns all its output, whatever its exit status is.
func (w windows) try(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), process.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "wine", args...)
	cmd.Dir = w.path(`C:\`)
	r, err := process.Run(cmd)
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, r.Stdout)
	}
	return r.Stdout + r.Stderr
}

func (w windows) awaitSystem(t *testing.T, text string) {
	t.Helper()
	if !process.Poll(process.Timeout, pollInterval, func() bool { return strings.Contains(w.system.String(), text) }) {
		t.Fatalf("no %q in the output of Wine:\n%s", text, w.system)
	}
}

func (w windows) awaitService(t *testing.T, state string) (output string) {
	t.Helper()
	if !process.Poll(process.Timeout, pollInterval, func() bool {
		output = w.try(t, "sc", "query", "serf")
		return strings.Contains(output, state)
	}) {
		t.Fatalf("got the service %s\nwant it %s\n%s", output, state, w.system)
	}
	return output
}

func TestWindows(t *testing.T) {
	w := newWindows(t)
	w.write(t, `C:\Program Files\Serf\q.bat`, "@echo script [%~1]\r\n")
	w.write(t, `C:\here.bat`, "@echo here\r\n")
	t.Run("is a full member", w.isFullMember)
	t.Run("ends the processes of programs", w.endsProcesses)
	t.Run("recognises errors of sockets", w.recognisesSocketErrors)
	t.Run("reports its start time", w.reportsStartTime)
	t.Run("validates its configuration", w.validates)
	t.Run("runs as a service", w.runsAsService)
}

func (w windows) isFullMember(t *testing.T) {
	const script = `C:\Program Files\Serf\q.bat`
	forms := []struct{ script, want string }{
		{script, "script []"}, // the only form of this path that works with HashiCorp Serf
		{`"` + script + `"`, "script []"},
		{`"` + script + `" plain`, "script [plain]"},
		{`"` + script + `" "a b"`, "script [a b]"},
		{`""` + script + `" "a b""`, "script [a b]"}, // as for cmd /C
		{`"echo whole line"`, "whole line"},
		{`here.bat`, "here"},
		{`echo "a b"`, `"a b"`},
		{`echo [%SERF_SELF_NAME%]&& echo two`, "[win]"},
	}
	var handlers []string
	for i, f := range forms {
		handlers = append(handlers, fmt.Sprintf("query:q%d=%s", i, f.script))
	}
	key := strings.TrimSpace(w.try(t, exe, "keygen"))
	w.write(t, `C:\member\key`, key)
	w.write(t, `C:\member\snapshot`, strings.Repeat("clock: 1\n", 40_000))
	w.write(t, `C:\Program Files\Serf\check.bat`, "@if exist C:\\member\\broken exit /b 1\r\n")
	w.writeJSON(t, `C:\member\serf.json`, map[string]any{
		"event_handlers": handlers, "snapshot_path": `C:\member\snapshot`,
		"encrypt_key_file": `C:\member\key`, "keyring_file": `C:\member\keyring`,
	})
	c := process.NewCluster(t)
	linux := c.Start(1, process.Ours, "-encrypt="+key, "-event-handler=query:hello=echo linux")[0]
	c.Start(1, process.Theirs, "-encrypt="+key)
	win := c.Add(exe, "-node=win", `-config-file=C:\member\serf.json`,
		"-tag=port_web=80", `-check=web=exec:"C:\Program Files\Serf\check.bat"`)
	win.Wrapper = []string{"wine"}
	win.Prepare = func(cmd *exec.Cmd) {
		cmd.Dir = w.path(`C:\`)
		cmd.WaitDelay = outputTimeout
	}
	c.Join(win)
	c.AwaitAgreement()

	for i, f := range forms {
		wants(t, linux.MustRun(t, "run", "-node=win", fmt.Sprint("q", i)), f.want)
	}
	wants(t, linux.MustRun(t, "query", "-node=win", "-timeout=30s", "q0"), "Response from 'win': script []")
	wants(t, win.MustRun(t, "run", "-node="+linux.Node, "hello"), "linux")
	testutil.Eventually(t, "the snapshot is compacted and has the members", func() bool {
		content, err := os.ReadFile(w.path(`C:\member\snapshot`))
		return err == nil && len(content) < 10_000 && strings.Contains(string(content), "alive: "+linux.Node)
	})
	awaitMember(t, linux, "-name=win", "-tag=port_web=80")
	// A busy host causes these warnings.
	slow := regexp.MustCompile(`.*(slow, execution exceeding|process stalled|no result after).*`)
	if log := slow.ReplaceAllString(win.Log(), ""); strings.Contains(log, "[WARN]") || strings.Contains(log, "[ERR]") {
		t.Errorf("got warnings:\n%s", log)
	}
	w.write(t, `C:\member\broken`, "")
	awaitMember(t, linux, "-name=win", "-tag=down_web=80")

	win.Kill()
	awaitMember(t, linux, "-name=win", "-status=failed")
	win.MustStart(t)
	win.AwaitLog(t, "Re-joined to previously known node")
	c.AwaitAgreement()
	// Wine turns the signal into Ctrl-C.
	if status, err := win.Stop(os.Interrupt, process.Timeout); status != 0 || err != nil {
		t.Errorf("after an interrupt: got exit status %d, %v, want 0", status, err)
	}
	awaitMember(t, linux, "-name=win", "-status=left")
}

// naps returns how many nap.exe have started with a file, and the IDs of those that run.
func (w windows) naps(file string) (started int, running []int) {
	content, _ := os.ReadFile(w.path(file))
	lines, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range lines {
		if line, _ := os.ReadFile(path); strings.Contains(string(line), "nap.exe\x00"+file) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			running = append(running, pid)
		}
	}
	return len(content), running
}

func (w windows) endsProcesses(t *testing.T) {
	w.write(t, `C:\leaves.bat`, "@nap.exe %1 leave\r\n")
	win := process.OnLoopback(t, exe, "win", "-tag=port_web=80", "-check-interval=2s", `-check=web=exec:C:\leaves.bat C:\check`,
		`-event-handler=query:leaves=C:\leaves.bat C:\left`, `-event-handler=query:hangs=nap.exe C:\hung`)
	win.Wrapper = []string{"wine"}
	win.Prepare = func(cmd *exec.Cmd) { cmd.WaitDelay = outputTimeout }
	win.MustStart(t)
	t.Cleanup(func() { // under Wine, they would keep the output of the agent open
		_ = win.Signal(os.Kill)
		testutil.Eventually(t, "the agent has exited", func() bool {
			_, running := w.naps(`C:\`)
			for _, pid := range running {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
			return !win.Running()
		})
	})
	await := func(file string, startedMin, want int) {
		t.Helper()
		process.Eventually(t, "the processes of "+file, func() error {
			if started, running := w.naps(file); started < startedMin || len(running) != want {
				return fmt.Errorf("%d of %d run", len(running), started)
			}
			return nil
		})
	}
	win.MustRun(t, "run", "-all", "leaves")
	win.Run(t, "run", "-all", "-timeout=1ms", "hangs")
	await(`C:\hung`, 1, 1)
	wants(t, win.MustRun(t, "run", "-all", "-stop", "hangs"), "stopped 1 script")
	await(`C:\hung`, 1, 0)
	await(`C:\check`, 3, 0)
	await(`C:\left`, 1, 1) // the background process of a handler continues
}

func (w windows) recognisesSocketErrors(t *testing.T) {
	other := process.NewCluster(t).Start(1, process.Ours)[0]
	late := process.OnLoopback(t, exe, "late", "-bind=10.94.0.1")
	wants(t, w.try(t, exe, "members", "-rpc-addr="+late.RPC), "hint: check that an agent is running")
	wants(t, w.try(t, exe, "agent", "-bind="+other.Bind, "-rpc-addr="+late.RPC), "hint: the address is in use")
	wants(t, w.try(t, exe, "doctor", "-bind="+other.Bind, "-rpc-addr="+late.RPC), "is in use", "set -bind=")

	late.Wrapper = []string{"wine"}
	late.Launch(t)
	late.AwaitLog(t, "no interface has the address 10.94.0.1")
	run(t, exec.Command("ip", "addr", "add", "10.94.0.1/32", "dev", "lo"))
	if err := late.AwaitReady(t.Context()); err != nil {
		t.Error(err)
	}
}

// Without the start time, an agent that keeps restarting hides a split from the alerts.
func (w windows) reportsStartTime(t *testing.T) {
	const addr = "127.0.0.1:17380" // the suite has its own network
	win := process.OnLoopback(t, exe, "win", "-http-addr="+addr)
	win.Wrapper = []string{"wine"}
	before := time.Now().Unix()
	win.MustStart(t)
	after := time.Now().Unix()
	// The time of the scrape must not pass as the start time.
	testutil.Eventually(t, "the next second", func() bool { return time.Now().Unix() > after })
	metrics := run(t, exec.Command("curl", "-qfsS", "http://"+addr+"/metrics"))
	_, sample, _ := strings.Cut(metrics, "\nprocess_start_time_seconds ")
	var start float64
	if _, err := fmt.Sscan(sample, &start); err != nil || int64(start) < before || int64(start) > after {
		t.Errorf("got the start time %f (%v), want %d to %d", start, err, before, after)
	}
}

func (w windows) validates(t *testing.T) {
	w.write(t, `C:\escapes.json`, `{"event_handlers": ["user=C:\tools\run.bat"]}`)
	for flag, want := range map[string]string{
		`-snapshot=C:\none\snap`:                       "failed to open snapshot",
		`-tags-file=C:\none\tags`:                      `C:\none\tags`,
		`-event-handler=C:\none\x.bat`:                 `'C:\none\x.bat' cannot be run`,
		`-event-handler="C:\no ne\x.bat" a`:            `'C:\no ne\x.bat' cannot be run`,
		`-event-handler=C:\Program Files\Serf\q.bat a`: "in quotation marks",
		`-config-file=C:\escapes.json`:                 `write \\ for each \`,
	} {
		wants(t, w.try(t, exe, "agent", "-validate", "-bind=127.0.0.1", flag), want)
	}
	got := w.try(t, exe, "agent", "-validate", "-bind=127.0.0.1", `-snapshot=C:\new`,
		`-event-handler=C:\here`, `-event-handler=%SystemRoot%\x.bat`, `-event-handler=dir/b C:\`)
	if got != "==> Configuration is valid\n" {
		t.Errorf("got %q, want a valid configuration without warnings", got)
	}
}

// runsAsService follows the manual.
func (w windows) runsAsService(t *testing.T) {
	key := strings.TrimSpace(run(t, exec.Command(process.Ours, "keygen")))
	linux := process.NewCluster(t).Start(1, process.Ours, "-encrypt="+key)[0]
	w.write(t, data+`\gossip.key`, key)
	example := testutil.ManualExample(t, install, "{\n"+`  "encrypt_key_file": "C:`)
	w.write(t, data+`\serf.json`, strings.ReplaceAll(example, "10.0.0.", "127.0.0."))
	configure := func(version string) {
		w.writeJSON(t, data+`\test.json`, map[string]any{
			"node_name": "service", "bind": "127.0.0.1", "retry_join": []string{linux.Bind}, "tags": map[string]string{"version": version},
		})
	}
	configure("1")
	w.write(t, `C:\install.bat`, testutil.ManualExample(t, install, "sc create"))
	w.try(t, "cmd", "/C", `C:\install.bat`)
	w.awaitService(t, "RUNNING")
	awaitMember(t, linux, "-name=service", "-status=alive")
	w.awaitSystem(t, "EventMemberJoin: "+linux.Node)

	configure("2")
	run(t, exec.Command("wine", "paramchange"))
	awaitMember(t, linux, "-name=service", "-tag=version=2")

	w.try(t, "sc", "stop", "serf")
	wants(t, w.awaitService(t, "STOPPED"), "WIN32_EXIT_CODE    : 0 ")
	awaitMember(t, linux, "-name=service", "-status=left")

	// The keyring of the first start is now among the configuration files.
	if _, err := os.Stat(w.path(data + `\keyring.json`)); err != nil {
		t.Fatal(err)
	}
	configure("3")
	w.writeJSON(t, data+`\z.json`, map[string]any{"keyring_file": `c:/programdata/SERF/../Serf/Keyring.JSON`})
	w.write(t, data+`\serf.json`, strings.NewReplacer("10.0.0.", "127.0.0.", "keyring.json", "overridden").Replace(example))
	w.try(t, "sc", "start", "serf")
	w.awaitService(t, "RUNNING")
	awaitMember(t, linux, "-name=service", "-status=alive", "-tag=version=3")
	w.try(t, "sc", "stop", "serf")
	w.awaitService(t, "STOPPED")

	w.write(t, data+`\wrong.json`, `{"node_nme": "x"}`)
	w.try(t, "sc", "start", "serf")
	w.awaitSystem(t, "node_nme")
	wants(t, w.awaitService(t, "STOPPED"), "SERVICE_EXIT_CODE  : 1 ")
}
