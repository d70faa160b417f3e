package wire

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"serf/cmd/internal/run/release"
	"serf/eventbus"
)

// Outcome is the result of a run on one member, or its state before that. Installs have the same.
type Outcome = release.Outcome

// Runs and installs also have the same causes.
type (
	Cause     = release.Cause
	FullCause = release.FullCause
)

// After the first four outcomes, the script has started or may have started.
const (
	OK, Failed, Unhealthy, Unknown                 = release.OK, release.Failed, release.Unhealthy, release.Unknown
	Denied, NoHandler              release.Outcome = "denied", "no-handler"
	Busy, Unsupported, Unreachable                 = release.Busy, release.Unsupported, release.Unreachable
	Skipped, Ready                                 = release.Skipped, release.Ready
)

// States of a run on a member that are not outcomes.
const (
	StatePrepared Outcome = "prepared"
	StateDraining Outcome = "draining"
	StateRunning  Outcome = "running"
	StateChecking Outcome = "checking" // the script has succeeded, and checks have yet to decide
)

// Refusal returns a reply that has only a state and a detail.
func Refusal(o Outcome, format string, args ...any) *Reply {
	return &Reply{State: o, Detail: fmt.Sprintf(format, args...)}
}

// Because sets the cause of r, and returns r.
func (r *Reply) Because(c Cause) *Reply {
	r.Cause.Cause = c
	return r
}

// KeyRefusal returns the denial of a member that allows none of the keys.
func KeyRefusal(detail string) *Reply {
	return &Reply{State: Denied, Detail: detail, Cause: FullCause{RejectsKey: true}}
}

// Restarted returns the reply of a member to a request that was meant for its previous process.
func Restarted(o Outcome) *Reply {
	return Refusal(o, DetailRestarted).Because(Cause{AgentRestarted: true})
}

// Absent returns an outcome for a member that is not alive. status is empty if it is not listed.
func Absent(o Outcome, status string) *Reply {
	r := &Reply{State: o, Detail: cmp.Or(GoneDetail(status), DetailStatus+cmp.Or(status, "not known"))}
	r.Cause.MemberFailed = status == eventbus.StatusFailed.String()
	r.Cause.MemberLeft = status == eventbus.StatusLeft.String() || status == eventbus.StatusLeaving.String()
	return r
}

// AsResult returns the state and the detail of r, with its cause.
func (r *Reply) AsResult() release.Result {
	return release.Result{Outcome: r.State, Detail: r.Detail, Cause: r.Cause}
}

// IsRefusal reports whether the state is a reason for not starting a script.
func (r *Reply) IsRefusal() bool {
	return slices.Contains([]Outcome{Denied, NoHandler, Busy, Unsupported, Unreachable}, r.State)
}

// InProgress reports whether the run has started and has no outcome yet.
func (r *Reply) InProgress() bool {
	return r.State == StateDraining || r.State == StateRunning || r.State == StateChecking
}

// GoneDetail describes a member that has failed or left. It returns "" for other statuses.
func GoneDetail(status string) string {
	switch status {
	case eventbus.StatusFailed.String():
		return release.DetailFailed
	case eventbus.StatusLeft.String():
		return release.DetailLeft
	}
	return ""
}

// RejectsKey reports whether the member has denied the run because it allows none of the keys.
func (r *Reply) RejectsKey() bool { return r.State == Denied && r.Cause.RejectsKey }

// OutputAfter returns the part of some output that follows its first n bytes, and the number of
// bytes before that part. end is the end of the output, and omitted the number of bytes before end.
func OutputAfter(n int64, end []byte, omitted int64) ([]byte, int64) {
	if n <= omitted {
		return end, omitted
	}
	skip := min(n-omitted, int64(len(end)))
	return end[skip:], omitted + skip
}

// OutputTail joins the pieces of output that a member sends, and keeps the last OutputBytesMax.
type OutputTail struct {
	End   []byte
	Total int64 // bytes up to the end of end
}

// Add adds a piece that has offset bytes before it. It returns the new part of the piece, and the
// number of bytes that are missing before that.
func (o *OutputTail) Add(piece []byte, offset int64) (missing int64, added []byte) {
	if offset < 0 || offset > math.MaxInt64/2 {
		// The offset comes from another host, and must not make the total overflow.
		return 0, nil
	}
	added, offset = OutputAfter(o.Total, piece, offset)
	if len(added) == 0 {
		return 0, nil
	}
	missing = offset - o.Total
	if missing > 0 {
		// The script wrote faster than the command polled. Joining the pieces would hide the gap.
		o.End = nil
	}
	o.End, o.Total = append(o.End, added...), offset+int64(len(added))
	o.End = o.End[max(0, len(o.End)-OutputBytesMax):]
	return missing, added
}

func (o *OutputTail) Omitted() int64 { return o.Total - int64(len(o.End)) }
