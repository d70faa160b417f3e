//go:build real

package render

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) {
	process.Suite{Parallel: 4, Isolated: true}.Main(process.WithEmptyHome(m.Run))
}

// renderer is a running command. Each reload adds the file as a line to another one.
type renderer struct {
	*process.Process
	t      testing.TB
	loaded string
	log    process.Output
}

// startRenderer starts the command. changes can adapt it before that.
func startRenderer(t testing.TB, rpcAddr, outDir, check string, changes ...func(*exec.Cmd)) *renderer {
	dir, out := t.TempDir(), filepath.Join(outDir, "out")
	r := &renderer{t: t, loaded: filepath.Join(dir, "loaded")}
	testutil.WriteFile(t, filepath.Join(dir, "template"), `{{range $i, $s := service "http"}}{{if $i}} {{end}}{{.Node}}{{end}}`+"\n")
	cmd := exec.Command(process.Ours, "render", "-rpc-addr="+rpcAddr, "-template="+filepath.Join(dir, "template"),
		"-check=http="+check, "-out="+out, fmt.Sprintf("-reload=cat '%s' >>'%s'", out, r.loaded))
	cmd.Stderr = &r.log
	for _, change := range changes {
		change(cmd)
	}
	var err error
	r.Process, err = process.Start(cmd)
	testutil.Require(t, err)
	t.Cleanup(r.Kill)
	return r
}

// reloads returns the list of each reload so far.
func (r *renderer) reloads() []string {
	content, _ := os.ReadFile(r.loaded)
	return strings.FieldsFunc(string(content), func(c rune) bool { return c == '\n' })
}

func (r *renderer) await(what string, condition func() bool) {
	r.t.Helper()
	if !process.Poll(process.Timeout, 10*time.Millisecond, condition) {
		r.t.Fatalf("want %s; got the reloads %q and the log:\n%s", what, r.reloads(), &r.log)
	}
}

func (r *renderer) awaitList(want string) {
	r.t.Helper()
	r.await("the list "+want, func() bool {
		lists := r.reloads()
		return len(lists) > 0 && lists[len(lists)-1] == want
	})
}

func (r *renderer) awaitLog(text string) {
	r.t.Helper()
	r.await("the log line "+text, func() bool { return strings.Contains(r.log.String(), text) })
}
