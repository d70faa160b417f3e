//go:build real

package interop

import (
	"fmt"
	"strings"
	"testing"
)

// TestRefusedConnectionsRevealCrashesInMixedClusters kills agents of both sides. This project's
// agents detect the crashes by refused connections, and Debian's agents must apply their dead
// messages. The grace period is much shorter than the suspicion timeout, so that the two can be
// distinguished on a slow machine, too.
func TestRefusedConnectionsRevealCrashesInMixedClusters(t *testing.T) {
	t.Parallel()
	all := mixed(t, 10, "-restart-grace=1s")
	early := 0
	for _, victim := range []*agent{all[1], all[2], all[3], all[4]} {
		victim.Kill()
		rest := without(all, victim)
		awaitMembers(t, rest, statuses(all, victim, "failed"))
		for _, a := range rest {
			if strings.Contains(a.Log(), "Marking "+victim.Node+" as failed, connections refused for ") {
				early++
				break
			}
		}
		victim.MustStart(t)
		checkJoined(t, victim.must(t, victim.side, "join", all[0].Bind))
		awaitMembers(t, all, statuses(all, nil, ""))
	}
	if early == 0 {
		t.Error("no crash was detected by refused connections")
	}
}

// mixed starts a cluster in which every other agent is Debian's. The arguments are for ours.
func mixed(t *testing.T, size int, args ...string) (all []*agent) {
	for i := range size {
		s, more := ours, append([]string{"-profile=lan"}, args...)
		if i%2 == 1 {
			s, more = theirs, more[:1]
		}
		a := start(t, s, fmt.Sprintf("d%02d-%s", i, s.name), more...)
		if i > 0 {
			checkJoined(t, a.must(t, s, "join", all[0].Bind))
		}
		all = append(all, a)
	}
	awaitMembers(t, all, statuses(all, nil, ""))
	return all
}
