package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// forcedNames is an agent that records the names of the members that it prunes.
type forcedNames struct {
	fakeBackend
	mu    sync.Mutex
	names []string
}

func (f *forcedNames) ForceLeave(ctx context.Context, name string, prune bool) error {
	err := f.fakeBackend.ForceLeave(ctx, name, prune)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil && prune {
		f.names = append(f.names, name)
	}
	return err
}

// forceOn runs serf force-leave on an agent that lists n1 as alive, and remembers the failed members.
func forceOn(t *testing.T, failed []string, args ...string) (pruned []string, out, errs string, status int) {
	local := &agent.Member{Name: "n1", Status: agent.StatusAlive}
	view := &agent.View{Local: local, Members: []*agent.Member{local}}
	for _, name := range failed {
		view.Remembered = append(view.Remembered, &agent.Member{Name: name, Status: agent.StatusFailed})
	}
	backend := new(forcedNames)
	addr := serveBackend(t, ratedBackend{backend, agent.RatedView{View: view, Quality: agent.ViewJoined}}, rpc.ServerConfig{})
	out, errs, status = runOn(addr, true, append([]string{"force-leave"}, args...)...)
	backend.mu.Lock()
	defer backend.mu.Unlock()
	return slices.Sorted(slices.Values(backend.names)), out, errs, status
}

func TestForceLeavePrunesSeveralMembers(t *testing.T) {
	const usage = "A node name must be specified to force leave.\n"
	for _, tt := range []struct {
		args, pruned string
		status       int
		out, errs    string // how they begin; empty if nothing is printed
	}{
		{"-prune b a b", "a b", 0, "", ""},
		{"-prune -- a -x", "-x a", 0, "", ""},
		{"-prune a typo", "a typo", 0, "", `warning: `},
		{"-prune a n1", "a n1", 0, "", `warning: "n1" was alive`},
		{"-prune a stuck", "a", 1, "Error pruning stuck: timed out", "hint: run serf force-leave -prune with"},
		{"a b", "", 1, usage, "hint: add -prune"},
		{"-prune a -rpc-addr=127.0.0.1:1", "", 1, usage, "hint: put flags before arguments"},
		{"-prune a b -dry-run", "", 1, usage, "hint: run serf force-leave -h"},
	} {
		pruned, out, errs, status := forceOn(t, []string{"-x", "a", "b"}, strings.Fields(tt.args)...)
		testutil.Want(t, tt.args+": pruned", strings.Join(pruned, " "), tt.pruned)
		testutil.Want(t, tt.args+": status", status, tt.status)
		begins := func(got, want string) bool { return strings.HasPrefix(got, want) && (got == "") == (want == "") }
		if !begins(out, tt.out) || !begins(errs, tt.errs) {
			t.Errorf("%s: printed %q and %q, want %q and %q", tt.args, out, errs, tt.out, tt.errs)
		}
	}
}

func TestForceLeavePrintsAnObjectForEachName(t *testing.T) {
	var names []string
	for i := range 2 * filteredNamesMax {
		names = append(names, fmt.Sprintf("web%04d", i))
	}
	pruned, out, errs, status := forceOn(t, names, append([]string{"-prune", "-format=json"}, names...)...)
	testutil.Want(t, "status", status, 0)
	testutil.Want(t, "warnings", errs, "")
	testutil.WantList(t, "pruned", pruned, names...)
	objects := json.NewDecoder(strings.NewReader(out))
	for _, name := range names {
		var got map[string]any
		testutil.Require(t, objects.Decode(&got))
		if got["node"] != name || got["status_before"] != "failed" {
			t.Fatalf("got %v, want the failed member %s", got, name)
		}
	}
}
