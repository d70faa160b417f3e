package release

import (
	"cmp"
	"time"
)

// Rule "A failed install is reverted".
//
// This file takes a server through an install. The server reverts by itself, because the command
// may have been killed.
//
// The top of the diagram shows a server's four states between installs. The bottom shows the
// install steps, which are the same for a release, an undo and a catch-up.
//
//	                  the check fails
//	    +---------+ ------------------> +------+
//	    | serving |                     | down |
//	    +---------+ <------------------ +------+
//	       |   ^      the check passes
//	drain  |   | the drain ends, and
//	tag    v   | no release was missed
//	  +-------------+                   +------+
//	  | maintenance | ----------------> | held | <--- the agent has restarted
//	  +-------------+  the drain ends   +------+      in the middle of an install
//	                   after a missed
//	                   release
//
//	    serving, down or held
//	             |
//	             | a request of the command, or a catch-up
//	             v
//	       +------------+  no turn, or a load balancer is not ready
//	       |   asking   | -------------------------------------------> the state before
//	       +------------+
//	             |
//	             v
//	       +------------+  no confirmation, a full disk, a cancel,
//	+----> |  draining  |  a stop, or a later release
//	|      +------------+ -------------------------------------------> the state before
//	|            |
//	|            | the server stores the version "unfinished"
//	|            v
//	|      +------------+  the script fails
//	|      |   script   | ------------------------+
//	|      +------------+                         |
//	|            v                                v
//	|      +------------+  the check fails  +------------+  no revert, or
//	|      |  checking  | ----------------> |   failure  |  the revert has failed
//	|      +------------+                   +------------+ ----------> serving, down or held,
//	|            |                                |                    and "unfinished"
//	|            | the server stores the version  |
//	|            v                                | revert: the same steps
//	|         serving                             | with the wanted version
//	|                                             |
//	+---------------------------------------------+
//
// A server whose version is Unfinished may still be serving: if its script failed during the
// download, the old process keeps running.

// storeTimeout is how long an install waits for a hung disk. The service may be drained meanwhile.
const storeTimeout = 30 * time.Second

// kind is why a server installs.
type kind uint8

const (
	releasing kind = iota
	undoing
	catchingUp
)

// phase is a step of an install. A revert goes back to draining. Phases are compared with < and >,
// so the constants must stay in the order of the steps.
type phase uint8

const (
	asking     phase = iota // for a turn
	draining                // until load balancers have taken the server out
	storing                 // Unfinished, before the script changes anything
	running                 // the script
	checking                // the service
	concluding              // storing the result
)

// job is an install in progress.
type job struct {
	kind    kind
	release Release  // of the command; in a catch-up, of the record at its start
	waiting *Release // of the latest command that waits for the job; may be nil
	phase   phase
	since   time.Time // start of the phase

	round     *round // the questions for the turn; set by askForTurn
	balancers confirmation
	// isMarked reports that the job has a turn or asks for one, which the other servers see as
	// Status.Marked. It changes only in the phase asking.
	isMarked bool
	// wasDown reports that the server got no requests when its drain began. awaitTurn sets it, or
	// awaitDrain if a busy server turns out to hang.
	wasDown bool
	// skipsRevert reports that a revert would only bring back a version that was down. It is set
	// in the same two places, and only for the kind releasing. Learn can clear it.
	skipsRevert bool
	mayBeBusy   bool // the server is down, and is marked only because of Check.mayBeBusy
	hadLapsed   bool // before an undo or catch-up, the installed version has been down

	hasRun       bool          // a script has begun; stays set during a revert
	hasRunRecord bool          // the last script installs the record
	isReverting  bool          // the release of the command has failed; only fail sets it
	target       Release       // of the last script
	scriptTime   time.Duration // of that script
	trial        trial
	waitsFor     Result // in the phase checking; has no outcome
	result       Result // for the command; during a revert, the failure of its release
}

func (j *job) enter(now time.Time, p phase) { j.phase, j.since = p, now }

// installsRecord reports whether the next script installs the record, and not a command's release.
func (j *job) installsRecord() bool { return j.kind != releasing || j.isReverting }

