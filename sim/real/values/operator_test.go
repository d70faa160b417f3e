//go:build real && linux

package values

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// startPair starts two agents with snapshots.
func startPair(t *testing.T) (a, b *process.Agent) {
	c, dir := process.NewCluster(t), t.TempDir()
	a, b = c.Add(process.Ours, "-snapshot="+dir+"/a"), c.Add(process.Ours, "-snapshot="+dir+"/b")
	c.Join(a, b)
	c.AwaitAgreement()
	return a, b
}

func TestFailoverIsUndoneAndRestoredElsewhere(t *testing.T) {
	t.Parallel()
	a, b := startPair(t)
	a.MustRun(t, "values", "-set", "db.host=db1", "-set", "db.port=5432")
	a.MustRun(t, "values", "-set", "db.host=bd2", "-set", "db.port=5432")
	history := b.MustRun(t, "values", "-history", "-strict")
	if !regexp.MustCompile(`^\d{4}-\S+Z +db\.host +"bd2" +was "db1" +uid \d+ on n1\n`).MatchString(history) {
		t.Errorf("the history is %q", history)
	}
	b.AwaitLog(t, " on n1; it was not set before")
	b.AwaitLog(t, `Value db.host is now "bd2", set by uid `)
	testutil.Want(t, "the output", b.MustRun(t, "values", "-undo", "db.host", "-undo", "db.port"),
		"db.host is now \"db1\"; it was \"bd2\"\ndb.port is still \"5432\"\nMembers that have the change: 2\n")

	backup := a.MustRun(t, "values", "-strict", "-format=json")
	c, d := startPair(t)
	restore := c.Command(t.Context(), "values", "-import", "-")
	restore.Stdin = strings.NewReader(backup)
	if r, err := process.Run(restore); err != nil || r.Status != 0 {
		t.Fatalf("got %+v, %v", r, err)
	}
	testutil.Want(t, "the values of the new cluster", d.MustRun(t, "values"), "db.host  db1   n1\ndb.port  5432  n1\n")
	c.MustRun(t, "values", "-delete", "db.port")
	d.AwaitLog(t, "Value db.port was deleted by uid ")
}

func TestOtherUsersReadButDoNotChangeValues(t *testing.T) {
	t.Parallel()
	testutil.NeedFeature(t, "root", syscall.Chown(t.TempDir(), 33, 33))
	a, _ := startPair(t)
	a.MustRun(t, "values", "-set", "x=on")
	// The user cannot enter the directory of the build.
	dir := testutil.ShortTempDir(t)
	program, err := os.ReadFile(process.Ours)
	testutil.Require(t, err)
	testutil.Require(t, os.Chmod(dir, 0o755))
	path := filepath.Join(dir, "serf")
	syscall.ForkLock.RLock() // a concurrent child would keep the file open, and so from running
	err = os.WriteFile(path, program, 0o755)
	syscall.ForkLock.RUnlock()
	testutil.Require(t, err)
	asWWWData := func(args ...string) process.Result {
		cmd := a.ClientCommand(t.Context(), path, "values", args...)
		cmd.Dir = dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 33, Gid: 33}}
		r, err := process.Run(cmd)
		testutil.Require(t, err)
		return r
	}
	for _, args := range [][]string{{"-set=x=off"}, {"-set=x=off", "-set=y=1"}, {"-delete=x"}, {"-undo=x"}} {
		if r := asWWWData(args...); r.Status != 1 || !strings.Contains(r.Stdout, "Permission denied") {
			t.Errorf("%q: got %+v", args, r)
		}
	}
	testutil.Want(t, "the value", asWWWData("-get=x").Stdout, "on\n")
}

func TestHostWithBlockedTCPReportsThatItIsStale(t *testing.T) {
	t.Parallel()
	testutil.NeedPrograms(t, "curl")
	c := process.NewNetwork(t).NewCluster()
	for range 3 {
		c.Add(process.Ours, "-snapshot="+t.TempDir()+"/snapshot", "-http-addr=127.0.0.1:7380")
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	writer, blocked := c.Agents[0], c.Agents[2]
	awaitMetric := func(a *process.Agent, want string) {
		t.Helper()
		process.Eventually(t, want+" on "+a.Node, func() error {
			args := slices.Concat(a.Host.Wrapper(), []string{"curl", "-sS", "http://127.0.0.1:7380/metrics"})
			out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
			if !strings.Contains(string(out), "\n"+want+"\n") {
				return fmt.Errorf("the metrics lack it; curl: %v", err)
			}
			return nil
		})
	}
	writer.MustRun(t, "values", "-set", "x=old")
	blocked.Host.Filter("in tcp dport 7946 reject with tcp reset", "out tcp dport 7946 reject with tcp reset")
	writer.MustRun(t, "values", "-set", "x=new")
	awaitMetric(blocked, "serf_values_stale 1")
	awaitMetric(writer, "serf_values_stale 0")
	for command, want := range map[string]string{"info": "stale = it cannot fetch", "doctor": "may be outdated"} {
		if r := blocked.Run(t, command); !strings.Contains(r.Stdout, want) {
			t.Errorf("%s: got %+v, want %q", command, r, want)
		}
	}
	if r := blocked.Run(t, "values", "-strict", "-get", "x"); r.Status != 1 || r.Stdout != "" {
		t.Errorf("a strict read: got %+v", r)
	}
	blocked.Host.Heal()
	awaitMetric(blocked, "serf_values_stale 0")
	testutil.Want(t, "the value", blocked.MustRun(t, "values", "-get", "x"), "new\n")
}
