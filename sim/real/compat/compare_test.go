//go:build real && linux

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// attempts is how often a difference must show. A break shows each time, but a check that times
// out on a busy machine does not.
const attempts = 3

// result is what a script gets from one command.
type result struct {
	process.Result
	entries []string // the output, without what differs between two runs of one program
}

// difference has the entries that only the release prints, and those that only the working tree
// prints. Both lists are sorted.
type difference struct{ lost, added []string }

func differenceOf(old, now []string) difference {
	return difference{lost: without(old, now), added: without(now, old)}
}

// without removes one of the entries for each equal one of the others, and sorts the rest.
func without(entries, others []string) []string {
	rest := slices.Sorted(slices.Values(entries))
	for _, other := range others {
		if i := slices.Index(rest, other); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return rest
}

// check returns an error unless d is exactly what wrongResults lists for the test.
func (d difference) check(t *testing.T) error {
	want := wrongResults[*releaseCommit][t.Name()]
	if slices.Equal(d.lost, want.lost) && slices.Equal(d.added, want.added) {
		return nil
	}
	return fmt.Errorf("lost entries %q and added %q, but wrongResults lists %q and %q", d.lost, d.added, want.lost, want.added)
}

// status returns the exit status as an entry, so that wrongResults can list a wrong one.
func (r result) status() string { return fmt.Sprint("status ", r.Status) }

func (r result) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s\n%.2000s%.2000s", r.status(), r.Stdout, r.Stderr))
}

// compareRepeatedly fails the test if compare returns an error in all attempts.
func compareRepeatedly(t *testing.T, compare func() (old, now result, err error)) {
	t.Helper()
	for attempt := 1; attempt <= attempts; attempt++ {
		old, now, err := compare()
		if err == nil {
			return
		}
		t.Logf("attempt %d: %v", attempt, err)
		if attempt == attempts {
			t.Errorf("%s: %v\n\nworking tree: %v", *releaseCommit, old, now)
		}
	}
}
