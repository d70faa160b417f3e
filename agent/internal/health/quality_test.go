package health

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/membership/snapshot"
	"serf/sim/testutil"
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

func TestViewIsJoiningWhileThereIsSomethingToWaitFor(t *testing.T) {
	cfg, seeds := membership.DefaultLAN(), []string{"self", "other"}
	first := NewRater(&cfg, nil, false, nil)
	checkRating(t, "nothing configured", first, Joined)
	first.Rate(time.Time{}, viewOf(eventbus.StatusFailed))
	checkRating(t, "a member that was never seen alive", first, Joined)
	checkRating(t, "peers expected", NewRater(&cfg, nil, true, nil), Joining)

	r := NewRater(&cfg, seeds, false, nil)
	r.NoteJoin(seeds, []error{errors.New("refused")})
	checkRating(t, "no agent at a seed", r, Joining)
	r.NoteJoin(seeds[:1], nil)
	checkRating(t, "one seed is this agent", r, Joining)
	r.NoteJoin(seeds[1:], []error{envelope.ErrNoKey})
	r.Rate(time.Time{}, viewOf())
	checkRating(t, "rejected and alone", r, Rejected)
	r.NoteJoin(seeds[1:], nil)
	checkRating(t, "all seeds are this agent", r, Joined)

	r = NewRater(&cfg, seeds, false, nil)
	r.Rate(time.Time{}, viewOf(eventbus.StatusAlive))
	r.NoteJoin(seeds, []error{envelope.ErrNoKey})
	checkRating(t, "rejected after the first join", r, Joined)
}

func TestMembersOfTheSnapshotAreMissingUntilTheyAreGone(t *testing.T) {
	cfg := membership.DefaultLAN()
	cfg.Swim.Name = "a"
	cfg.Recovered = &snapshot.Recovered{Alive: []snapshot.JoinTarget{{Name: "c"}, {Name: "a"}, {}}, Failed: []snapshot.JoinTarget{{Name: "b"}, {Name: "c"}}}
	r := NewRater(&cfg, nil, false, nil)
	r.Rate(time.Time{}, viewOf())
	r.NoteGone("x")
	checkRating(t, "after the start", r, Joining, "b", "c")
	r.NoteGone("b")
	checkRating(t, "one is gone", r, Joining, "c")
	r.NoteGone("c")
	checkRating(t, "all are gone", r, Joined)
}

// Each step is a probe interval. It has a letter for each peer: alive, failed, left, or - if it is
// not listed. With "+", a message has arrived. With "~", nothing has for a long time. "=" keeps
// the view.
func TestIsolationLastsUntilItsMembersAreAccountedFor(t *testing.T) {
	for name, tt := range map[string]struct{ steps, missing string }{
		"last peer fails":              {"+a +f", "b"},
		"earlier failure":              {"+aaa +faa ~ffa", "c"},
		"failures in any order":        {"+aaa ~afa ffa", "bc"},
		"left in silence":              {"+aa ~la", ""},
		"reaped":                       {"+aa ~ff -f", "bc"},
		"one returns":                  {"+aa ~ff +af", "c"},
		"one has left":                 {"+aa ~ff lf", "c"},
		"all return":                   {"+aa ~ff +aa", ""},
		"survivor of two":              {"+a f +f +fl", "b"},
		"survivor of two has new peer": {"+a f +fa", ""},
		"survivor of three":            {"+aa ff +ffa", "bc"},
		"change during an isolation":   {"+aa ~fa +faa", "b"},
		"settled":                      {"+aa ~fa += += += += += +=", ""},
		"settled in a new view":        {"+aa ~fa += += += += += +fa", ""},
		"not settled":                  {"+aa ~fa += += += += +=", "b"},
		"silent after a long contact":  {"+aa += += += += += += ~fa =", "b"},
		"contact without a peer":       {"+a += += += += += += +f +=", "b"},
	} {
		cfg, now := membership.DefaultLAN(), time.Unix(1000, 0)
		r, view := NewRater(&cfg, nil, true, new(Failures)), viewOf()
		for step := range strings.FieldsSeq(tt.steps) {
			now = now.Add(cfg.Swim.ProbeInterval)
			switch step[0] {
			case '+':
				r.NoteContact(now)
			case '~':
				now = now.Add(time.Minute)
			}
			step = strings.TrimLeft(step, "+~")
			if step != "=" {
				view = viewOfLetters(step)
			}
			r.Rate(now, view)
			testutil.Want(t, name+": view", r.Latest().View, view)
		}
		quality := uint8(Joined)
		if tt.missing != "" {
			quality = Isolated
		}
		checkRating(t, name, r, quality, strings.Split(tt.missing, "")...)
	}
}

func viewOfLetters(letters string) *membership.View {
	var statuses []eventbus.Status
	for _, letter := range letters {
		statuses = append(statuses, map[rune]eventbus.Status{'a': eventbus.StatusAlive, 'f': eventbus.StatusFailed, 'l': eventbus.StatusLeft}[letter])
	}
	v := viewOf(statuses...)
	v.Members = slices.DeleteFunc(v.Members, func(m *membership.Member) bool { return m.Status == eventbus.StatusNone })
	return v
}

func TestAgentWithoutTCPDoesNotStayJoining(t *testing.T) {
	cfg, start, view := membership.DefaultLAN(), time.Unix(1000, 0), viewOf(eventbus.StatusAlive)
	r := NewRater(&cfg, []string{"seed"}, false, nil)
	r.AwaitPushPull(start)
	r.Rate(start.Add(pushPullTimeout-1), view)
	checkRating(t, "before the timeout", r, Joining)
	r.Rate(start.Add(pushPullTimeout), view)
	checkRating(t, "after the timeout", r, Joined)
}
