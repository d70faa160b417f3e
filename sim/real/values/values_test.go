//go:build real && linux

package values

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) { process.Suite{Parallel: 4}.Main(m.Run) }

// host is an agent with a snapshot, a handler that writes the file "handled", and "serf render".
type host struct {
	*process.Agent
	dir    string
	render *process.Process
}

func addHost(t *testing.T, c *process.Cluster) *host {
	dir := t.TempDir()
	testutil.WriteFile(t, dir+"/template", `[{{value "maintenance" "off"}}]`)
	handler := fmt.Sprintf(`-event-handler=value:maintenance=echo "[$(cat)]" >>%s/handled`, dir)
	return &host{Agent: c.Add(process.Ours, "-snapshot="+dir+"/snapshot", "-rejoin", handler), dir: dir}
}

func boot(t *testing.T, c *process.Cluster, hosts ...*host) {
	for _, h := range hosts {
		var err error
		h.render, err = process.Start(h.Command(t.Context(), "render", "-template="+h.dir+"/template", "-out="+h.dir+"/rendered"))
		testutil.Require(t, err)
		t.Cleanup(h.render.Kill)
		c.Join(h.Agent)
	}
}

// cutPower also removes what the handler and the template have written, like a reboot in /run.
func cutPower(t *testing.T, hosts ...*host) {
	for _, h := range hosts {
		h.Kill()
		h.render.Kill()
		testutil.Require(t, os.Remove(h.dir+"/handled"))
		testutil.Require(t, os.Remove(h.dir+"/rendered"))
	}
}

func (h *host) read(name string) string {
	content, _ := os.ReadFile(filepath.Join(h.dir, name))
	return string(content)
}

func awaitValue(t *testing.T, handled, rendered string, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		process.Eventually(t, "the value on "+h.Node, func() error {
			if !strings.HasSuffix(h.read("handled"), "["+handled+"]\n") || h.read("rendered") != "["+rendered+"]" {
				return fmt.Errorf("the handler got %q, and the file has %q", h.read("handled"), h.read("rendered"))
			}
			return nil
		})
		testutil.Want(t, "-get on "+h.Node, h.MustRun(t, "values", "-get", "maintenance"), handled+"\n")
	}
}

func TestEveryHostEndsWithTheValue(t *testing.T) {
	t.Parallel()
	c := process.NewCluster(t)
	a, b, off := addHost(t, c), addHost(t, c), addHost(t, c)
	boot(t, c, a, b, off)
	c.AwaitAgreement()
	awaitValue(t, "", "off", a, b, off)

	cutPower(t, off)
	const wantOutput = `^maintenance is now "on"; it was not set\nMembers that have the change: 2\n` +
		`(.+\n)+Members that may still use previous values: n3 \((not responding|failed)\)\n$`
	if output := a.MustRun(t, "values", "-set", "maintenance=on"); !regexp.MustCompile(wantOutput).MatchString(output) {
		t.Errorf("the output is %q", output)
	}
	added := addHost(t, c)
	all := []*host{a, b, off, added}
	boot(t, c, off, added)
	awaitValue(t, "on", "on", all...)
	testutil.Want(t, "the runs on the new host", added.read("handled"), "[on]\n")

	cutPower(t, all...)
	boot(t, c, added, off, b, a)
	awaitValue(t, "on", "on", all...)
	c.AwaitAgreement()

	cutPower(t, off)
	a.MustRun(t, "values", "-delete", "maintenance")
	boot(t, c, off)
	awaitValue(t, "", "off", all...)
	testutil.Want(t, "the runs on the host with the old disk", off.read("handled"), "[]\n")

	const text = `"$(touch injected)" <b>`
	b.MustRun(t, "values", "-set", "maintenance="+text)
	awaitValue(t, text, "off", all...)
}

func TestReloadStartsANewHandler(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testutil.WriteFile(t, dir+"/config.json", "{}")
	a := process.NewCluster(t).Start(1, process.Ours, "-config-file="+dir+"/config.json", "-snapshot="+dir+"/snapshot")[0]
	a.MustRun(t, "values", "-set", "x=on")
	testutil.WriteFile(t, dir+"/config.json", fmt.Sprintf(`{"event_handlers": ["value:x=cat >%s/$SERF_VALUE_NAME"]}`, dir))
	testutil.Require(t, a.Signal(syscall.SIGHUP))
	testutil.Eventually(t, "the handler has run", func() bool { return (&host{dir: dir}).read("x") == "on\n" })
}

func TestFullDiskGivesStatus2(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testutil.NeedFeature(t, "mounts", syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"))
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	a := process.NewCluster(t).Start(1, process.Ours, "-snapshot="+dir+"/snapshot")[0]
	a.MustRun(t, "values", "-set", "x=old")
	if err := os.WriteFile(dir+"/filler", make([]byte, 1<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	if r := a.Run(t, "values", "-set", "x=new"); r.Status != 2 || !strings.Contains(r.Stdout, "could still be lost") {
		t.Errorf("got %+v", r)
	}
	testutil.Want(t, "the value", a.MustRun(t, "values", "-get", "x"), "new\n")
	for command, want := range map[string]string{"info": "file_error = ", "doctor": "cannot save values"} {
		if r := a.Run(t, command); !strings.Contains(r.Stdout, want) {
			t.Errorf("%s: got %+v, want %q", command, r, want)
		}
	}
	testutil.Require(t, os.Remove(dir+"/filler"))
	testutil.Eventually(t, "the value is saved", func() bool { return strings.Contains((&host{dir: dir}).read("snapshot.values"), `"new"`) })
}
