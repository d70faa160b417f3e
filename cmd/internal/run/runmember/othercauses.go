package runmember

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/wire"
)

// A deploy breaks a service and waits for the checks. An operator then rolls back with a second
// run, and the checks pass. The deploy must not be reported as ok, or its batch would install the
// broken release on the next member. This file notices such other causes, which are another run and
// a reload that changes a failing check. The outcome is then Unknown.

// OtherCauses notes what, besides the script of a run, may have made its checks pass.
type OtherCauses struct {
	mu sync.Mutex // an installer calls Update without Server.mu

	ended   time.Time // of the script; zero before that; set under both locks
	certain string    // completes wire.DetailPassedAfter; empty if there is none
	// possible is a run that started after the script, before the checks had a new result. It
	// becomes certain if a check then fails, and is cleared if all checks pass.
	possible string
	failing  []string // names of the checks that were failing at the last update
}

// isFailing reports whether the last attempt of a check has failed.
func isFailing(c check.Status) bool { return c.FailedAt.After(c.PassedAt) }

// hasPassed reports whether all checks have passed since the script ended.
func (c *OtherCauses) hasPassed(statuses []check.Status) bool {
	return !slices.ContainsFunc(statuses, func(s check.Status) bool { return !s.PassedAt.After(c.ended) })
}

// noteRun notes that another run, of handler, starts its script. onlyReads means that the other run
// is probably a monitoring job.
func (c *OtherCauses) noteRun(handler string, statuses []check.Status, onlyReads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	scriptEnded := !c.ended.IsZero()
	mayRepair := func(s check.Status) bool {
		if onlyReads {
			// Checks often fail while a deploy restarts its service. A monitoring job at that
			// moment must not make the deploy Unknown, so only later failures count.
			return isFailing(s) && scriptEnded && s.FailedAt.After(c.ended)
		}
		return isFailing(s)
	}
	cause := describeStart(handler)
	switch {
	case slices.ContainsFunc(statuses, mayRepair):
		c.certain = cmp.Or(c.certain, cause)
	case scriptEnded && !c.hasPassed(statuses):
		// The script may have broken the service, but no attempt has shown that yet. The next
		// updates decide.
		c.possible = cmp.Or(c.possible, cause)
	}
}

// noteEnd notes the end of the script of another run. It may have begun while the checks passed,
// as a rollback does that waits for a lock.
func (c *OtherCauses) noteEnd(handler string, statuses []check.Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	isBroken := func(s check.Status) bool { return s.Reason != "" && s.FailedAt.After(c.ended) }
	if !c.ended.IsZero() && slices.ContainsFunc(statuses, isBroken) {
		c.certain = cmp.Or(c.certain, describeStart(handler))
	}
}

func describeStart(handler string) string { return fmt.Sprintf("a run of %s had started", handler) }

// endScript notes the end of the run's own script.
func (c *OtherCauses) endScript() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ended = time.Now()
}

// Update follows the checks after the script. It returns why a pass would prove nothing, or "".
func (c *OtherCauses) Update(statuses []check.Status) (doubt string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range c.failing {
		// A reload that removes or weakens a failing check has not repaired the service. A changed
		// check begins without results.
		if !slices.ContainsFunc(statuses, func(s check.Status) bool { return s.Name == name && !s.FailedAt.IsZero() }) {
			c.certain = cmp.Or(c.certain, fmt.Sprintf("the failing check %s was removed or changed", name))
		}
	}
	c.failing = nil
	for _, s := range statuses {
		if isFailing(s) && s.FailedAt.After(c.ended) {
			c.failing = append(c.failing, s.Name)
			c.certain = cmp.Or(c.certain, c.possible)
		}
	}
	if c.hasPassed(statuses) {
		c.possible = ""
	}
	if c.certain == "" {
		return ""
	}
	return wire.DetailPassedAfter + c.certain
}

// seemsToRead reports whether r is probably a monitoring job: it needs no signature on a member
// where the judged run does. An unsigned rollback of a signed deploy looks the same, so the manual
// advises a signed one.
func seemsToRead(r, judged *record) bool { return r.reply.Signer == "" && judged.reply.Signer != "" }

// Cron starts "serf run -all health" every minute, also while a deployed service is still starting.
// That job must not make each deploy Unknown. So a job is routine, and is ignored, if it has
// started routineStarts times within routineWindow while no check was failing. A rollback is rarer.
//
// This is a guess: a rarer job still causes Unknown, and a routine job that repairs the service
// makes a broken release ok.
const routineStarts, routineWindow = 3, time.Hour

// routines has, by handler, the latest starts without a signature and payload while all checks
// passed.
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
	if r.isPlain {
		r.isRoutine = s.routines.note(r.name, s.checks(), time.Now())
	}
	for _, other := range s.ledger.judgedBeside(r) {
		other.otherCauses.noteRun(r.name, s.ChecksOf(other.service), seemsToRead(r, other))
	}
}

// noteEnd notes the end of the script of r in the runs that it may disturb.
func (s *Server) noteEnd(r *record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.otherCauses != nil {
		r.otherCauses.endScript()
	}
	failsThroughout := func(c check.Status) bool { return isFailing(c) && c.PassedAt.Before(r.began) }
	for _, other := range s.ledger.judgedBeside(r) {
		onlyReads, statuses := seemsToRead(r, other), s.ChecksOf(other.service)
		// A slow rollback began before the deploy, so noteStart had no deploy to mark.
		beganFirst := !other.began.Before(r.began)
		// A job was excused during the script of the deploy, but has outlasted that script.
		wasExcused := onlyReads && r.began.Before(other.otherCauses.ended)
		// Either may be the repair of a check that has not passed since r began.
		if (beganFirst || wasExcused) && slices.ContainsFunc(statuses, failsThroughout) {
			other.otherCauses.noteRun(r.name, statuses, onlyReads)
		}
		other.otherCauses.noteEnd(r.name, statuses)
	}
}
