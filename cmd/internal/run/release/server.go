package release

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check/attempt"
)

const (
	// watchTime is how long the check repeats quickly after a fresh result was needed.
	watchTime = 5 * time.Second
	// recordTimeout is how long an agent that starts in maintenance waits for other servers.
	recordTimeout = time.Minute
	// namesMax limits each list of names in a Status, so that it fits into a reply.
	namesMax = 200
)

// Host is what the agent knows about the local server.
type Host struct {
	Check Check
	// Announced reports that the member announces the service as up.
	Announced   bool
	Maintenance bool
	// Obstacle is another reason why no script may start, such as a drain by "serf run".
	Obstacle  string
	IsLeaving bool // the agent is about to exit
	// OtherCause says what, besides the last script, may have made the check pass. It may be empty.
	OtherCause string
}

// Announcement is what the agent must make of the service.
type Announcement struct {
	Version string // for the tag release_NAME; may be empty
	// Reverting is the version that has failed, during its revert. It is for the tag reverting_NAME.
	Reverting string
	// Installing is the version of a command's install in progress, for the tag installing_NAME.
	Installing string
	// Failed and Undone are for the tags failed_NAME and undone_NAME. See Setback.
	Failed, Undone string
	// IsUncommitted and IsInterrupted are for the tag uncommitted_NAME. The second reports that
	// Version has a lease which no command renews.
	IsUncommitted, IsInterrupted bool
	// Drained announces the service as down. Afterwards it stays down until an attempt passes.
	Drained bool
	// Deploying explains a service that is down with the tag deploying_NAME.
	Deploying bool
	Held      bool // it installs, and must get no requests even if it passes its check
	// Watched repeats the check quickly.
	Watched bool
}

// UncommittedTag returns the value of the tag uncommitted_NAME, or "" for no tag.
func (a Announcement) UncommittedTag() string {
	switch {
	case a.IsInterrupted:
		return servicetag.Interrupted
	case a.IsUncommitted:
		return servicetag.Installed
	}
	return ""
}

// The reasons of the drain of an install, and of a hold.
const DrainReason, HoldReason = "serf release", "serf release: held until an install succeeds"

// ServerEffects is the work for the driver of a Server. The Announcement must be applied first.
type ServerEffects struct {
	Announcement
	Store  *State // the driver calls Stored afterwards
	Ask    []Question
	Script *Script // the driver calls ScriptEnded afterwards
	// Finished is the end of the install or undo that a command has started.
	Finished *Result
	// CaughtUp is the end of an attempt to catch up.
	CaughtUp *Result
	Log      []Line
}

// Script asks the driver to run the handler.
type Script struct {
	Version string
	// Kind is KindNew, KindSame or KindBack.
	Kind string
	// Record is the record that allows the script, or nil if the start of a command does.
	Record *Record
}

// Line is a line for the log.
type Line struct {
	IsWarning bool
	Text      string
}

// Server is the state machine of one service in one agent.
//
// Only its State survives a restart of the agent. The server then forgets that the wanted version
// was down on it, that a version failed to install on it, and that its version came from an
// uncommitted rollback.
type Server struct {
	random  *rand.Rand
	host    Host
	state   State
	storage storage
	peers   peers
	catchUp catchUp
	job     *job // nil unless an install is in progress

	balancers []string // sorted

	commands commands
	turnWait turnWait
	uptime   uptime
	// awaitsRecord drains a server that has started in maintenance, and may have missed a release.
	// Only Observe changes it.
	awaitsRecord bool

	highestStart Stamp     // of the starts that commands have sent
	startedAt    time.Time // of the agent
	servedAt     time.Time // like announcedAt, but zero for a service that has never been announced
	settledAt    time.Time // of the start, or the end of the last install or maintenance
	announcedAt  time.Time // when the service was last seen announced as up
	busyAt       time.Time // when Check.mayBeBusy was last seen
	watchUntil   time.Time // end of Announcement.Watched; Status and advance extend it
	lastError    string
	restoredIn   Stamp // see Status

	// fail sets failedVersion and failedCheck together, and noteSuccess clears only the version.
	// See Status.
	failedVersion string
	failedCheck   bool
	// wantedWasDown reports that the wanted version was down here before an install. runScript sets
	// it, and noteSuccess clears it.
	wantedWasDown bool
	// rollback is Status.Rollback. awaitCheck sets it, and runScript and noteSuccess clear it.
	rollback     string
	servedDuring string // see Status; set together with servedAt in Observe

	// wasBusy reports that the last script was that of a release, and began on a busy server.
	wasBusy bool

	effects ServerEffects
}

