package wire

import (
	"strings"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/release"
)

// This file derives causes from texts, because agents of the previous release send only those. All
// other causes are set where they arise. The release after this one can delete causeOf and
// HasCause, and use Decode for all messages.

// Details, or parts of them, that causeOf recognizes. The command of the previous release reads
// them too, so a rewording would confuse it during an upgrade.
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
	detailNoHandler  = "no handler for " + ReleasePrefix
	detailNoFile     = "its agent has no release_file"
)

// causeOf classifies a detail of the previous release. It is not exported, so that only a message
// without HasCause can depend on its text.
func causeOf(detail string) FullCause {
	has := func(part string) bool { return strings.Contains(detail, part) }
	begins := func(part string) bool { return strings.HasPrefix(detail, part) }
	ends := func(part string) bool { return strings.HasSuffix(detail, part) }
	versionAfter := func(part string) string {
		_, rest, _ := strings.Cut(detail, part)
		version, _, hasDetail := strings.Cut(rest, ": ") // a version has no spaces
		if !hasDetail || release.CheckVersion(version) != nil {
			return "" // as in "the undo has not succeeded: the agent restarted"
		}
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
		NoReleases:     begins(detailNoHandler) || begins(detailNoFile),
		UndoVersion:    versionAfter(""),
		Overloaded:     detail == runlink.ErrOverloaded.Error(),
		TargetLeft:     detail == release.DetailLeft,
		TargetNotKnown: detail == DetailNotKnown,
	}
}

// DecodeReply decodes the reply of a member. A member of the previous release sends no causes, so
// they are derived from the texts.
func DecodeReply(b []byte) (Reply, error) {
	r, err := Decode[Reply](b)
	if r.HasCause {
		return r, err
	}
	r.Cause = causeOf(r.Detail)
	if d := r.Drain; d != nil {
		r.Cause.LastServer, r.Cause.OthersUnreached = strings.Contains(d.Cause, detailLastServer), strings.Contains(d.Cause, detailUnreached)
	}
	if p := r.Preflight; p != nil {
		p.ObstacleCause, p.BalancerCause = causeOf(p.Obstacle), causeOf(p.Balancer)
	}
	if s := r.Status; s != nil {
		s.Paused = causeOf(s.Problem).CheckPaused
	}
	return r, err
}

// DecodeRelayed is like DecodeReply for the message of the relaying agent.
func DecodeRelayed(b []byte) (Relayed, error) {
	r, err := Decode[Relayed](b)
	if !r.HasCause {
		r.Cause = causeOf(r.Error)
	}
	return r, err
}