// recoveryTime returns how long after it has last served the server still needs a turn.
//
// If its last install succeeded, this period also begins when its agent starts, because the service
// may still be starting up.
func (j *job) recoveryTime() time.Duration {
	switch {
	case j.kind == catchingUp:
		// No operator waits, so the service gets all the time in which it may start.
		return max(hiccupTime, j.release.WaitHealthy)
	case j.release.Purpose == ForRollback && j.release.HasWorked:
		// A version that crashes in a loop has always just served, and would delay its rollback.
		return 0
	}
	return hiccupTime
}

// trialPlan returns how the service is judged: no longer than the command that waits for it asks.
// After a release with -healthy-for=20m, a rollback would otherwise time out behind its install or
// a catch-up, and the undo of the next release would time out at its first server.
func (j *job) trialPlan(c Check) Plan {
	plan := j.target.Plan
	if j.skipsRevert && j.hasPassed(c) {
		// In an outage, the other servers start only now. Until their scripts have ended, this one
		// gets all requests. Their scripts are assumed to take as long as the local one.
		plan.WaitHealthy += j.scriptTime
	}
	if j.waiting == nil {
		return plan
	}
	plan.HealthyFor = min(plan.HealthyFor, j.waiting.HealthyFor)
	if j.waiting.Purpose == ForRollback && j.waiting.Stamp != j.release.Stamp && j.installsRecord() {
		// In an outage, a rollback must not wait a minute for the dead version to start.
		plan.WaitHealthy = min(plan.WaitHealthy, Freshness)
	}
	return plan
}

// Start begins to install the release of a command. It returns nil if ServerEffects.Finished will
// have the result.
func (s *Server) Start(now time.Time, r Release) *Result {
	// Even a busy server notes the stamp, so that the command of an earlier release makes way.
	s.highestStart = highest(now, s.highestStart, r.Stamp)
	if s.commands.stopped.After(r.Stamp) {
		return &Result{Outcome: Skipped, Detail: s.commands.stoppedBy + " before the script started"}
	}
	if r.Purpose == ForLease {
		// The first notice may still be on its way.
		s.commands.renewal = claim{Notice{Stamp: r.Stamp}, now}
	}
	return s.begin(now, &job{kind: releasing, release: r})
}

// Undo is like Start, but installs the record if the server still has the release r.
func (s *Server) Undo(now time.Time, r Release) *Result {
	return s.begin(now, &job{kind: undoing, release: r, hadLapsed: s.hasLapsed()})
}

func (s *Server) begin(now time.Time, j *job) *Result {
	switch {
	case !j.release.Stamp.IsPlausible(now):
		return &Result{Outcome: Skipped, Detail: "the release is dated 100 years ahead of this server's clock"}
	case s.highest(now).After(j.release.Stamp):
		return &Result{Outcome: Superseded, Detail: detailSuperseded}
	case s.job != nil:
		s.job.waiting = &j.release
		return &Result{Outcome: Busy, Detail: "another install is in progress"}
	}
	j.waiting = &j.release
	s.askForTurn(now, j)
	return nil
}

// Cancel ends the install of a command, unless its script has begun.
func (s *Server) Cancel(now time.Time) {
	if j := s.job; j != nil && j.kind != catchingUp && !j.hasRun {
		// Ctrl-C during the drain. After a script, the check and a revert must go on.
		s.giveUp(now, Result{Outcome: Skipped, Detail: "cancelled before the script started"})
	}
}

// Stop makes the install in progress fail. The driver ends a running script itself.
func (s *Server) Stop(now time.Time, why string) {
	switch j := s.job; {
	case j == nil:
		// No install is in progress.
	case j.phase < running:
		s.giveUp(now, Result{Outcome: Skipped, Detail: why + " before the script started"})
	case j.phase == checking:
		s.fail(now, Result{Outcome: Failed, Detail: why + " while waiting for its check"})
	}
}

// ScriptEnded passes the result of ServerEffects.Script: why it has failed, or "".
func (s *Server) ScriptEnded(now time.Time, failure string) {
	if failure != "" {
		s.fail(now, Result{Outcome: Failed, Detail: failure})
		return
	}
	s.job.trial, s.job.scriptTime = trial{began: now}, now.Sub(s.job.since)
	s.job.enter(now, checking)
}

// WaitsForTurn is the result of Progress before the drain.
const WaitsForTurn = "its turn"

