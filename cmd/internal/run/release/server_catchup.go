package release

import (
	"cmp"
	"fmt"
	"time"
)

// Rule "A server that is behind catches up".
//
// No command runs when a server returns or a new host joins. So the server installs the highest
// record that any server has by itself.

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
	s.lastError = fmt.Sprintf("its agent exited during the last install (%d in a row); the script must not restart the agent", s.state.CutOff)
	s.warn("will try to catch up again in %v: %s", s.catchUp.pause, s.lastError)
}

// awaitedCommand returns why a command keeps the catch-up from starting, or "". The record is the
// version that the command replaces. After an early commit, the flags of the command must hold.
//
// A release is in progress until its command announces the end, or for leaseTime after the last
// notice if the command is killed or cut off. A server that is down waits only for a rollback.
//
// A held server that has kept its turn does not wait, so it can install the version that a rollback
// is about to replace. If it finishes before the commit, it serves that version until its next
// install.
func (s *Server) awaitedCommand(now time.Time) string {
	switch n := s.running(now); {
	case n == nil, s.state.KeepsTurn && (s.state.Held || n.Stamp == s.state.Record.stamp()):
		// A command may be waiting for the turn that only this catch-up returns.
	case n.Purpose == ForRollback:
		return "a rollback to " + n.Version + " has started"
	case n.Purpose != ForCanary && s.host.Announced:
		return "a release of " + n.Version + " has started"
	}
	return ""
}

// objection returns why the catch-up j must wait, or "". others has the replies of all servers.
//
// Suppose that v3 works on web1, and the revert to v2 fails on web2. v2 may no longer start
// anywhere, so web1 keeps v3 after its lease has ended, until it sees v2 on web2. If web2 first
// gets a canary or is removed from the cluster, web1 keeps waiting.
//
// Suppose that v2 was down on web1, which has since installed a fix. web1 does not return to v2
// while it is serving or has only just gone down. If web1 stays down, it does return, because v2
// may have failed only while the database was unavailable.
func (s *Server) objection(j *job, others tally) string {
	// A version that has not served since its lease ended may be why the wanted one fails.
	hasOutlasted := j.isMarked || s.leaseLeft(s.servedAt) == 0
	switch wanted, isLapse := s.state.wanted(), s.state.isAhead() && !s.state.Held; {
	case isLapse && hasOutlasted && (s.peers.failedOn != "" || s.failedVersion == wanted):
		return wanted + " failed to install on " + cmp.Or(s.peers.failedOn, "this server")
	case isLapse && others.replied == 0 && !s.isAlone():
		return "no other server has replied, and one of them may have the commit"
	case s.seemsDeadHere(others) && (j.isMarked || s.rollback != ""):
		// One that is down may need the record. After a pass in a rollback, the load is the cause.
		return wanted + " has been down here and is not serving on any other server"
	case j.isMarked && others.isWantedFailing():
		// The last working server would switch to a version that crashes.
		return wanted + detailFailing
	}
	return ""
}

func (s *Server) startCatchUp(now time.Time) {
	if !s.needsCatchUp(now) || s.host.Maintenance || now.Before(s.catchUp.nextAt) {
		return
	}
	// No operator watches, and the record may have the flags of an emergency, or of a larger site.
	r := cmp.Or(s.state.Record, new(Record)).Release // nil if it has rejected the only record
	r.Batch, r.MinUp, r.Drain = 1, 1, max(r.Drain, s.state.LeaseDrain)
	if s.isAlone() {
		r.MinUp = 0
	}
	s.askForTurn(now, &job{kind: catchingUp, release: r, hadLapsed: s.hasLapsed()})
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
			s.log("is behind and is %s", c.waitsFor)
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
