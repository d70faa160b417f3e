package release

import (
	"cmp"
	"time"
)

// storeInterval is the time between two attempts to store the same state, as on a full disk.
const storeInterval = 5 * time.Second

// State is what a server remembers across restarts of its agent. A new field is stored only if it
// is added to storedService in package releasemember, and to the two conversions there.
type State struct {
	Record *Record // nil before the first commit
	// Version is the installed version, Unfinished, or empty before the first script.
	Version   string
	Installed Stamp // zero unless the last install has succeeded
	// Held keeps the service drained until an install succeeds.
	Held bool
	// KeepsTurn reports that the service has not worked since a script began in a turn.
	KeepsTurn bool

	Uncommitted Uncommitted
	Earlier     Earlier
	// LacksHistory reports that the file has had a record, but no list of the earlier ones.
	LacksHistory bool
	// Leased reports that Version stays only if it is committed. LeaseDrain is its -drain.
	Leased     bool
	LeaseDrain time.Duration
	// CutOff counts the installs of the record in a row that the agent has not survived.
	CutOff int
	// Setback is the last release, if this server has not kept it. It is later than Record.
	Setback Setback
}

// setRecord replaces the record by a later one.
func (s *State) setRecord(r *Record) {
	history := s.History()
	s.Record, s.CutOff = r, 0
	s.endSetbackBefore(r.Stamp.Millis + 1) // a release that is committed has not failed
	s.Remember(history)
	s.LacksHistory = s.LacksHistory && s.Earlier == Earlier{}
}

// wanted returns the version of the record, or "".
func (s State) wanted() string { return cmp.Or(s.Record, new(Record)).Version }

// isBehind reports whether the record has yet to be installed. A canary has a higher stamp than its
// record, and is not behind.
func (s State) isBehind() bool { return s.Record.stamp().After(s.Installed) }

// dropImplausible forgets the stamps from a time when the clock was centuries ahead. They would
// keep the server from accepting any later record.
func (s *State) dropImplausible(now time.Time) {
	if !s.Record.stamp().IsPlausible(now) {
		s.Record, s.Earlier = nil, Earlier{}
	}
	s.Installed = highest(now, s.Installed)
}

// stateToStore returns the state with which the agent must start if it crashes now.
//
// Rule "An unsafe server is held".
func (s *Server) stateToStore() State {
	state, j := s.state, s.job
	mayBeHalfInstalled := j != nil && j.phase != concluding && (j.hasRun || j.phase == storing)
	if !mayBeHalfInstalled {
		return state
	}
	// The script may outlive the agent, or leave a version that no check has confirmed. The next
	// agent must not announce that. The hold is not stored after a failure that the agent has seen
	// to its end: a server whose downloads fail keeps serving, also after an upgrade of its agent.
	if j.phase == storing {
		state.beginScript(j)
	}
	state.Held = true
	state.noteFailure(j)
	if j.hasRunRecord || (j.phase == storing && j.installsRecord()) {
		state.CutOff++
	}
	return state
}

// beginScript notes that the next script of j replaces the installed version.
func (s *State) beginScript(j *job) {
	s.noteReplacement(j)
	s.Version, s.Installed, s.Leased, s.LeaseDrain = Unfinished, Stamp{}, false, 0
	if !j.installsRecord() && j.release.Purpose != ForRollback && !s.wasWanted(j.release.Version) {
		s.Uncommitted.add(j.release.Version)
	}
	// A server that was down takes nothing out. If it kept a turn without its revert, it would
	// block the undo of the others.
	takesNothingOut := j.wasDown && j.skipsRevert
	s.KeepsTurn = s.KeepsTurn || (j.isMarked && !takesNothingOut)
}

// storage decides when the file is written. One write is in progress at a time.
type storage struct {
	attempted State // of the last write
	isWriting bool
	failure   string // of the last write
	retryAt   time.Time
}

// next returns wanted if it must be written now, and otherwise nil.
func (s *storage) next(now time.Time, wanted State) *State {
	isRetryDue := s.failure != "" && !now.Before(s.retryAt)
	needsWrite := wanted != s.attempted || isRetryDue
	if s.isWriting || !needsWrite {
		return nil
	}
	s.attempted, s.isWriting = wanted, true
	return new(wanted)
}

func (s *storage) finish(now time.Time, failure string) {
	s.isWriting, s.failure, s.retryAt = false, failure, now.Add(storeInterval)
}

// hasTried reports whether s.failure is the result of writing wanted.
func (s *storage) hasTried(wanted State) bool { return !s.isWriting && s.attempted == wanted }
