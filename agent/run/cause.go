package run

import (
	"strings"

	"serf/agent/internal/release"
)

// Cause says why a Result or a ReleaseSummary is as it is, so that callers need not search its
// text. Several fields can be set.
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

	// The following occur only in a release.
	Reverted    bool // the server works again, with the wanted version
	MayGoOn     bool // the command has stopped waiting for the install
	Unwritable  bool // the server cannot write its release_file
	Unanswered  bool // the server has no turn, and gets no reply from other servers
	Balancer    bool // a load balancer has not confirmed the drain
	Superseded  bool // a later release has begun
	Interrupted bool // the command has got a signal or an error
}

// Parts of details from which causeOf derives a cause. Agents of all versions send them, so they
// must not be reworded.
const (
	detailLeaving     = "member is leaving"
	detailPaused      = ": paused until"
	detailEndedBefore = "the run ended before "
)

// causeOf classifies a detail. Members and the relaying agent report their reasons only as text.
func causeOf(detail string) Cause {
	has := func(part string) bool { return strings.Contains(detail, part) }
	begins := func(part string) bool { return strings.HasPrefix(detail, part) }
	ends := func(part string) bool { return strings.HasSuffix(detail, part) }
	return Cause{
		MemberFailed:   ends(release.DetailFailed),
		MemberLeft:     begins(release.DetailLeft) || ends(release.DetailLeft) || ends(detailLeaving),
		AgentRestarted: ends(detailRestarted),
		CheckPaused:    has(detailPaused),
		BrokeLate:      begins(release.DetailRelapse) || ends(release.DetailHadPassed),
		Overtaken:      begins(detailPassedAfter) || begins(errReplaced.Error()),
		Unconfirmed:    has(detailEndedBefore),
		Unwritable:     has(release.DetailUnwritable),
		Balancer:       begins(release.DetailBalancer),
	}
}