// NewServer returns the server of an agent that has found stored in its file.
func NewServer(now time.Time, stored State, random *rand.Rand) *Server {
	s := &Server{random: random, state: stored, storage: storage{attempted: stored}, startedAt: now, settledAt: now, announcedAt: now}
	s.peers.nextPoll = now.Add(pollInterval)
	if stored.Held {
		s.warn("stays drained until an install succeeds")
	}
	if stored.Installed != (Stamp{}) {
		s.servedAt = now // after a reboot, the service may start later than its agent
	}
	if stored.CutOff > 0 {
		s.pauseAfterCutOff(now)
	}
	return s
}

// Observe passes the current state of the host. The driver calls it before each other input.
func (s *Server) Observe(now time.Time, h Host) {
	// Up to its assignment below, s.host is the previous observation. The lines before it compare
	// the two, and those after it need the new one.
	//
	// The drain counts from the first observation that no longer shows the service as up.
	if h.Announced || s.host.Announced {
		s.announcedAt = now
		s.servedAt = now
		s.servedDuring = cmp.Or(s.running(now), new(Notice)).Version
	}
	if h.Check.mayBeBusy() || s.host.Check.mayBeBusy() {
		s.busyAt = now
	}
	// The first of the two passes that end an outage also moves DownAt, and both can come between
	// two observations.
	hasJustRecovered := s.isStillBusy() && h.Check.Failure == attempt.Passed
	s.host = h
	if s.isStillBusy() || hasJustRecovered {
		s.uptime.excusedAt = h.Check.DownAt
	}
	s.uptime.observe(now, h.Check) // after excusedAt, which it reads
	if h.Maintenance {
		// The operator may stop the service, and repair what has made installs fail.
		s.settledAt, s.state.CutOff = now, 0
		s.catchUp.reset()
	}
	s.holdInMaintenance(now)
	// The maintenance may end before the agent has joined. The time limit is for a server that
	// finds no other.
	mayBeBehind := !s.peers.hasAskedAll && now.Sub(s.startedAt) < recordTimeout && !s.isAlone()
	s.awaitsRecord = mayBeBehind && (s.awaitsRecord || h.Maintenance)
}

// holdInMaintenance drains a server that has missed a release during its maintenance. The hold
// begins before the maintenance ends, so that the old version is not announced even for a moment.
//
// Rule "An unsafe server is held".
func (s *Server) holdInMaintenance(now time.Time) {
	if (s.host.Maintenance || s.awaitsRecord) && s.hasMissedRelease(now) && !s.state.Held {
		s.state.Held = true
		s.log("stays drained after maintenance until it has caught up")
	}
}

// SetMembers passes the other members, sorted by name, whenever the member list has changed.
func (s *Server) SetMembers(members []Member) { s.peers.set(members) }

// Record returns the highest record, or nil.
func (s *Server) Record() *Record { return s.state.Record }

// Learn passes the record of a commit, or of another server. Only a higher record counts, so a
// restored host or a replayed commit cannot bring an old version back.
//
// A record that cannot be stored, for example on a full disk, stays in memory. The server is then
// behind unless it has already installed that release. Until it can write its file again, its
// catch-ups fail before the script starts.
func (s *Server) Learn(now time.Time, r *Record) {
	if !r.Stamp.IsPlausible(now) || !r.Stamp.After(s.state.Record.stamp()) {
		return
	}
	s.state.setRecord(r)
	if j := s.job; j != nil && !j.wasDown && r.Stamp != j.release.Stamp {
		// Suppose that v1 was down here, and the commit of v2 arrives while this server drains for v3.
		// Only a revert to v1 was pointless.
		j.skipsRevert = false
	}
	s.noteSuccess(r.Version)
	s.catchUp.noteRecord(r.Stamp)
	s.log("learned that the wanted version is %s, released by %s at %s", r.Version, r.Signer, time.UnixMilli(r.Released).UTC().Format(time.RFC3339))
	s.holdInMaintenance(now)
}

// noteSuccess forgets the failures of a version that has been installed here, or committed.
func (s *Server) noteSuccess(version string) {
	if version == s.failedVersion {
		s.failedVersion = ""
	}
	if version == s.state.wanted() {
		s.wantedWasDown, s.rollback, s.peers.failedOn = false, "", ""
	}
}

