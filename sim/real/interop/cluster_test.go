//go:build real

package interop

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// network is a configuration of all agents of a cluster.
type network struct {
	name string
	args []string
}

// Keys of 16 and 32 bytes in base64.
const (
	key16 = "AAECAwQFBgcICQoLDA0ODw=="
	key32 = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
)

var networks = []network{
	{"plain", nil},
	{"plain-uncompressed", []string{"-disable-compression"}},
	{"key16", []string{"-encrypt=" + key16}},
	{"key16-uncompressed", []string{"-encrypt=" + key16, "-disable-compression"}},
	{"key32", []string{"-encrypt=" + key32}},
	{"key32-uncompressed", []string{"-encrypt=" + key32, "-disable-compression"}},
}

// TestMixedClusterLifeCycle tests joins, crashes, restarts and leaves of two agents of each side.
func TestMixedClusterLifeCycle(t *testing.T) {
	t.Parallel()
	for _, n := range networks {
		t.Run(n.name, func(t *testing.T) {
			t.Parallel()
			lifeCycle(t, n.args)
		})
	}
}

func lifeCycle(t *testing.T, args []string) {
	with := func(tag string) []string { return append([]string{"-tag", "role=" + tag}, args...) }
	o1, o2 := start(t, ours, "ours1", with("web")...), start(t, ours, "ours2", with("db")...)
	t1, t2 := start(t, theirs, "theirs1", with("web")...), start(t, theirs, "theirs2", with("db")...)
	all := []*agent{o1, o2, t1, t2}

	// Join in both directions, each with the client of the other side.
	checkJoined(t, o1.must(t, theirs, "join", t1.Bind))
	checkJoined(t, t2.must(t, ours, "join", o1.Bind))
	checkJoined(t, o2.must(t, ours, "join", t2.Bind))
	awaitMembers(t, all, map[string]string{"ours1": "alive", "ours2": "alive", "theirs1": "alive", "theirs2": "alive"})
	checkTags(t, all)

	// Crash and restart an agent of each side.
	for _, victim := range []*agent{t2, o2} {
		victim.Kill()
		rest := without(all, victim)
		awaitMembers(t, rest, statuses(all, victim, "failed"))
		victim.MustStart(t)
		checkJoined(t, victim.must(t, ours, "join", o1.Bind))
		awaitMembers(t, all, statuses(all, nil, ""))
	}

	// Leave by a client of the other side and by a signal.
	joinedAgain := func(a *agent) {
		a.MustStart(t)
		checkJoined(t, a.must(t, a.side, "join", o1.Bind))
		awaitMembers(t, all, statuses(all, nil, ""))
	}
	t2.must(t, ours, "leave")
	checkExit(t, t2, 0)
	awaitMembers(t, without(all, t2), statuses(all, t2, "left"))
	joinedAgain(t2)
	o2.must(t, theirs, "leave")
	checkExit(t, o2, 0)
	awaitMembers(t, without(all, o2), statuses(all, o2, "left"))
	joinedAgain(o2)
	if err := o2.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	checkExit(t, o2, 0)
	awaitMembers(t, without(all, o2), statuses(all, o2, "left"))
	joinedAgain(o2)

	// Force-leave a crashed agent from the other side.
	for victim, by := range map[*agent]*agent{t2: o1, o2: t1} {
		victim.Kill()
		rest := without(all, victim)
		awaitMembers(t, rest, statuses(all, victim, "failed"))
		other := ours
		if by.side == ours {
			other = theirs
		}
		by.must(t, other, "force-leave", victim.Node)
		awaitMembers(t, rest, statuses(all, victim, "left"))
		joinedAgain(victim)
	}
}

// TestThirtyMixedMembersConverge starts 15 of each side, chained by joins across the sides.
func TestThirtyMixedMembersConverge(t *testing.T) {
	t.Parallel()
	var all []*agent
	want := make(map[string]string)
	for i := range 30 {
		s := ours
		if i%2 == 1 {
			s = theirs
		}
		a := start(t, s, fmt.Sprintf("m%02d-%s", i, s.name))
		if i > 0 {
			checkJoined(t, a.must(t, s, "join", all[i/2].Bind))
		}
		all = append(all, a)
		want[a.Node] = "alive"
	}
	awaitMembers(t, all, want)
}

// checkJoined checks the output of a join with one address.
func checkJoined(t *testing.T, out string) {
	t.Helper()
	if got, want := strings.TrimSpace(out), "Successfully joined cluster by contacting 1 nodes."; got != want {
		t.Fatalf("join printed %q, want %q", got, want)
	}
}

// checkExit waits until a exits and checks the status.
func checkExit(t *testing.T, a *agent, want int) {
	t.Helper()
	if got := a.waitExit(t); got != want {
		t.Errorf("%s (%s) exited with %d, want %d", a.Node, a.name, got, want)
	}
}

// checkTags checks the tags and filters in the members command of both sides, on every agent.
func checkTags(t *testing.T, all []*agent) {
	t.Helper()
	for _, a := range all {
		for _, s := range []side{ours, theirs} {
			got, err := a.members(t, s)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range all {
				want := "web"
				if strings.HasSuffix(m.Node, "2") {
					want = "db"
				}
				if got[m.Node].Tags["role"] != want || got[m.Node].Addr != m.Bind {
					t.Errorf("%s's client on %s lists %+v, want role %q at %s", s.name, a.Node, got[m.Node], want, m.Bind)
				}
			}
			out := a.must(t, s, "members", "-tag", "role=we.", "-status", "alive", "-name", ".*1")
			if lines := strings.Split(strings.TrimSpace(out), "\n"); len(lines) != 2 {
				t.Errorf("%s's client on %s filters %d members, want 2:\n%s", s.name, a.Node, len(lines), out)
			}
		}
	}
}

// statuses returns the status alive for all agents except one. one can be nil.
func statuses(all []*agent, one *agent, status string) map[string]string {
	want := make(map[string]string)
	for _, a := range all {
		want[a.Node] = "alive"
	}
	if one != nil {
		want[one.Node] = status
	}
	return want
}

func without(all []*agent, one *agent) []*agent {
	var rest []*agent
	for _, a := range all {
		if a != one {
			rest = append(rest, a)
		}
	}
	return rest
}
