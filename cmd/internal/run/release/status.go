package release

import (
	"math"
	"time"
)

// Presence is the status of a member in a member list.
type Presence uint8

// The zero Presence is that of a member that is not in the list, or does not offer the service.
const (
	NotAServer Presence = iota
	Alive
	HasFailed
	HasLeft
)

// Member is an entry of a member list, as far as it concerns one service.
type Member struct {
	Name     string
	Presence Presence
	// These are the tags port_NAME and drain_NAME.
	Up, Maintenance bool
}

// isReserve reports whether m has left in a state in which "serf render" may list it again.
func (m Member) isReserve() bool { return m.Presence == HasLeft && m.Up }

// Health says whether a server serves.
type Health string

// The values of Health are also the states in "serf release -list".
const (
	Serving     Health = "serving"
	Down        Health = "down"
	Checking    Health = "checking" // the check has no fresh result, or is about to change
	Installing  Health = "installing"
	Held        Health = "held" // drained until an install succeeds
	Drained     Health = "drained"
	Maintenance Health = "maintenance"
)

// Status is what a server replies to a Question. The names of its fields are on the wire.
type Status struct {
	_struct struct{} `codec:",omitempty"` //lint:ignore U1000 options of the encoder

	Wanted    Stamp // of its record
	Installed Stamp // zero if Version is Unfinished or empty
	Highest   Stamp // of all releases that it has heard of
	Version   string

	Health  Health
	Problem string // why the check does not pass
	Paused  bool   // that is the Problem
	Lapsed  bool   // the service has been down since the last install
	Marked  bool   // it has a turn, or asks for one
	Behind  bool
	// IsMarkIdle reports that Marked is only a turn that it has kept after a failed install.
	IsMarkIdle bool

	Stored      bool   // the file is up to date
	StoreError  string // why it is not
	RecordError string // why its record, or a higher one, cannot be used
	LastError   string

	// Failed names the failed servers in its member list, and Reserves those that left undrained.
	Failed, Reserves []string

	LacksHistory bool     // see State
	History      []Wanted // latest first
	Running      *Notice  // of the release in progress; may be nil
	Rollback     string   // a version that has passed here in a rollback without a commit
	// Unsteady reports that its service has been down within steadyTime, other than for an install.
	Unsteady bool
	// Starting asks a command to wait although Health is Down: the service has not been up since
	// its agent started, or see Server.isStillBusy.
	Starting bool
	// MayBeBusy reports that its check times out, but that it may still serve requests.
	MayBeBusy bool
	// Releases below the stamp Stopped get no further install. StoppedBy is the text for that.
	Stopped   Stamp
	StoppedBy string

	Leased        bool          // see State
	LeaseLeft     time.Duration // unless a command renews the lease
	FailedVersion string        // of the last failed install; see Server.noteSuccess
	FailedCheck   bool          // that install has failed its check, and not in its script
	FailedOn      string        // another server on which the wanted version has failed
	ServedDuring  string        // the version of the release in progress when it last served
	RestoredIn    Stamp         // the last release for which Server.restoresWanted was true
}

// AnyAge is the PassAgeMax of an asker that only looks. Quicker attempts would let a short hiccup
// take out a service whose long check_interval is meant to ignore it.
const AnyAge = time.Duration(math.MaxInt64)

// Question asks a server for its status. The driver passes exactly one Reply back, within seconds.
type Question struct {
	Server string
	// PassAgeMax is the age up to which a result of the check counts. If it is 0, the asker only
	// needs the record. See also AnyAge.
	PassAgeMax time.Duration
	// Have is the stamp of the asker's record. A server that has a higher record sends it.
	Have Stamp
	// Commit asks the server to store the record of the command first.
	Commit bool
	// Drain asks a load balancer instead, unless it is nil. A reply without a refusal confirms.
	Drain *DrainQuestion

	round *round
}

// Reply is the result of a Question.
type Reply struct {
	Status *Status
	// Refusal says why Status is nil. Its outcome is Unreachable if the server is silent.
	Refusal Result
	// Record is the verified record that the server has sent. RecordError is why it was rejected.
	Record      *Record
	RecordError string
}

// shares reports whether the server lets the version of another stay for good. A stop means that
// the operator does not want it.
func (s *Status) shares(other State) bool {
	return s.Version == other.Version && s.Health != Down && !s.Stopped.After(other.Installed)
}
