package release

import (
	"cmp"
	"fmt"
	"time"
)

const (
	// The pause after a failed catch-up doubles from retryMin to retryMax. There is no last
	// attempt, because downloads can fail for hours.
	retryMin = 30 * time.Second
	retryMax = 10 * time.Minute
	// The pause between two attempts to get a turn grows to turnBackoffMax, plus
	// turnBackoffPerServer for each server, because each attempt asks all of them.
	turnBackoffMax       = 5 * time.Second
	turnBackoffPerServer = 100 * time.Millisecond
	// rejectedLifetime is how long an unusable record counts after a server last reported it. That
	// server may have been retired since.
	rejectedLifetime = 4 * pollInterval
)

// catchUp decides when a server that is behind tries to install its record.
type catchUp struct {
	nextAt   time.Time
	pause    time.Duration // after the last failure
	attempts int           // in a row that got no turn
	waitsFor string        // why the last attempt got no turn

	recordError string // why the server's own record cannot be verified
	rejected    rejectedRecord
}

// rejectedRecord is a higher record of another server that could not be verified.
type rejectedRecord struct {
	stamp   Stamp
	why     string
	expires time.Time
}

// reset allows the next attempt immediately, because the cause of the failures may be gone.
func (c *catchUp) reset() { *c = catchUp{recordError: c.recordError, rejected: c.rejected} }

func (c *catchUp) noteRecord(stamp Stamp) {
	c.reset()
	c.recordError = ""
	if !c.rejected.stamp.After(stamp) {
		c.rejected = rejectedRecord{}
	}
}

func (c *catchUp) noteRejected(now time.Time, server string, r Reply) {
	why := fmt.Sprintf("%s has a later release: %s", server, cmp.Or(r.RecordError, "its record is missing"))
	c.rejected = rejectedRecord{r.Status.Wanted, why, now.Add(rejectedLifetime)}
}

func (c *catchUp) noteFailure(now time.Time) {
	c.pause = min(max(retryMin, 2*c.pause), retryMax)
	c.nextAt, c.attempts, c.waitsFor = now.Add(c.pause), 0, ""
}

// obstacle returns why the record must not be installed, or "". A new host whose image lacks the
// current key would otherwise install the old record of a returning server.
func (c *catchUp) obstacle(now time.Time) string {
	if now.Before(c.rejected.expires) {
		return c.rejected.why
	}
	return c.recordError
}

// hasMissedRelease reports whether the server is behind its record, or one that it has rejected.
func (s *Server) hasMissedRelease(now time.Time) bool {
	rejected := s.catchUp.rejected
	isBehindRejected := now.Before(rejected.expires) && rejected.stamp.After(s.state.Installed)
	return s.state.isBehind() || isBehindRejected
}

// needsCatchUp reports whether the server has missed a release, has a version whose lease has
// lapsed, or has a hold that an install can end.
func (s *Server) needsCatchUp(now time.Time) bool {
	// Only an install ends a hold, also if the rejected record behind it is no longer reported. An
	// agent that has restarted can tell that only after its join.
	canEndHold := s.state.Held && s.state.Record != nil && len(s.peers.alive) > 0
	return s.hasMissedRelease(now) || s.hasLeaseLapsed(now) || canEndHold
}

// pauseAfterCutOff restores the backoff of an agent whose installs have ended it, as a script does
// that restarts the agent or reboots the host.
func (s *Server) pauseAfterCutOff(now time.Time) {
	for n := 0; n < s.state.CutOff && s.catchUp.pause < retryMax; n++ {
		s.catchUp.noteFailure(now)
	}
	s.lastError = fmt.Sprintf("its agent ended during the last install (%d in a row); the script must not restart it", s.state.CutOff)
	s.warn("tries to catch up again in %v: %s", s.catchUp.pause, s.lastError)
}

// awaitedRollback returns why no catch-up may start because of a rollback, or "". The record is the
// version that the rollback is to replace.
func (s *Server) awaitedRollback(now time.Time) string {
	if rollback := s.commands.rollback; rollback.lasts(now, s.state.Record.stamp()) {
		return "a rollback to " + rollback.Version + " has begun"
	}
	return ""
}

// objection returns why the catch-up j must wait, or "". others has the replies of all servers.
func (s *Server) objection(j *job, others tally) string {
	isLapse := s.state.isAhead() && !s.state.Held
	seemsDead := s.seemsDeadHere(others) || (isLapse && others.servingWanted == 0 && others.failingWanted > 0)
	// A server that is down again may merely have crashed, and then the record repairs it. But one
	// that has passed its install may only be overloaded, while the others are still down.
	mayBeOverloaded := isLapse && s.state.WasDown && others.failingWanted > 0
	mayNeedRepair := !j.isMarked && s.state.Rollback == "" && !mayBeOverloaded
	rollback := others.rollback
	if s.state.Rollback != "" && s.state.Version != Unfinished {
		rollback = s.state.Rollback
	}
	switch {
	case seemsDead && !mayNeedRepair:
		return s.state.Record.Version + " has been down, and serves steadily on no other server"
	case rollback != "" && j.isMarked:
		// The record is what the operator is fleeing, and this server works without it.
		return "the rollback to " + rollback + " is unfinished"
	case isLapse && others.replied == 0 && !s.isAlone():
		return "no other server has replied, and one may have the commit"
	}
	return ""
}

func (s *Server) startCatchUp(now time.Time) {
	if !s.needsCatchUp(now) || s.host.Maintenance || now.Before(s.catchUp.nextAt) {
		return
	}
	if obstacle := s.catchUp.obstacle(now); obstacle != "" {
		s.endCatchUp(now, Result{Outcome: Skipped, Detail: obstacle})
		return
	}
	if why := s.awaitedRollback(now); why != "" {
		// Even the mark of an attempt would delay the rollback.
		s.endCatchUp(now, Result{Outcome: Busy, Detail: why})
		return
	}
	s.askForTurn(now, &job{kind: catchingUp, release: s.state.Record.Release})
}

func (s *Server) endCatchUp(now time.Time, r Result) {
	c := &s.catchUp
	switch r.Outcome {
	case InMaintenance, NotInstalled:
		// No attempt is needed now, so nothing has failed.
	case OK:
		s.effects.CaughtUp = &r
	case Busy:
		c.waitsFor = waitsForTurnBecause + r.Detail
		if c.attempts == 0 {
			s.log("is behind, and %s", c.waitsFor)
		}
		c.attempts++
		limit := turnBackoffMax + time.Duration(len(s.peers.alive))*turnBackoffPerServer
		c.nextAt = now.Add(turnBackoff(s.random, c.attempts, limit))
	default:
		c.noteFailure(now)
		s.lastError, s.effects.CaughtUp = r.Detail, &r
		s.warn("failed to catch up, next attempt in %v: %s", c.pause, r.Detail)
	}
}
