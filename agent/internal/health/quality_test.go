package health

import (
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/transport/envelope"
)

// viewOf returns the view of member a, in which b, c and so on have the given statuses.
func viewOf(others ...eventbus.Status) *membership.View {
	v := new(membership.View)
	for i, status := range append([]eventbus.Status{eventbus.StatusAlive}, others...) {
		v.Members = append(v.Members, &membership.Member{Name: string(rune('a' + i)), Status: status})
	}
	v.Local = v.Members[0]
	return v
}

func checkRating(t *testing.T, when string, r *Rater, quality uint8, missing ...string) {
	t.Helper()
	if got := r.Latest(); got.Quality != quality || !slices.Equal(got.Missing, missing) {
		t.Errorf("%s: got quality %d with %q missing, want %d with %q", when, got.Quality, got.Missing, quality, missing)
	}
}

func TestFailureInSilenceStartsAnIsolation(t *testing.T) {
	const alive, failed = eventbus.StatusAlive, eventbus.StatusFailed
	cfg, now := membership.DefaultLAN(), time.Unix(1000, 0)
	var failures Failures
	r := NewRater(&cfg, []string{"seed"}, false, &failures)
	r.Rate(now, viewOf())
	checkRating(t, "alone", r, Joining)
	r.NoteJoin([]string{"seed"}, []error{envelope.ErrNoKey})
	checkRating(t, "wrong key", r, Rejected)

	r.NoteContact(now)
	r.Rate(now, viewOf(alive, alive, alive, alive))
	r.Rate(now, viewOf(failed, alive, alive, alive))
	checkRating(t, "failure while in contact", r, Joined)

	now = now.Add(silenceProbes * cfg.Swim.ProbeInterval)
	failures.add("c", Failure{Cause: Stopped})
	last := viewOf(failed, failed, failed, alive)
	r.Rate(now, last)
	checkRating(t, "failures in silence", r, Isolated, "d")

	for range settleProbes + 1 {
		checkRating(t, "shortly after the contact has returned", r, Isolated, "d")
		now = now.Add(cfg.Swim.ProbeInterval)
		r.NoteContact(now)
		r.Rate(now, last)
	}
	checkRating(t, "settled", r, Joined)
}
