//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// writeLister writes a program for serf prune.
func writeLister(t *testing.T, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "list-hosts")
	// A process that another test starts now would keep the file open, and so not executable.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	testutil.Require(t, os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o755))
	return path
}

func TestPruneRemovesAndPrintsMembers(t *testing.T) {
	t.Parallel()
	stop := func(a *runningCommand) {
		a.stop()
		<-a.exited
	}
	// n1 is a server without releases.
	n1 := startAgent(program{}, "n1", "-tag=role=web", "-tag=port_http=80")
	defer stop(n1)
	addrs := n1.awaitOutput(t, banner)
	departed := map[string]string{"c d": "web", "-v": "web", "w1": "worker"}
	var agents []*runningCommand
	for name, role := range departed {
		a := startAgent(program{}, name, "-tag=role="+role, "-join="+addrs[1])
		defer stop(a)
		a.awaitOutput(t, banner)
		agents = append(agents, a)
	}
	for _, a := range agents {
		a.signals <- os.Interrupt
	}
	left := func() string {
		out, _, _ := runOn(addrs[2], false, "members", "-status=left", "-columns=name")
		return out
	}
	testutil.Eventually(t, "all have left", func() bool { return left() == "-v\nc d\nw1\n" })

	lister := writeLister(t, "echo N1.example.com; echo c d:stopped")
	for _, step := range []struct {
		args      []string
		status    int
		out, left string
	}{
		{[]string{"-dry-run", lister}, 0, "-v\nw1\n", "-v\nc d\nw1\n"},
		{[]string{lister, "-dry-run"}, 1, "Specify one program", "-v\nc d\nw1\n"},
		{[]string{"-tag=role=web", "-tag=role=worker", lister}, 1, "-tag role was given twice", "-v\nc d\nw1\n"},
		{[]string{"-tag=role=", lister}, 1, "-tag role has no value", "-v\nc d\nw1\n"},
		{[]string{"no-such lister"}, 1, "Nothing was pruned: cannot start no-such lister: ", "-v\nc d\nw1\n"},
		{[]string{"-tag=role=web|wo", lister}, 0, "-v\n", "c d\nw1\n"},
		{[]string{lister}, 0, "w1\n", "c d\n"},
		{[]string{lister}, 0, "", "c d\n"},
	} {
		out, errs, status := runOn(addrs[2], false, append([]string{"prune"}, step.args...)...)
		if status != step.status || !strings.HasPrefix(out, step.out) || (status == 0 && out+errs != step.out) {
			t.Errorf("serf prune %q: exit status %d, printed %q and %q, want %q", step.args, status, out, errs, step.out)
		}
		testutil.Eventually(t, fmt.Sprintf("%q are left after %q", step.left, step.args), func() bool { return left() == step.left })
	}
}

func TestPruneFailsWithTheCause(t *testing.T) {
	t.Parallel()
	rated := func(quality agent.ViewQuality) rpc.Backend {
		members := []*eventbus.Member{
			{Name: "db", Status: eventbus.StatusFailed}, {Name: "n1", Status: eventbus.StatusAlive},
			{Name: "stuck", Status: eventbus.StatusFailed}, {Name: "web", Status: eventbus.StatusFailed},
		}
		view := &membership.View{Local: members[1], Members: members}
		return ratedBackend{fakeBackend{}, agent.RatedView{View: view, Quality: quality}}
	}
	for _, tt := range []struct {
		backend      rpc.Backend
		script, want string
	}{
		{fakeBackend{}, "echo n1", "Nothing was pruned: the agent is HashiCorp Serf;"},
		{rated(agent.ViewIsolated), "echo n1", "Nothing was pruned: isolated: "},
		{rated(agent.ViewJoined), "echo n1; exit 2", "list-hosts failed: exit status 2\n"},
		{rated(agent.ViewJoined), "echo n1", "db\nweb\nError pruning stuck: timed out broadcasting node removal\n"},
	} {
		out, _, status := runOn(serveBackend(t, tt.backend, rpc.ServerConfig{}), false, "prune", writeLister(t, tt.script))
		if status != exitFailure || !strings.Contains(out, tt.want) {
			t.Errorf("exit status %d, printed %q, want %q", status, out, tt.want)
		}
	}
}

// incompleteListing is an agent whose key listing lacks the response of one member.
type incompleteListing struct{ rpc.Backend }

func (incompleteListing) ListKeys(context.Context) (*agent.KeyResult, error) {
	result := &agent.KeyResult{NumNodes: 2, NumResp: 1}
	return result, errors.New("1/2 nodes reported success")
}

func TestPruneWarnsOfAFailedListingOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	members := []*eventbus.Member{
		{Name: "db", Status: eventbus.StatusFailed}, {Name: "n1", Status: eventbus.StatusAlive},
	}
	view := agent.RatedView{View: &membership.View{Local: members[1], Members: members}}
	addr := serveBackend(t, ratedBackend{incompleteListing{fakeBackend{}}, view}, rpc.ServerConfig{})
	lister := writeLister(t, "echo n1")
	for terminal, want := range map[bool]string{
		false: "",
		true: "warning: cannot ask all agents for their failed and left members " +
			"(1/2 nodes reported success), so such a member may still block a key rotation; " +
			"run serf prune again once serf keys -list succeeds\n",
	} {
		out, errs, status := runOn(addr, terminal, "prune", lister)
		testutil.Want(t, "exit status", status, 0)
		testutil.Want(t, "pruned", out, "db\n")
		testutil.Want(t, "standard error", errs, want)
	}
}