// Progress describes the install in progress. waitsFor is empty in its first drain and script.
//
// The load balancer comes first, because a job also waits for one in the phase asking. A revert
// precedes the later phases, because it passes through them again.
func (s *Server) Progress() (hasRun bool, waitsFor string, cause FullCause) {
	switch j := s.job; {
	case j == nil:
		return false, "", FullCause{}
	case j.balancers.awaited() != "":
		return false, j.balancers.awaited(), FullCause{Balancer: true}
	case j.phase == asking:
		return false, WaitsForTurn, FullCause{}
	case j.isReverting:
		return true, "its revert, triggered by: " + j.result.Detail, j.result.Cause
	case j.phase > running:
		return true, cmp.Or(j.waitsFor.Detail, "its check"), j.waitsFor.Cause
	default:
		return j.hasRun, "", FullCause{}
	}
}

// IsReverting reports whether the install in progress has failed. The driver tells its command.
func (s *Server) IsReverting() bool { return s.job != nil && s.job.isReverting }

// HasPassed reports whether the release of a command has passed the check once, in the install in
// progress. One attempt is enough, because the load of an outage may fail the next. The driver
// tells its command.
func (s *Server) HasPassed() bool { return s.job != nil && s.job.hasPassed(s.host.Check) }

func (j *job) hasPassed(c Check) bool {
	return !j.installsRecord() && j.phase == checking && !c.PassedAt.Before(j.trial.began)
}

// advance takes the job at most one phase further, so that the driver applies a drain before the
// next phase relies on it.
func (s *Server) advance(now time.Time) {
	j := s.job
	if j.phase < running {
		if refusal := s.reconsider(now); refusal != nil {
			s.giveUp(now, *refusal)
			return
		}
	}
	s.watchUntil = now.Add(watchTime)
	hasEnded, failure := s.writeResult(now)
	switch j.phase {
	case asking:
		if j.balancers.round != nil {
			s.awaitReadiness(now)
		} else {
			s.awaitTurn(now)
		}
	case draining:
		s.awaitDrain(now)
	case storing:
		switch {
		case failure != "":
			// After a crash, the file would name a version that the script has replaced.
			s.giveUp(now, unwritable(Skipped, failure))
		case hasEnded:
			s.runScript(now)
		}
	case checking:
		s.awaitCheck(now)
	case concluding:
		// The new version has filled the disk, so the file still says that the install was
		// interrupted. If the command went on, a restart of the agents would drain all servers.
		// The outcome is therefore Failed, but the server does not revert.
		if failure != "" && j.result.Outcome == OK && j.kind != catchingUp {
			j.result = unwritable(Failed, "installed "+j.target.Version+", but "+failure)
		}
		if hasEnded {
			s.end(now)
		}
	}
}

// writeResult reports whether the job's wait for the file has ended, and why the write has failed.
func (s *Server) writeResult(now time.Time) (hasEnded bool, failure string) {
	switch {
	case s.storage.hasTried(s.stateToStore()):
		return true, s.storage.failure
	case now.Sub(s.job.since) >= storeTimeout:
		return true, DetailUnwritable + ": timeout"
	}
	return false, ""
}

