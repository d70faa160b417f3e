//go:build unix && real

package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/cmd/internal/run/advice"
)

// Three of five servers are alive, so half of them is one server, and not two.
func TestFailedServersDoNotEnlargeABatch(t *testing.T) {
	t.Parallel()
	s := newStage(t, advice.UndoRollback)
	s.serve(5, "v1", "v2")
	for i, name := range s.servers[3:] {
		s.kill(name)
		s.awaitMembers("ci", "-status=failed", s.servers[3:4+i]...)
	}
	// The script fails if it overlaps with that of another server.
	s.write("install", `mkdir "${0%/*}/turn" || exit; sleep 2; rmdir "${0%/*}/turn"`+"\n"+installScript)
	wantAllOK := func(c *runningCommand) {
		t.Helper()
		if n := len(regexp.MustCompile(`(?m)^ok +web[123] `).FindAllString(c.out.String(), -1)); n != 3 {
			t.Errorf("%d of 3 servers are ok", n)
		}
		s.awaitUp(s.servers[:3]...)
	}
	wantAllOK(s.end(s.command("run", "-service=http -keep-going -batch=50% deploy v2"), 2))
	rollback := s.end(s.release("-batch=50% v1"), 3)
	wantAllOK(rollback)
	if later := s.printed(rollback); slices.ContainsFunc(later, func(c string) bool { return strings.Contains(c, "-batch") }) {
		t.Errorf("the command for later keeps the batch of the rollback: %q", later)
	}
}
