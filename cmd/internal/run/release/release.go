package release

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Stamp orders releases. The zero value is lower than the stamp of any release.
//
// Rule "Stamps order releases": see also Server.Learn, Server.begin and Command.yield.
type Stamp struct {
	Millis int64    // since 1970, unless an earlier stamp was ahead of the command's clock
	Digest [32]byte // of the manifest; breaks ties
}

// After reports whether s is higher than other.
func (s Stamp) After(other Stamp) bool {
	return cmp.Or(cmp.Compare(s.Millis, other.Millis), bytes.Compare(s.Digest[:], other.Digest[:])) > 0
}

// aheadMax is how far a stamp may be ahead of the clock. Without a limit, one release with the
// largest possible stamp could never be replaced.
const aheadMax = 100 * 365 * 24 * time.Hour

// IsPlausible reports whether s is less than aheadMax ahead of now. Other stamps are ignored.
func (s Stamp) IsPlausible(now time.Time) bool { return s.Millis < now.Add(aheadMax).UnixMilli() }

// highest returns the highest plausible stamp.
func highest(now time.Time, stamps ...Stamp) (top Stamp) {
	for _, s := range stamps {
		if s.IsPlausible(now) && s.After(top) {
			top = s
		}
	}
	return top
}

// Plan holds the flags of a release that servers follow.
type Plan struct {
	Batch, MinUp                   int
	Drain, WaitHealthy, HealthyFor time.Duration
}

// Release is a signed request to install a version.
type Release struct {
	Version string
	Stamp   Stamp
	Plan

	// The following come with a start, and are not signed.
	Purpose   Purpose
	HasWorked bool // the version has passed a check on a server
}

// Record is a committed release. It is immutable.
type Record struct {
	Release
	Signer   string
	Released int64  // milliseconds since 1970, by the clock of the command
	Signed   []byte // what other servers need to verify the record
}

// stamp returns the zero stamp if r is nil.
func (r *Record) stamp() Stamp {
	if r == nil {
		return Stamp{}
	}
	return r.Stamp
}

// Unfinished stands for the version of a server whose last script has begun, but not succeeded.
const Unfinished = "unfinished"

const versionBytesMax = 128

// CheckVersion returns an error unless version is safe as a file name and as an argument.
func CheckVersion(version string) error {
	isAlphanumeric := func(r rune) bool { return ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z') || ('0' <= r && r <= '9') }
	isForbidden := func(r rune) bool { return !isAlphanumeric(r) && !strings.ContainsRune("._+-~:@", r) }
	switch {
	case version == Unfinished:
		return fmt.Errorf("invalid version %q: this name is reserved for installs that have not succeeded", version)
	case version == "", len(version) > versionBytesMax, !isAlphanumeric(rune(version[0])), strings.ContainsFunc(version, isForbidden):
		return fmt.Errorf("invalid version %.200q: want 1 to %d letters, digits and ._+-~:@, beginning with a letter or digit",
			version, versionBytesMax)
	}
	return nil
}

// Outcome is how an install or an undo has ended. Runs use the same type, with further values
// such as "denied".
type Outcome string

// Outcomes after which a script has started, or may have started.
const (
	OK        Outcome = "ok"
	Failed    Outcome = "failed"
	Unhealthy Outcome = "unhealthy"
	Unknown   Outcome = "unknown"
)

// Outcomes without a script.
const (
	Busy        Outcome = "busy" // the server has no turn, and can be asked again
	Skipped     Outcome = "skipped"
	Unreachable Outcome = "unreachable"
	Unsupported Outcome = "unsupported"
	Ready       Outcome = "ready"

	// A command reports the following as Skipped.
	InMaintenance Outcome = "maintenance"
	Superseded    Outcome = "superseded" // a server knows a higher stamp
	NotInstalled  Outcome = "absent"     // of an undo: the server does not have the release
)

// Started reports whether a script has started, or may have started.
func (o Outcome) Started() bool { return o == OK || o == Failed || o == Unhealthy || o == Unknown }

// Succeeded reports whether o is OK or Ready.
func (o Outcome) Succeeded() bool { return o == OK || o == Ready }

// Result describes the end of an install or an undo. It is sent to the command.
type Result struct {
	Outcome Outcome
	Detail  string
	// Cause is that of Detail. On the wire, it is a field of the reply that carries the result.
	Cause FullCause `codec:"-"`
	// WasDown reports that the server did not serve before the install, or not with the wanted
	// version.
	//
	// It was down if it was held or failing its check at the moment it was allowed to drain,
	// however briefly.
	WasDown bool
	// Revert is the outcome of the revert after a failed install. It is empty without a revert.
	Revert Outcome
	// Unanswered reports that the server has no turn, and that other servers have not replied.
	Unanswered bool
}

// memberFailed returns the result for a server that the member list shows as failed.
func memberFailed(o Outcome) Result {
	return Result{Outcome: o, Detail: DetailFailed, Cause: FullCause{MemberFailed: true}}
}

// unwritable returns the result for a server that cannot write its file.
func unwritable(o Outcome, detail string) Result {
	return Result{Outcome: o, Detail: detail, Cause: FullCause{Unwritable: true}}
}

// Parts of details, most of which runs also produce. No program reads a cause from them.
const (
	DetailFailed     = "member is failed"
	DetailLeft       = "member has left"
	DetailRelapse    = "was ok, but then: "
	DetailHadPassed  = ", after passing earlier"
	DetailUnwritable = "cannot write release_file"
	// These two are followed by "VERSION: " and another detail.
	DetailRevertFailed = "; failed to revert to "
	DetailUndoFailed   = "the undo did not succeed: "
)

const (
	detailMaintenance = "in maintenance"
	detailSuperseded  = "a later release has started"
	detailFailing     = " has been down in the last two minutes on at least half of the servers that have it"
)

// listedNamesMax limits the servers that a message names.
const listedNamesMax = 5

// ListNames joins the first listedNamesMax names.
func ListNames(names []string) string {
	text := strings.Join(names[:min(len(names), listedNamesMax)], ", ")
	if more := len(names) - listedNamesMax; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