// reconsider returns why the next script of the job must not start, or nil. It is called until the
// last moment, because a maintenance or a later release can begin during the turn or the drain.
//
// The outcome tells the command what to do. Maintenance therefore precedes the cases with Busy: the
// command passes over a server in maintenance, but keeps asking a busy one. The last two cases must
// stay after the one for !j.installsRecord().
func (s *Server) reconsider(now time.Time) *Result {
	j := s.job
	switch {
	case j.kind == undoing && s.state.Version == Unfinished:
		// Its agent has restarted, or its revert has failed. The catch-up repairs it, with pauses.
		return &Result{Outcome: Skipped, Detail: "its last install is unfinished"}
	case j.kind == undoing && s.state.Installed != j.release.Stamp:
		// The start was lost, or the server has reverted by itself, and needs no further drain.
		return &Result{Outcome: NotInstalled}
	case s.host.Maintenance:
		// Not even a revert starts, because an operator is working on the server.
		return &Result{Outcome: InMaintenance, Detail: detailMaintenance}
	case s.host.Obstacle != "":
		return &Result{Outcome: Busy, Detail: s.host.Obstacle, Cause: FullCause{CheckPaused: s.host.Check.Paused}}
	case j.kind != catchingUp && !j.isReverting && s.highest(now).After(j.release.Stamp):
		// A rollback must not be overwritten. A revert or catch-up goes on, because the later
		// release may be only a canary.
		return &Result{Outcome: Superseded, Detail: detailSuperseded}
	case j.kind == catchingUp && s.catchUp.obstacle(now) != "":
		// The replies for the turn have shown that the record is outdated, or its key was removed.
		return &Result{Outcome: Skipped, Detail: s.catchUp.obstacle(now)}
	case j.kind == catchingUp && !s.needsCatchUp(now):
		// The commit of the installed version has arrived, or a command has renewed its lease.
		return &Result{Outcome: NotInstalled}
	case j.kind == catchingUp && s.awaitedCommand(now) != "":
		return &Result{Outcome: Busy, Detail: s.awaitedCommand(now)}
	case !j.installsRecord():
		// The remaining cases concern the record.
	case s.state.Record == nil && (j.phase != asking || j.round.hasAskedAll()):
		// A new host may get its first record only with the replies for its turn.
		return &Result{Outcome: Skipped, Detail: "no earlier release was committed"}
	case s.catchUp.recordError != "":
		return &Result{Outcome: Skipped, Detail: s.catchUp.recordError}
	}
	return nil
}

// runScript chooses the version only now. A returning server begins to catch up with its old
// record, and learns the current one when it asks for its turn.
func (s *Server) runScript(now time.Time) {
	j := s.job
	script := new(Script)
	j.target = j.release
	if j.installsRecord() {
		script.Record, j.target = s.state.Record, s.state.Record.Release
	}
	script.Version, script.Kind = j.target.Version, s.scriptKind()
	if s.restoresWanted() {
		s.restoredIn = j.release.Stamp
	}
	s.effects.Script = script
	// beginScript replaces the version with Unfinished, so all that reads the version precedes it.
	isWantedDown := j.wasDown && !s.state.Held && s.state.Version == s.state.wanted()
	s.wantedWasDown = s.wantedWasDown || isWantedDown
	s.wasBusy = (j.mayBeBusy || s.wasLatelyBusy(now)) && !j.wasDown && !j.installsRecord()
	s.state.beginScript(j)
	j.hasRun = true
	j.hasRunRecord = j.installsRecord()
	s.rollback = ""
	j.enter(now, running)
	switch {
	case j.kind == catchingUp:
		s.log("is catching up to %s", script.Version)
	case j.installsRecord():
		s.log("is reverting to %s", script.Version)
	default:
		s.lastError, s.peers.failedOn = "", "" // they are about an earlier release
		s.log("is installing %s", script.Version)
	}
}

func (s *Server) awaitCheck(now time.Time) {
	j := s.job
	if j.target.Purpose == ForRollback && j.hasPassed(s.host.Check) && j.target.Version != s.state.wanted() {
		s.rollback = j.target.Version
	}
	verdict := j.trial.judge(now, s.host.Check, j.trialPlan(s.host.Check))
	switch isPassing := !j.trial.passing.IsZero(); {
	case isPassing && s.host.OtherCause != "" && !j.installsRecord():
		// An operator may have repaired the server with "serf run", so the release must not go on.
		// A record has proved itself, and a monitoring job must not keep a server from returning.
		s.fail(now, Result{Outcome: Unknown, Detail: s.host.OtherCause, Cause: FullCause{Overtaken: true}})
	case verdict.Outcome == OK:
		s.succeed(now)
	case verdict.Outcome == Unhealthy:
		s.fail(now, verdict)
	default:
		j.waitsFor = verdict
	}
}

