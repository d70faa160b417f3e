package runcmd

import (
	"strings"

	"serf/agent/internal/release"
	"serf/agent/run/internal/wire"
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
	MayGoOn     bool // the command has stopped waiting for the install
	Unwritable  bool // the server cannot write its release_file
	Unanswered  bool // the server has no turn, and gets no reply from other servers
	Balancer    bool // a load balancer has not confirmed the drain
	Superseded  bool // a later release has begun
	Interrupted bool // the command has got a signal or an error

	// LastServer reports that the load balancer works, but its list has no other working server.
	LastServer bool
	// SilentBalancer is the name of the load balancer if its agent does not reply, or else empty.
	SilentBalancer string
	// FailedRevert is the version to which the server has failed to return after a failed install.
	// FailedUndo is the one that has failed in the command's undo. Both are empty otherwise.
	FailedRevert, FailedUndo string
}

// Parts of details from which CauseOf derives a cause. Agents of all versions send them, so they
// must not be reworded.
const (
	detailLeaving     = "member is leaving"
	detailPaused      = ": paused until"
	detailEndedBefore = "the run ended before "
	detailLastServer  = "has no other working server"
)

// CauseOf classifies a detail. Members and the relaying agent report their reasons only as text.
func CauseOf(detail string) Cause {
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
	if name, cause, _ := strings.Cut(rest, release.DetailUnconfirmed); isAboutBalancer && strings.HasPrefix(cause, wire.DetailSilentBalancer) {
		silentBalancer = name
	}
	return Cause{
		MemberFailed:   ends(release.DetailFailed),
		MemberLeft:     begins(release.DetailLeft) || ends(release.DetailLeft) || ends(detailLeaving),
		AgentRestarted: ends(wire.DetailRestarted),
		CheckPaused:    has(detailPaused),
		BrokeLate:      begins(release.DetailRelapse) || ends(release.DetailHadPassed),
		Overtaken:      begins(wire.DetailPassedAfter) || begins(wire.DetailReplaced),
		Unconfirmed:    has(detailEndedBefore),
		Unwritable:     has(release.DetailUnwritable),
		NoReply:        ends(wire.DetailNoReply),
		Balancer:       isAboutBalancer,
		SilentBalancer: silentBalancer,
		LastServer:     isAboutBalancer && has(detailLastServer),
		FailedRevert:   versionAfter(release.DetailRevertFailed),
		FailedUndo:     versionAfter(release.DetailUndoFailed),
	}
}