// Verified passes the result of verifying r again: a problem such as a removed key, or "".
func (s *Server) Verified(r *Record, problem string) {
	if r != s.state.Record || problem == s.catchUp.recordError {
		// A later record has arrived meanwhile, or the periodic test has found nothing new. Neither
		// must repeat the warning or end the backoff.
		return
	}
	s.catchUp.recordError = problem
	if problem != "" {
		s.warn("cannot catch up or revert: %s", problem)
		return
	}
	s.catchUp.reset()
}

// Replied passes the reply to one of ServerEffects.Ask.
func (s *Server) Replied(now time.Time, q Question, r Reply) {
	if q.Drain != nil {
		s.noteBalancer(now, q, r)
		return
	}
	status := cmp.Or(r.Status, new(Status))
	if r.Record != nil {
		s.Learn(now, r.Record)
		// A new host, or one that was away, must recognise a rollback like the others.
		s.state.Remember(status.History)
	}
	if status.Running != nil {
		s.Notify(now, *status.Running)
	}
	s.peers.noteInstalls(q.Server, status, s.state.wanted())
	if highest(now, status.Wanted).After(s.state.Record.stamp()) {
		// The peer's record is higher, but was not accepted: this host lacks the new key.
		s.catchUp.noteRejected(now, q.Server, r)
	}
	if q.round == nil {
		s.peers.noteReply(r.Status != nil)
		return
	}
	q.round.note(now, q.Server, r, status.Health != Checking)
}

// Stored passes the result of ServerEffects.Store: an error, or "".
func (s *Server) Stored(now time.Time, failure string) {
	if failure != "" && s.storage.failure == "" {
		// The write is repeated every few seconds while the disk is full. One line is enough.
		s.warn("%s", failure)
	}
	s.storage.finish(now, failure)
}

// AskedBy passes the stamp of the record of a server that has sent a question. A host that was
// suspended has seen no server fail and return, and would learn of a release only at its next poll.
func (s *Server) AskedBy(now time.Time, have Stamp) {
	if have.After(s.state.Record.stamp()) {
		s.peers.nextPoll = now
	}
}

// Status returns the reply to a question. Unless passAgeMax is 0 or AnyAge, older results of the
// check do not count, and the check is repeated.
func (s *Server) Status(now time.Time, passAgeMax time.Duration) Status {
	var since time.Time
	if passAgeMax > 0 && passAgeMax != AnyAge {
		since, s.watchUntil = now.Add(-passAgeMax), now.Add(watchTime)
	}
	// While it installs a later release than its record, the server is unfinished but not behind.
	isAhead := s.job != nil && s.job.hasRun && !s.job.installsRecord()
	status := Status{
		Wanted: s.state.Record.stamp(), Installed: s.state.Installed, Highest: s.highest(now), Version: s.state.Version,
		Health: s.health(since), Problem: s.host.Check.Problem, Paused: s.host.Check.Paused, Lapsed: s.hasLapsed(),
		Marked: s.state.KeepsTurn || (s.job != nil && s.job.isMarked), Behind: s.needsCatchUp(now) && !isAhead,
		RecordError: s.catchUp.obstacle(now), LastError: s.lastError,
		Failed: s.peers.failed[:min(len(s.peers.failed), namesMax)], Reserves: s.peers.reserves[:min(len(s.peers.reserves), namesMax)],
		History: s.state.History(), Running: s.running(now), Rollback: s.rollback,
		LacksHistory: s.state.LacksHistory, Starting: s.uptime.isStarting() || s.isStillBusy(), Unsteady: s.isUnsteady(now),
		Stopped: s.commands.stopped, StoppedBy: s.commands.stoppedBy,
		Leased: s.state.Leased, LeaseLeft: s.leaseLeft(now), ServedDuring: s.servedDuring,
		FailedVersion: s.failedVersion, FailedCheck: s.failedCheck, FailedOn: s.peers.failedOn, RestoredIn: s.restoredIn,
	}
	status.MayBeBusy = s.host.Check.mayBeBusy()
	status.IsMarkIdle = s.state.KeepsTurn && s.job == nil
	if s.storage.hasTried(s.stateToStore()) {
		status.Stored, status.StoreError = s.storage.failure == "", s.storage.failure
	}
	// Each of the following texts replaces those before it.
	if status.Behind {
		status.LastError = cmp.Or(s.catchUp.waitsFor, s.lastError)
	}
	if s.awaitsRecord && !s.host.Maintenance {
		status.LastError = "waiting for another server's record"
	}
	status.LastError = cmp.Or(s.turnWait.text(now), status.LastError)
	return status
}

