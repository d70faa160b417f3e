//go:build real

package render

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const portTag = "-tag=port_http=8080"

// serve starts the web server of an agent.
func serve(t testing.TB, a *process.Agent) net.Listener {
	host, _, _ := net.SplitHostPort(a.Bind)
	listener, err := net.Listen("tcp", host+":8080")
	testutil.Require(t, err)
	t.Cleanup(func() { listener.Close() })
	go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	return listener
}

func TestListSurvivesCrashesOfBothKindsOfAgents(t *testing.T) {
	t.Parallel()
	for name, path := range map[string]string{"ours": process.Ours, "HashiCorp": process.Theirs} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := process.NewCluster(t)
			local := c.Start(1, path, "-node=lb", "-profile=local")[0]
			webs := c.Start(3, process.Ours, portTag, "-profile=local")
			first := serve(t, webs[0])
			serve(t, webs[1])
			serve(t, webs[2])
			r := startRenderer(t, local.RPC, t.TempDir(), "/")
			r.awaitList("n2 n3 n4")

			webs[0].Kill()
			r.awaitLog("is listed: the member has failed; the server's check is passing")
			webs[2].MustRun(t, "leave")
			r.awaitList("n2 n3")

			// The new agent is alone, and has no reason to doubt that.
			local.Kill()
			local.MustStart(t)
			r.awaitLog("this earlier problem is resolved: cannot get the members")
			first.Close()
			r.awaitList("n3")
			if got, want := r.reloads(), []string{"n2 n3 n4", "n2 n3", "n3"}; !slices.Equal(got, want) {
				t.Errorf("reloads: got %q, want %q\n%s", got, want, &r.log)
			}
			testutil.Require(t, r.Signal(syscall.SIGTERM))
			testutil.Want(t, "exit", r.State(), "exit status 0")
		})
	}
}

func TestFullDiskKeepsTheOldFile(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	testutil.Require(t, syscall.Mount("none", disk, "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { testutil.Require(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	out, filler := filepath.Join(disk, "out"), filepath.Join(disk, "filler")
	testutil.WriteFile(t, out, "old\n")
	if err := os.WriteFile(filler, make([]byte, 2<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: got %v", err)
	}
	a := process.NewCluster(t).Start(1, process.Ours, portTag)[0]
	r := startRenderer(t, a.RPC, disk, "none")
	r.awaitLog(".out.tmp: no space left on device")
	testutil.CheckFile(t, out, "old\n")
	testutil.Require(t, os.Remove(filler))
	r.awaitList("n1")
	r.awaitLog("this earlier problem is resolved: cannot store")
}
