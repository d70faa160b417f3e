package run

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/agent/check"
)

// This file keeps the verdict of the checks with the run that has earned it. Checks belong to the
// member, so another run or a reload can also make them pass.

// detailPassedAfter begins the detail of a run whose checks have passed for another reason.
const detailPassedAfter = "its checks passed only after "

// credit notes what, besides the script of a run, may have made its checks pass.
type credit struct {
	ended   time.Time // of the script; zero before that
	doubt   string    // completes detailPassedAfter; empty if there is none
	early   string    // the doubt if the checks turn out to have been failing
	failing []string  // at the last look
}

// isFailing reports whether the last attempt of a check has failed.
func isFailing(c check.Status) bool { return c.FailedAt.After(c.PassedAt) }

// hasPassed reports whether all checks have passed since the script ended.
func (c *credit) hasPassed(statuses []check.Status) bool {
	return !slices.ContainsFunc(statuses, func(s check.Status) bool { return !s.PassedAt.After(c.ended) })
}

// noteRun notes that another run starts its script. That matters only while a check fails. Directly
// after the end of the first script, that is not known until the next attempt. With onlyReads, only
// failures after that script count, because it may have restarted the service.
func (c *credit) noteRun(handler string, statuses []check.Status, onlyReads bool) {
	counts := func(s check.Status) bool {
		return isFailing(s) && (!onlyReads || !c.ended.IsZero() && s.FailedAt.After(c.ended))
	}
	switch doubt := describeStart(handler); {
	case slices.ContainsFunc(statuses, counts):
		c.doubt = cmp.Or(c.doubt, doubt)
	case !c.ended.IsZero() && !c.hasPassed(statuses):
		c.early = cmp.Or(c.early, doubt)
	}
}

// noteEnd notes the end of the script of another run. It may have begun while the checks passed,
// as a rollback does that waits for a lock.
func (c *credit) noteEnd(handler string, statuses []check.Status) {
	isBroken := func(s check.Status) bool { return s.Reason != "" && s.FailedAt.After(c.ended) }
	if !c.ended.IsZero() && slices.ContainsFunc(statuses, isBroken) {
		c.doubt = cmp.Or(c.doubt, describeStart(handler))
	}
}

func describeStart(handler string) string { return fmt.Sprintf("a run of %s had started", handler) }

// look follows the checks after the script.
func (c *credit) look(statuses []check.Status) {
	for _, name := range c.failing {
		// A check that has changed begins without results.
		if !slices.ContainsFunc(statuses, func(s check.Status) bool { return s.Name == name && !s.FailedAt.IsZero() }) {
			c.doubt = cmp.Or(c.doubt, fmt.Sprintf("the failing check %s was removed or changed", name))
		}
	}
	c.failing = nil
	for _, s := range statuses {
		if isFailing(s) && s.FailedAt.After(c.ended) {
			c.failing, c.doubt = append(c.failing, s.Name), cmp.Or(c.doubt, c.early)
		}
	}
	if c.hasPassed(statuses) {
		c.early = ""
	}
}

// seemsToRead reports whether r is probably a monitoring job: it needs no signature on a member
// where the judged run does.
func seemsToRead(r, judged *record) bool { return r.reply.Signer == "" && judged.reply.Signer != "" }

// A job is routine if it has started routineStarts times within routineWindow while all was well.
// A rollback is rarer than that.
const routineStarts, routineWindow = 3, time.Hour

// routines has, by handler, the latest starts without a signature and payload while all checks passed.
type routines map[string][]time.Time

// note reports whether a job that starts now is routine. It remembers the start if all is well.
func (jobs routines) note(handler string, statuses []check.Status, now time.Time) bool {
	maps.DeleteFunc(jobs, func(_ string, starts []time.Time) bool { return now.Sub(starts[len(starts)-1]) > routineWindow })
	starts := jobs[handler]
	if !slices.ContainsFunc(statuses, isFailing) {
		jobs[handler] = append(starts[max(0, len(starts)+1-routineStarts):], now)
	}
	return len(starts) == routineStarts && now.Sub(starts[0]) <= routineWindow
}

// noteStart notes the start of the script of r in the runs that it may disturb. The caller holds
// s.mu.
func (s *Server) noteStart(r *record) {
	r.isRoutine = r.isPlain && s.routines.note(r.name, s.checks(), time.Now())
	for _, other := range s.ledger.judgedBeside(r) {
		other.credit.noteRun(r.name, s.checksOf(other.service), seemsToRead(r, other))
	}
}

// noteEnd notes the end of the script of r, whose start may have been too early to count. The end
// counts if a check has not passed since that start, or has yet to recover from the other script.
func (s *Server) noteEnd(r *record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.credit != nil {
		r.credit.ended = time.Now()
	}
	failsThroughout := func(c check.Status) bool { return isFailing(c) && c.PassedAt.Before(r.began) }
	for _, other := range s.ledger.judgedBeside(r) {
		onlyReads, statuses := seemsToRead(r, other), s.checksOf(other.service)
		wasEarly := !other.began.Before(r.began) || onlyReads && r.began.Before(other.credit.ended)
		if wasEarly && slices.ContainsFunc(statuses, failsThroughout) {
			other.credit.noteRun(r.name, statuses, onlyReads)
		}
		other.credit.noteEnd(r.name, statuses)
	}
}
