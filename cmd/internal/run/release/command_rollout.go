package release

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// busyBackoffMax limits the pause before a busy server is asked again.
const busyBackoffMax = 2 * time.Second

// rollout decides which servers start next, for an install or for an undo.
type rollout struct {
	batch    int
	timeout  time.Duration
	entries  []*entry // the servers without a result, sorted by name
	isHalted bool
	// isRollback reports that the version has lasted before.
	isRollback bool
	// hasWorked reports that the version has passed its check once, on any server.
	hasWorked bool
}

// entry is a server in a rollout.
type entry struct {
	server   string
	isActive bool      // a start is in progress
	wasAsked bool      // it has had a start
	since    time.Time // of the wait for the server; zero before its first start
	attempts int
	retryAt  time.Time
}

func newRollout(servers []string, o Options) *rollout {
	r := &rollout{batch: o.Batch, timeout: o.Timeout}
	for _, name := range servers {
		r.entries = append(r.entries, &entry{server: name})
	}
	return r
}

// next returns the servers that start now. A server that is down goes first, even if it went down
// while another waited: a broken release does no harm there, and the other may need it for a turn.
//
// Rule "Servers that are down go first".
func (r *rollout) next(now time.Time, targets map[string]*target) (starts []Start) {
	rank := func(e *entry) int {
		switch {
		case e.isActive:
			return 0
		case targets[e.server].status.Health == Installing && !e.wasAsked:
			// Only a start shortens the trial of a killed release, and each trial holds a turn.
			return 1
		case targets[e.server].isDown:
			return 2
		}
		return 3
	}
	order := slices.SortedStableFunc(slices.Values(r.entries), func(a, b *entry) int { return rank(a) - rank(b) })
	for n, e := range order {
		// In an outage, the first server that recovers gets all requests. It cannot last alone.
		// But a new version may itself be why a server that has served is down.
		t := targets[e.server]
		needsNoRoom := r.hasWorked && t.isDown && (r.isRollback || !t.hasServed)
		hasRoom := n < r.batch || needsNoRoom
		if !hasRoom || e.isActive || now.Before(e.retryAt) {
			continue
		}
		e.isActive, e.wasAsked, e.since = true, true, cmp.Or(e.since, now)
		start := Start{Server: e.server}
		if r.timeout > 0 {
			start.Timeout = max(r.timeout-now.Sub(e.since), time.Millisecond)
		}
		starts = append(starts, start)
	}
	return starts
}

// retry lets a busy server start again after a pause. It returns false if its time is up.
func (r *rollout) retry(now time.Time, server string, random *rand.Rand) bool {
	e := r.entries[slices.IndexFunc(r.entries, func(e *entry) bool { return e.server == server })]
	e.isActive = false
	e.attempts++
	e.retryAt = now.Add(turnBackoff(random, e.attempts, busyBackoffMax))
	return r.timeout == 0 || e.retryAt.Sub(e.since) < r.timeout
}

// remove takes out a server that has its result. The wait of the others begins again: with a batch
// that -min-up does not allow, a server may lose the turn to each of the others.
func (r *rollout) remove(now time.Time, server string) {
	r.entries = slices.DeleteFunc(r.entries, func(e *entry) bool { return e.server == server })
	for _, e := range r.entries {
		e.since, e.retryAt, e.attempts = time.Time{}, time.Time{}, 0
		if e.isActive {
			e.since = now
		}
	}
}

// halt takes out the servers that have no start in progress.
func (r *rollout) halt() {
	r.isHalted = true
	r.entries = slices.DeleteFunc(r.entries, func(e *entry) bool { return !e.isActive })
}

func (r *rollout) isDone() bool { return len(r.entries) == 0 }
