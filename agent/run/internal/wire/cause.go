package wire

import (
	"strings"

	"serf/agent/internal/release"
)

// Cause says why a Result or a ReleaseSummary is as it is, so that callers need not search its
// text. Several fields can be set. Other hosts have chosen its texts.
type Cause struct {
	MemberFailed, MemberLeft bool // MemberLeft includes a member that is leaving
	AgentRestarted           bool
	CheckPaused              bool
	// BrokeLate reports a problem after the checks had passed.
	BrokeLate bool
	// Overtaken reports that another run or a reload has kept the checks from judging the script.
	Overtaken bool
	// Unconfirmed reports that the run ended while it waited for the services after a script.
	Unconfirmed bool
	// NoReply reports that the member closes each stream, because it has no Server.
	NoReply bool

	// The following occur only in a release.
	Reverted    bool // the server works again, with the wanted version
	MayGoOn     bool // the command has timed out in the install, or was cancelled in its script
	Unwritable  bool // the server cannot write its release_file
	Unanswered  bool // the server has no turn, and gets no reply from other servers
	Balancer    bool // a load balancer has not confirmed the drain
	Superseded  bool // a later release has begun
	Interrupted bool // the command has got a signal or an error

	// LastServer reports that the load balancer works, but its list has no other working server.
	LastServer bool
	// OthersUnreached reports that the load balancer works, but cannot connect to any other server.
	OthersUnreached bool
	// SilentBalancer is the name of the load balancer if its agent does not reply, or else empty.
	SilentBalancer string
	// FailedRevert is the version to which the server has failed to return after a failed install.
	// FailedUndo is the one that has failed in the command's undo. Both are empty otherwise.
	FailedRevert, FailedUndo string
}

// FullCause adds to a Cause what only the next step of the protocol depends on.
type FullCause struct {
	Cause

	RejectsKey bool
	IsLasting  bool // an install waits for its check to keep passing
	// CannotStore reports that release_file is the whole reason. Unwritable also covers details
	// that only mention it.
	CannotStore bool

	// The relaying agent gives these as the reason why it has no reply.
	TargetLeft, TargetNotKnown bool
}

// Details, or parts of them, that CauseOf recognizes. Members send most of them, so a
// rewording would confuse commands during an upgrade.
const (
	DetailNeedsSignature = "needs a signature"
	DetailKeyNotAllowed  = "key is not allowed"
	DetailRecordOf       = "record of " // followed by "VERSION: " and another detail
	DetailTagsDiffer     = "its tags do not match"
	DetailNotKnown       = "member is not known"
	DetailRestarted      = "the agent restarted"
	DetailPassedAfter    = "its checks passed only after "
	DetailReplaced       = "another run has started after the command had stopped asking"
	DetailEndedBefore    = "the run ended before "
	DetailStatus         = "member is " // followed by the status
	// DetailNoSigners is a denial that no line in the file would remedy.
	DetailNoSigners = DetailKeyNotAllowed + ": its allowed_signers_file is unusable; see its log"
	// DetailNoReply describes a member that closes each stream.
	DetailNoReply = "no reply: HashiCorp Serf or an embedded member"
	// DetailSilentBalancer begins the cause for a load balancer that a server cannot reach.
	DetailSilentBalancer = "its agent does not reply"

	detailLeaving    = DetailStatus + "leaving"
	detailPaused     = ": paused until"
	detailLastServer = "has no other working server"
	detailUnreached  = "cannot connect to any other server"
)

// CauseOf classifies a detail. Members and the relaying agent report their reasons only as text,
// and no other function searches it.
func CauseOf(detail string) FullCause {
	has := func(part string) bool { return strings.Contains(detail, part) }
	begins := func(part string) bool { return strings.HasPrefix(detail, part) }
	ends := func(part string) bool { return strings.HasSuffix(detail, part) }
	versionAfter := func(part string) string {
		_, rest, _ := strings.Cut(detail, part)
		version, _, _ := strings.Cut(rest, ": ") // a version has no spaces
		return version
	}
	var silentBalancer string
	rest, isAboutBalancer := strings.CutPrefix(detail, release.DetailBalancer)
	if name, cause, _ := strings.Cut(rest, release.DetailUnconfirmed); isAboutBalancer && strings.HasPrefix(cause, DetailSilentBalancer) {
		silentBalancer = name
	}
	// In a release, the result of the revert follows the failure of the check.
	hadPassed := ends(release.DetailHadPassed) || has(release.DetailHadPassed+"; ")
	denial := detail
	if begins(DetailRecordOf) {
		// A server in maintenance rejects the key only at the commit, and names the record first.
		_, denial, _ = strings.Cut(detail, ": ")
	}
	isAboutKey := strings.HasPrefix(denial, DetailKeyNotAllowed) || denial == DetailNeedsSignature
	return FullCause{
		Cause: Cause{
			MemberFailed:   ends(release.DetailFailed),
			MemberLeft:     begins(release.DetailLeft) || ends(release.DetailLeft) || ends(detailLeaving),
			AgentRestarted: ends(DetailRestarted),
			CheckPaused:    has(detailPaused),
			BrokeLate:      begins(release.DetailRelapse) || hadPassed,
			Overtaken:      begins(DetailPassedAfter) || begins(DetailReplaced),
			Unconfirmed:    has(DetailEndedBefore),
			Unwritable:     has(release.DetailUnwritable),
			NoReply:        ends(DetailNoReply),
			Balancer:       isAboutBalancer,
			SilentBalancer: silentBalancer,
			LastServer:     isAboutBalancer && has(detailLastServer),
			FailedRevert:   versionAfter(release.DetailRevertFailed),
			FailedUndo:     versionAfter(release.DetailUndoFailed),

			OthersUnreached: isAboutBalancer && has(detailUnreached),
		},
		RejectsKey:     isAboutKey && denial != DetailNoSigners,
		IsLasting:      detail == release.WaitsForLasting,
		CannotStore:    begins(release.DetailUnwritable),
		TargetLeft:     detail == release.DetailLeft,
		TargetNotKnown: detail == DetailNotKnown,
	}
}
