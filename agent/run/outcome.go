package run

import "time"

// Outcome is the result of a run on one member.
type Outcome string

// Outcomes after which the script has started, or may have started.
const (
	OK        Outcome = "ok"
	Failed    Outcome = "failed"
	Unhealthy Outcome = "unhealthy"
	Unknown   Outcome = "unknown"
)

// Outcomes without a script.
const (
	Denied      Outcome = "denied"
	NoHandler   Outcome = "no-handler"
	Busy        Outcome = "busy"
	Unsupported Outcome = "unsupported"
	Unreachable Outcome = "unreachable"
	Skipped     Outcome = "skipped"
	Ready       Outcome = "ready"
)

// Started reports whether the script has started, or may have started.
func (o Outcome) Started() bool { return o == OK || o == Failed || o == Unhealthy || o == Unknown }

// Succeeded reports whether o is OK or Ready.
func (o Outcome) Succeeded() bool { return o == OK || o == Ready }

// isRefusal reports whether a member can give o as its reason for not starting a script.
func (o Outcome) isRefusal() bool {
	return o == Denied || o == NoHandler || o == Busy || o == Unsupported || o == Unreachable
}

// Result describes the outcome of a run on one member. Other hosts have chosen its texts.
type Result struct {
	Run     string // ID
	Member  string
	Outcome Outcome
	Detail  string
	// ExitStatus is nil unless the script has exited.
	ExitStatus *int
	// Duration is how long the script has run.
	Duration time.Duration
	// Output is the end of the output. Omitted is the number of bytes before it.
	Output  []byte
	Omitted int64
	// FailedOutput is the end of the output of a failed install, if Output ends with that of its
	// revert. It is empty in a run.
	FailedOutput []byte
	// Signer is the name that the member has for the key. It is empty without a signature.
	Signer string
	// KeyRejected reports that the member has denied the run because it allows none of the keys.
	KeyRejected bool
	Cause       Cause
}
