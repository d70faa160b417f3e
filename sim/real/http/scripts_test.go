//go:build real

package http

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// reloadScript waits for changes as the manual advises, with an ETag, wait and strict.
const reloadScript = `while :; do
    status=$(curl -sf --etag-compare tag --etag-save tag -o web.json -w '%{http_code}' \
        'http://127.0.0.1:7380/v1/members?tag=role=web&status=alive&strict&wait=60s')
    case $status in
    200) reload-my-proxy web.json ;;
    304) ;; # no change
    *) sleep 1 ;;
    esac
done
`

// The script keeps its list while its agent restarts and cannot reach the others.
func TestReloadScriptNeverGetsAnEmptyList(t *testing.T) {
	t.Parallel()
	network, dir := process.LoopbackSubnet(t), t.TempDir()
	web := startAgent(t, "web", network+".2", "-tag=role=web")
	lb := startAgent(t, "lb", network+".1", "-retry-join="+web.Bind, "-dns-addr="+network+".1")
	script := strings.ReplaceAll(reloadScript, "127.0.0.1", network+".1")
	cmd := exec.Command("bash", "-c", "reload-my-proxy() { cat \"$1\" >>reloads; }; sleep() { echo >>errors; command sleep 0.1; }\n"+script)
	cmd.Dir = dir
	shell, err := process.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-shell.PID(), syscall.SIGKILL) // with curl
		shell.Kill()
	})
	read := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(dir, name))
		return string(text)
	}
	testutil.Eventually(t, "the first reload", func() bool { return read("reloads") != "" })

	lb.Kill()
	_ = web.Signal(syscall.SIGSTOP)
	if err := lb.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(lb.Kill)
	if err := lb.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	errors := len(read("errors"))
	testutil.Eventually(t, "the script has asked again", func() bool { return len(read("errors")) > errors+2 })
	dig := func() string { return run(t, "dig", "-p7353", "@"+network+".1", "web.role.tag.serf.internal") }
	strict, _ := process.Run(lb.Command(t.Context(), "members", "-strict"))
	info := run(t, process.Ours, "info", "-rpc-addr="+lb.RPC)
	if answer := dig(); !strings.Contains(answer, "SERVFAIL") || strict.Status != 1 || !strings.Contains(info, "state = joining") {
		t.Errorf("before the join: got %s, %+v and %s", answer, strict, info)
	}
	_ = web.Signal(syscall.SIGCONT)
	testutil.Eventually(t, "DNS knows the web server", func() bool { return strings.Contains(dig(), network+".2\n") })
	run(t, process.Ours, "members", "-strict", "-rpc-addr="+lb.RPC)
	if strings.Contains(read("reloads"), `"members":[]`) {
		t.Errorf("the script has reloaded with an empty list: %s", read("reloads"))
	}
}

// Each remedy removes exactly one of the failed members.
func TestRemediesOfDoctorCanBePasted(t *testing.T) {
	t.Parallel()
	network, dir := process.LoopbackSubnet(t), t.TempDir()
	first := startAgent(t, "first", network+".1", "-profile=local")
	startAgent(t, "healthy", network+".2", "-profile=local", "-join="+first.Bind)
	names := []string{`a\'; touch ran; '$(touch ran)`, "-prune", "a\tb'; touch ran; '"}
	for i, name := range names {
		startAgent(t, name, fmt.Sprint(network, ".", 3+i), "-profile=local", "-join="+first.Bind).Kill()
	}
	if err := first.AwaitMembers(t.Context(), 2, time.Minute); err != nil {
		t.Fatal(err)
	}
	for left := range slices.Backward(names) {
		result, err := process.Run(first.Command(t.Context(), "doctor"))
		if err != nil {
			t.Fatal(err)
		}
		_, arguments, _ := strings.Cut(result.Stdout, ": serf force-leave ")
		arguments, _, _ = strings.Cut(arguments, "\n")
		cmd := exec.Command("sh", "-c", process.Ours+" force-leave "+arguments)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "SERF_RPC_ADDR="+first.RPC)
		err = cmd.Run()
		failed := run(t, process.Ours, "members", "-status=failed", "-rpc-addr="+first.RPC)
		if files, _ := os.ReadDir(dir); err != nil || len(files) > 0 || strings.Count(failed, "failed") != left {
			t.Fatalf("got %v, the files %v and the failed members\n%safter the remedy in\n%s", err, files, failed, result.Stdout)
		}
	}
}
