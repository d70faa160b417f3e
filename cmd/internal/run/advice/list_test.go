package advice

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestOnlyARollbackMarksAVersion(t *testing.T) {
	// The releases are in the order of time, and * marks those that a rollback has replaced.
	for _, releases := range []string{
		"v1", "v1 v2 v3", "v1 v2 v3* v2", "v1 v2 v3* v1", "v1 v2* v3* v2* v1", "v1 v2* v1 v2 v3", "v1 v2* v1 v2* v1",
		"v1 v2* v1 v3 v2", // the second try of v2 is an ordinary release
	} {
		want := strings.Fields(releases)
		slices.Reverse(want)
		history := historyOf(strings.Fields(strings.ReplaceAll(strings.Join(want, " "), "*", ""))...)
		for i, entry := range want {
			testutil.Want(t, entry+" in "+releases, Mark(history, i) == RolledBack, strings.HasSuffix(entry, "*"))
		}
	}
}

func TestLatestRollbackOfAFullHistoryHasAPlainMark(t *testing.T) {
	for _, versions := range []string{"v19 bad v19 v18 v17 v16 v15 v14 v13 v12", "v1 bad v1 v4 v1 v3 v1 v2 v1 v0", "v1 bad v8 v7 v6 v5 v4 v3 v2 v1"} {
		testutil.Want(t, versions, Mark(historyOf(strings.Fields(versions)...), 1), RolledBack)
	}
}

func TestRollbackFromAVersionThatWasAlsoWantedLongAgoHasAMark(t *testing.T) {
	history := historyOf(strings.Fields("v3 v4 v9 v8 v7 v6 v5 v4 v3 v2")...)
	testutil.Want(t, "the mark of v4", Mark(history, 1), ProbablyRolledBack)
}

// Further releases push a rollback and a second try out of the history.
func TestMarkNeverMovesToAnotherVersion(t *testing.T) {
	for _, start := range []string{"a b good bad good bad", "a b good other bad good bad"} {
		releases := strings.Fields(start)
		slices.Reverse(releases)
		var marks []string
		for n := range release.HistoryMax {
			history := historyOf(releases[:min(len(releases), release.HistoryMax)]...)
			for i, w := range history {
				if mark := Mark(history, i); mark != "" {
					marks = append(marks, w.Version+" "+mark)
				}
			}
			releases = slices.Insert(releases, 0, "v"+strconv.Itoa(n))
		}
		testutil.WantList(t, start, slices.Compact(marks), "bad rolled back", "bad probably rolled back")
	}
}

// The tests of package release check the same file against the rule that the command follows.
func TestMarksAgreeWithTheRuleOfRollbacks(t *testing.T) {
	file, err := os.ReadFile("../release/testdata/rollbacks.txt")
	testutil.Require(t, err)
	for line := range strings.Lines(string(file)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.Fields(line)
		slices.Reverse(words)
		history := historyOf(strings.Fields(strings.ReplaceAll(strings.Join(words, " "), "*", ""))...)
		for i, word := range words[:len(words)-1] {
			testutil.Want(t, word+" in "+line, isFollowedByRollback(history, i+1), strings.HasSuffix(word, "*"))
		}
	}
}

func TestListSaysWhenNoServerKnowsTheWantedVersion(t *testing.T) {
	type servers = []wire.ReleaseStatus
	const lost, remedy = "No server knows the wanted version of http", "; release again with serf release -service=http VERSION"
	const alone = "; release again with serf release -service=http -min-up=0 VERSION"
	dead := wire.ReleaseStatus{State: stateUnreachable, Error: release.DetailFailed}
	empty, serving := wire.ReleaseStatus{State: stateDown}, wire.ReleaseStatus{State: "serving"}
	const last = "web1 last had v1"
	for name, c := range map[string]struct {
		overview releasecmd.Overview
		want     string
	}{
		"the old server has failed":  {releasecmd.Overview{Servers: servers{dead, empty}, LastVersions: last}, lost + " (" + last + ")" + alone},
		"the image has some version": {releasecmd.Overview{Servers: servers{dead, serving}, LastVersions: last}, lost + " (" + last + ")" + remedy},
		"the old server was pruned":  {releasecmd.Overview{Servers: servers{empty}}, lost + alone},
		"two new servers":            {releasecmd.Overview{Servers: servers{empty, empty}}, lost + remedy},
		"a site without releases":    {releasecmd.Overview{Servers: servers{serving}}, ""},
		"no new server":              {releasecmd.Overview{Servers: servers{dead}, LastVersions: last}, ""},
		"another server knows it":    {releasecmd.Overview{Servers: servers{empty, {State: "serving", Wanted: "v1"}}}, ""},
		"another server is silent":   {releasecmd.Overview{Servers: servers{empty, {State: stateUnreachable}}}, ""},
		"a release is in progress":   {releasecmd.Overview{Servers: servers{empty}, Running: new(releasecmd.RunningRelease)}, ""},
	} {
		got := ""
		for _, line := range (Call{}).LostVersion(c.overview, "http") {
			got += line.String()
		}
		testutil.Want(t, name, got, c.want)
	}
}