func (s *Server) succeed(now time.Time) {
	j := s.job
	s.state.Version, s.state.Installed, s.state.KeepsTurn = j.target.Version, j.target.Stamp, false
	s.state.confirmBuild()
	// This can clear wantedWasDown, which the lease below depends on.
	s.noteSuccess(j.target.Version)
	// If the wanted version was down here, the new one may be the fix, and must not expire.
	if j.target.Purpose == ForLease && !s.wantedWasDown {
		s.state.Leased, s.state.LeaseDrain = true, j.target.Drain
	}
	s.state.CutOff = 0
	// A held server must not serve if the next release was committed during its install.
	s.state.Held = s.state.Held && s.state.isBehind()
	s.catchUp.reset()
	s.log("installed %s", j.target.Version)
	switch {
	case j.isReverting:
		j.result.Revert = OK
		j.result.Detail += "; reverted to " + j.target.Version
	case j.kind == undoing:
		j.result = Result{Outcome: OK, Detail: "reverted to " + j.target.Version}
	default:
		j.result, s.lastError = Result{Outcome: OK}, ""
	}
	j.enter(now, concluding)
}

// fail handles a script or a check that has failed. The server reverts by itself and in the same
// turn, because the command may have been killed.
func (s *Server) fail(now time.Time, failure Result) {
	j := s.job
	s.lastError = j.target.Version + ": " + failure.Detail
	s.failedVersion = j.target.Version
	s.failedCheck = failure.Outcome == Unhealthy
	s.warn("failed to install %s", s.lastError)
	// noteFailure does nothing once isReverting is set, so it comes first.
	s.state.noteFailure(j)
	// The three cases before that of releasing are its exceptions. Without the first, a failed
	// revert would be reverted for ever.
	switch {
	case j.isReverting:
		j.result.Revert = failure.Outcome
		j.result.Detail += DetailRevertFailed + s.lastError
		j.result.Cause = j.result.Cause.followedBy(failure.Cause)
		j.result.Cause.FailedRevert = j.target.Version
	case j.kind == releasing && j.release.Stamp == s.state.Record.stamp():
		j.result = failure // the rollback is committed, so there is nothing to revert to
	case j.skipsRevert && s.state.Record != nil:
		// The first server that is repaired gets all requests, and its check may fail under that
		// load. A revert would bring back the outage. The server stays Unfinished, so it later
		// tries to catch up.
		j.result = failure
		j.result.Detail += "; not reverted: it was already down"
	case j.kind == releasing:
		j.result, j.isReverting = failure, true
		j.enter(now, draining)
		return
	default:
		j.result = failure
		j.result.Detail, j.result.Cause.UndoVersion = s.lastError, j.target.Version
	}
	s.concludeFailure(now)
}

// concludeFailure stores the result of a job whose last script has not succeeded. A host that shuts
// down may have killed that script halfway, so the next agent must not announce the service.
func (s *Server) concludeFailure(now time.Time) {
	s.state.Held = s.state.Held || s.host.IsLeaving
	if s.host.IsLeaving && s.job.hasRunRecord {
		s.state.CutOff++ // the script itself may have stopped the agent
	} else {
		s.state.CutOff = 0
	}
	s.job.enter(now, concluding)
}

// giveUp ends the job before its next script.
func (s *Server) giveUp(now time.Time, why Result) {
	j := s.job
	if j.isReverting {
		s.warn("did not revert: %s", why.Detail)
		j.result.Detail += "; not reverted: " + why.Detail
		j.result.Cause = j.result.Cause.followedBy(why.Cause)
		s.concludeFailure(now)
		return
	}
	j.result = why
	s.end(now)
}

// end reports the result of the job.
func (s *Server) end(now time.Time) {
	j := s.job
	s.job = nil
	if j.hasRun {
		s.settledAt = now
	}
	if j.kind == catchingUp {
		s.endCatchUp(now, j.result)
		return
	}
	if j.hasRun && s.state.Version == Unfinished {
		// The server is behind now, but its catch-up would repeat the revert that has just failed.
		s.catchUp.noteFailure(now)
	}
	if j.result.Outcome == Busy {
		s.noteTurnWait(now, j)
	}
	j.result.WasDown = j.wasDown || j.skipsRevert
	s.effects.Finished = &j.result
}

// noteTurnWait keeps the reason why j has got no turn, and logs the first one of each release.
func (s *Server) noteTurnWait(now time.Time, j *job) {
	if s.turnWait.release != j.release.Stamp {
		s.log("was asked to install %s and is %s%s", j.release.Version, waitsForTurnBecause, j.result.Detail)
	}
	s.turnWait = turnWait{j.release.Stamp, j.result.Detail, now}
}