// hasLapsed reports whether the service has been down since the last install. A crash that the
// service manager repairs within seconds counts only against an uncommitted version, because the
// load of an incident must not stop the way back to a committed one.
func (s *Server) hasLapsed() bool {
	isCommitted := s.state.Version == s.state.wanted() || s.state.Version == s.rollback
	hasExited := s.host.Check.ExitedAt.After(s.settledAt)
	return s.uptime.wasDownSince(s.settledAt) || (hasExited && !isCommitted)
}

// isStillBusy reports timeouts that say nothing against an uncommitted version, because the previous
// one had them too. The fix for an overload passes its trial, and then also gets the requests of the
// next server that installs. The command waits for such a server as for one that is starting.
func (s *Server) isStillBusy() bool {
	isUncommitted := s.state.Version != s.state.wanted()
	return s.wasBusy && s.host.Check.mayBeBusy() && isUncommitted
}

// wasLatelyBusy reports that timeouts have recently taken the service down. If a load balancer
// removes the late servers in a peak, each of them recovers for some seconds, and an install can
// begin just then.
func (s *Server) wasLatelyBusy(now time.Time) bool {
	since := now.Add(-attempt.BusyMax)
	return s.busyAt.After(since) && s.uptime.wasDownSince(since)
}

// isUnsteady reports whether the installed version has been down lately. One that crashes in a loop
// serves at some moments, and must not be taken for one that works.
func (s *Server) isUnsteady(now time.Time) bool {
	return s.uptime.wasDownSince(s.settledAt) && s.uptime.wasDownSince(now.Add(-steadyTime))
}

func (s *Server) highest(now time.Time) Stamp {
	return highest(now, s.state.Record.stamp(), s.state.Installed, s.highestStart)
}

// health judges the service by the results of its check since the given time. The reasons for a
// drain precede the check, because a drained server gets no requests even if its check passes, and
// must not count as serving in the turn of another.
func (s *Server) health(since time.Time) Health {
	switch {
	case s.host.Maintenance:
		return Maintenance
	case s.job != nil && s.job.phase != asking:
		// A server that only asks for a turn still serves.
		return Installing
	case s.state.Held:
		return Held
	case s.host.Obstacle != "":
		return Drained
	case s.host.Check.failsSince(since):
		return Down
	case s.host.Check.passesSince(since) && s.host.Announced:
		// Until the tag is back, load balancers omit the server, and no other may drain in its
		// place.
		return Serving
	}
	return Checking
}

// IsActive reports whether an install is in progress.
func (s *Server) IsActive() bool { return s.job != nil }

// Tick applies the rules, and returns the effects since the last call.
func (s *Server) Tick(now time.Time) ServerEffects {
	s.state.dropImplausible(now)
	if s.job == nil {
		s.startCatchUp(now)
	}
	// A server that restarts during an install reverts first, and keeps its turn for that.
	if s.job != nil {
		s.advance(now)
	} else {
		s.returnTurn()
	}
	// The announcement and the state to store are computed last, so that they include this step.
	e := s.effects
	s.effects = ServerEffects{}
	e.Announcement = s.Announcement(now)
	e.Store = s.storage.next(now, s.stateToStore())
	e.Ask = append(e.Ask, s.peers.questions(now, s.random, s.state.Record.stamp())...)
	return e
}

// Announcement returns what the agent must announce now.
func (s *Server) Announcement(now time.Time) Announcement {
	a := Announcement{Version: s.state.Version, Drained: s.state.Held || s.awaitsRecord, Watched: now.Before(s.watchUntil)}
	if j := s.job; j != nil {
		a.Drained = a.Drained || j.phase == draining || j.phase == storing || j.phase == running
		a.Deploying, a.Held = j.phase != asking, s.state.Held
		if j.isReverting && s.state.Version == Unfinished {
			a.Reverting = j.release.Version
		}
		if a.Deploying && !j.installsRecord() && j.phase != concluding {
			a.Installing = j.release.Version
		}
	}
	if setback := s.state.Setback; setback.IsUndone {
		a.Undone = setback.Version
	} else {
		a.Failed = setback.Version
	}
	a.IsUncommitted = s.state.Installed.After(s.state.Record.stamp()) && s.state.Version != s.state.wanted()
	a.IsInterrupted = a.IsUncommitted && s.state.Leased && s.isCommandGone(now)
	return a
}

func (s *Server) log(format string, args ...any) {
	s.effects.Log = append(s.effects.Log, Line{Text: fmt.Sprintf(format, args...)})
}

func (s *Server) warn(format string, args ...any) {
	s.effects.Log = append(s.effects.Log, Line{IsWarning: true, Text: fmt.Sprintf(format, args...)})
}