func TestPruneReachesAHostThatWasOff(t *testing.T) {
	t.Parallel()
	home, lister := t.TempDir(), writeLister(t, "echo lb1 ci1 stopped")
	startEncrypted := func(name string, args ...string) (*runningCommand, []string) {
		a := startAgent(program{}, name, append(args, "-encrypt="+strings.Repeat("A", 22)+"==")...)
		t.Cleanup(func() {
			a.stop()
			<-a.exited
		})
		return a, a.awaitOutput(t, banner)
	}
	_, lb1 := startEncrypted("lb1")
	client, err := rpc.Dial(t.Context(), rpc.Options{Addr: lb1[2], Timeout: testTimeout})
	testutil.Require(t, err)
	defer client.Close()
	var pruned strings.Builder
	// cronJob reports whether the job has succeeded without a query, which each agent would log.
	cronJob := func() bool {
		before, err := client.Stats(t.Context())
		testutil.Require(t, err)
		p := &program{stdout: &pruned, stderr: t.Output(), shortWaits: testTimeout,
			getenv: func(name string) string { return map[string]string{"SERF_RPC_ADDR": lb1[2], "HOME": home}[name] }}
		status := p.run(t.Context(), []string{"prune", lister})
		after, err := client.Stats(t.Context())
		testutil.Require(t, err)
		return status == 0 && after["serf"]["query_time"] == before["serf"]["query_time"]
	}
	awaitObstacles := func(names ...string) {
		testutil.Eventually(t, fmt.Sprintf("%q block a rotation", names), func() bool {
			keys, err := client.ListKeys(t.Context())
			return err == nil && slices.Equal(keys.Failed, names)
		})
	}
	testutil.Eventually(t, "the job sends no query", cronJob)

	snapshot := filepath.Join(home, "snapshot")
	lines := "alive: lb1 " + lb1[1] + "\n"
	for i, name := range []string{"web3", "stopped"} {
		lines += fmt.Sprintf("# failed: %s 127.0.0.1:%d\n", name, i+1)
		lines += fmt.Sprintf("# about: %d private %q{}\n", time.Now().Unix(), name)
	}
	testutil.WriteFile(t, snapshot, lines)
	startEncrypted("ci1", "-snapshot="+snapshot)
	awaitObstacles("stopped", "web3")
	known, err := client.Known(t.Context(), rpc.Selection{Status: "failed", Private: true})
	testutil.Require(t, err)
	testutil.Want(t, "failed members on lb1", len(known), 0)
	testutil.Eventually(t, "the job sends no query again", cronJob)
	if !strings.Contains(pruned.String(), "web3\n") {
		t.Fatalf("printed %q, want web3", &pruned)
	}
	awaitObstacles("stopped")
}

func TestPruneCreatesNoHomeDirectory(t *testing.T) {
	t.Parallel()
	n1 := startAgent(program{}, "n1", "-encrypt="+strings.Repeat("A", 22)+"==")
	defer n1.stop()
	addr, lister := n1.awaitOutput(t, banner)[2], writeLister(t, "echo n1")
	existing := t.TempDir()
	for home, exists := range map[string]bool{existing: true, filepath.Join(existing, "missing"): false} {
		env := map[string]string{"SERF_RPC_ADDR": addr, "HOME": home}
		p := &program{stdout: t.Output(), stderr: t.Output(), shortWaits: testTimeout,
			getenv: func(name string) string { return env[name] }}
		testutil.Want(t, "exit status", p.run(t.Context(), []string{"prune", lister}), 0)
		_, err := os.Stat(filepath.Join(home, ".cache", "serf"))
		testutil.Want(t, "a cache in "+home, err == nil, exists)
	}
}

func TestFailedPruneOfAMemberNamesForceLeave(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	members := []*eventbus.Member{{Name: "db", Status: eventbus.StatusFailed}, {Name: "n1", Status: eventbus.StatusAlive}}
	view := agent.RatedView{View: &membership.View{Local: members[1], Members: members}, Quality: agent.ViewJoined}
	addr := serveBackend(t, ratedBackend{fakeBackend{}, view}, rpc.ServerConfig{})
	for _, tt := range []struct {
		args, script string // script becomes the program db
		status       int
		hasHint      bool
	}{
		{"db", "", 1, true},
		{"-tag=role=none db", "", 1, true},
		{"no-member", "", 1, false},
		{"db", "exit 2", 1, true},
		{"-dry-run db", "echo backup done", 1, true},
		{"db", "echo n1", 0, false},
	} {
		if tt.script != "" {
			testutil.Require(t, os.Rename(writeLister(t, tt.script), filepath.Join(os.Getenv("PATH"), "db")))
		}
		out, errs, status := runOn(addr, true, strings.Fields("prune "+tt.args)...)
		if status != tt.status || strings.Contains(errs, "serf force-leave -prune") != tt.hasHint {
			t.Errorf("%+v: exit status %d, printed %q and %q", tt, status, out, errs)
		}
	}
}

func TestPruneFindsRememberedAndPrivateMembers(t *testing.T) {
	t.Parallel()
	addr, lister := withAbsent(t), writeLister(t, "echo n1")
	out, _, _ := runOn(addr, true, "prune", lister)
	testutil.Want(t, "pruned", out, "db, old\nweb2\n")
	out, errs, _ := runOn(addr, true, "prune", "-tag=role=web", lister)
	testutil.Want(t, "pruned by tags", out, "web2\n")
	testutil.Want(t, "names the member without tags", strings.Contains(errs, "does not select them: db, old;"), true)
}
