package query

import (
	"fmt"
	"net/netip"
	"time"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/snapshot"
	"serf/swim"
)

// This file resolves conflicts in which two addresses use one name. If another address claims the
// local name, the members vote: each responds with the address that it has for the name. If most
// name the other address, and an agent responds there to a ping for this name, the local member
// must stop.

const (
	// votesMin is the minimum number of responses for a decision. One member, or one forged
	// response, decides nothing.
	votesMin = 2
	// voteInterval is the minimum time between two votes. An unresolved conflict is reported again
	// with every alive message.
	voteInterval = 30 * time.Second
	// UnresolvedPushPulls is the number of early push/pulls while other members have another
	// address for this one: after a change of address, and after a vote for an address that does
	// not respond. Members accept the new address in the first push/pull after they failed to reach
	// the old one.
	UnresolvedPushPulls = 8
	// silentClaimantTime is how long a claimant that did not respond is remembered.
	silentClaimantTime = 4 * voteInterval
	// silentVotesTime is how long all votes must be lost to a claimant that does not respond until
	// the member gives up its name: other members can then reach an agent there that this one
	// cannot. It must be longer than they need to notice that no agent is left there, which takes
	// minutes on a WAN.
	silentVotesTime = 5 * time.Minute
	// nonMemberVotesMax is the maximum number of responses per voteInterval that are sent to
	// non-members, which claim the name of another member. The limit is low, because a forged query
	// could direct the responses to any host.
	nonMemberVotesMax = 8
)

// votePhase is the progress of a vote on the local name. These are all of its changes:
//
//	from          to            by
//	voteIdle      voteCounting  StartVote
//	voteCounting  voteIdle      onVoteResult, if the result is final without a ping
//	voteCounting  votePinging   onVoteResult, if the vote is lost
//	voteCounting  voteVoid      NoteOwnAddr
//	voteVoid      voteIdle      onVoteResult, without a result
//	votePinging   voteIdle      OnClaimantAck (name lost) or FireVote (name kept)
//	votePinging   voteIdle      NoteOwnAddr, without a result
type votePhase uint8

const (
	voteIdle     votePhase = iota // no vote is in progress; only now can another one start
	voteCounting                  // the query collects responses
	voteVoid                      // the query still runs, but the claimant is the local member
	votePinging                   // the vote is lost, and the claimant has not acked the ping yet
)

// nameConflict holds the vote on the local name, and limits the responses to votes on other names.
type nameConflict struct {
	phase votePhase
	// claimant is the other address with the local name. It changes only in voteIdle, and keeps its
	// value after the vote.
	claimant netip.AddrPort
	// voteWanted is true only in voteIdle, from OnConflict until StartVote ends the same input.
	voteWanted bool
	// pingUntil is the deadline for the claimant's ack in votePinging, and env.Never in all other
	// phases. Only startPing and stopPing change it.
	pingUntil int64
	// votes is the count of the last vote that was not void.
	votes votes
	// nextVoteAt is the earliest start of another vote. Only a vote with a result advances it.
	nextVoteAt int64
	// nameLost is never cleared, and prevents all further votes.
	nameLost bool
	// silence outlasts a vote. FireVote extends it. Every other result clears it, and so does
	// NoteOwnAddr for the claimant.
	silence silence

	answering     string // name in the query that is being responded to, if a non-member claims it
	answered      int    // responses to non-members since answeredSince
	answeredSince int64
}

// startPing enters votePinging.
func (n *nameConflict) startPing(deadline int64) {
	n.phase = votePinging
	n.pingUntil = deadline
}

// stopPing leaves votePinging.
func (n *nameConflict) stopPing() {
	n.phase = voteIdle
	n.pingUntil = env.Never
}

// silence is an unbroken series of votes that one claimant has won without acking the ping. The
// zero value means that there is no series.
type silence struct {
	claimant netip.AddrPort
	firstAt  int64 // when the first ping timed out
	lastAt   int64 // when the latest ping timed out
}

// continues reports whether a vote that claimant wins at the given time belongs to the series.
//
// Only an unbroken series of votes for one claimant counts towards silentVotesTime. Two unrelated
// restarts, an hour apart, must not add up and cost the member its name.
func (s *silence) continues(claimant netip.AddrPort, at int64) bool {
	return swim.SameAddr(s.claimant, claimant) && at-s.lastAt <= int64(silentClaimantTime)
}

// add records that a ping of claimant has timed out. That extends the series or starts a new one.
func (s *silence) add(claimant netip.AddrPort, at int64) {
	if !s.continues(claimant, at) {
		s.firstAt = at
	}
	s.claimant = claimant
	s.lastAt = at
}

// votes counts the responses about the local name.
type votes struct {
	answers int // all that could be decoded
	ours    int // for the address of the local member
	others  int // for another address
}

// add counts one response. source is the address of the local member.
func (v *votes) add(response []byte, source netip.AddrPort) {
	m, err := eventbus.DecodeVote(response)
	switch {
	case err != nil:
		return
	case m == nil:
		// The sender has no member with the name. It has responded, but votes for neither side.
	case swim.SameAddr(m.Addr, source):
		v.ours++
	default:
		v.others++
	}
	v.answers++
}

// lost reports whether most of the members that responded have another address for the local name.
//
// A lost vote can stop the agent, so one response, which may be wrong or forged, is not enough.
func (v *votes) lost() bool { return v.answers >= votesMin && v.others >= v.answers/2+1 }

// OnConflict handles a claim of a member's name by another address.
//
// A cloned virtual machine starts a second agent with the same name. Only these two agents start a
// vote. All other members just log the conflict.
func (qs *Service) OnConflict(now time.Time, e *swim.Event) {
	qs.env.Stats.Conflicts++
	qs.env.Notice(effect.Notice{Kind: effect.NoticeSwim, Swim: *e})
	n := &qs.conflict
	mayVote := e.Info.Name == qs.env.Name() && qs.cfg.EnableNameConflictResolution && qs.env.State() == env.Alive
	// Each alive message of the claimant reports the conflict again.
	hasVoted := n.phase != voteIdle || n.nameLost || qs.env.At(now) < n.nextVoteAt
	if !mayVote || hasVoted {
		return
	}
	n.voteWanted = true
	n.claimant = e.Other.Addr
}

// StartVote starts a vote on the local name if this input has reported a conflict. It runs at the
// end of the input, since the push/pull with the conflict may contain more members. busy reports
// whether too many commands are in progress.
func (qs *Service) StartVote(now time.Time, busy bool) {
	if !qs.conflict.voteWanted {
		return
	}
	qs.conflict.voteWanted = false
	err := effect.ErrBusy
	if !busy {
		_, err = qs.startQuery(now,
			&eventbus.QueryParams{Name: eventbus.QueryConflict, Payload: []byte(qs.env.Name()), MembersOnly: true},
			runningQuery{purpose: purposeConflict})
	}
	if err != nil {
		qs.env.Drop(fmt.Errorf("membership: name conflict: %w", err))
		return
	}
	qs.env.Stats.ConflictVotes++
	qs.conflict.phase = voteCounting
}

// onConflictQuery responds to a vote with the member that has the disputed name in the local table.
// There is no response if the name is that of the local member: the vote was then started by
// another claimant.
//
// A vote is started by one of the two members with the name. If this is not the one in the local
// table, its address is that of a non-member, and isMemberAt accepts it only because of answering.
func (qs *Service) onConflictQuery(now time.Time, e *eventbus.Event) {
	name := string(e.Payload)
	if name == qs.env.Name() {
		return
	}
	known := qs.table.Member(name)
	n, at := &qs.conflict, qs.env.At(now)
	if at-n.answeredSince >= int64(voteInterval) {
		n.answeredSince, n.answered = at, 0
	}
	if known != nil && e.From == name && n.answered < nonMemberVotesMax {
		n.answered++
		n.answering = name
	}
	qs.respondInternal(now, e.QueryID(), eventbus.AppendVote(nil, known))
	n.answering = ""
}

// onVoteResult handles the end of a vote. If it is lost, the claimant is pinged first: it may be
// the previous run of this agent on another host, which has stopped a moment ago.
//
// Without the ping, a container that restarts at a new address would lose its name to its own dead
// predecessor, and exit.
func (qs *Service) onVoteResult(now time.Time, v *votes) {
	n := &qs.conflict
	if n.phase == voteVoid {
		// There was no conflict, so nothing is reported, and a real one need not wait for its vote.
		n.phase = voteIdle
		return
	}
	n.votes = *v
	at := qs.env.At(now)
	// If the peers keep voting for a claimant that never acks, they can reach it, and only this
	// member cannot.
	longSilent := n.silence.continues(n.claimant, at) && at-n.silence.firstAt >= int64(silentVotesTime)
	if v.lost() && !longSilent {
		n.startPing(at + int64(qs.cfg.ProbeTimeout))
		qs.gossip.Ping(now, qs.env.Name(), n.claimant)
		return
	}
	n.phase = voteIdle
	n.silence = silence{}
	qs.reportVote(now, v.lost(), netip.AddrPort{})
}

// NoteOwnAddr ends the conflict with a claimant at addr, because that address leads to the local
// member.
//
// Suppose that a restarted agent takes the address at which the members list it, while they vote
// for that address. It would lose the vote, ack the ping for the claimant itself, and exit.
func (qs *Service) NoteOwnAddr(addr netip.AddrPort) {
	n := &qs.conflict
	if !swim.SameAddr(addr, n.claimant) {
		return
	}
	n.silence = silence{}
	switch n.phase {
	case voteCounting:
		// The query runs until its end, and onVoteResult then discards the votes.
		n.phase = voteVoid
	case votePinging:
		// The query has ended, so nothing is left to wait for.
		n.stopPing()
		qs.env.MarkChanged()
	}
}

// OnClaimantAck handles an ack for the local name from the given address.
//
// After a lost vote, the ack proves that a second agent runs with the name, so the local member
// gives it up.
func (qs *Service) OnClaimantAck(now time.Time, from netip.AddrPort) {
	n := &qs.conflict
	if n.phase != votePinging || !swim.SameAddr(from, n.claimant) {
		return
	}
	n.stopPing()
	qs.env.MarkChanged()
	n.silence = silence{}
	qs.reportVote(now, true, netip.AddrPort{})
}

// FireVote handles a claimant that has won a vote, but did not ack the ping.
//
// The claimant is probably the previous run of this agent, so the local member keeps its name. The
// peers will find the old address dead, too, and early push/pulls then give them the new address.
func (qs *Service) FireVote(now time.Time) {
	n, at := &qs.conflict, qs.env.At(now)
	if n.pingUntil > at {
		return
	}
	n.stopPing()
	n.silence.add(n.claimant, at)
	qs.reportVote(now, false, n.claimant)
	qs.node.ExpeditePushPulls(UnresolvedPushPulls)
}

// reportVote reports the result of a vote that has returned to voteIdle, and delays the next vote.
// If lost is true, it gives up the name. silent is the claimant if it did not respond.
func (qs *Service) reportVote(now time.Time, lost bool, silent netip.AddrPort) {
	n := &qs.conflict
	n.nextVoteAt = qs.env.At(now) + int64(voteInterval)
	qs.env.Notice(effect.Notice{
		Kind: effect.NoticeVoteResult, Votes: n.votes.answers, VotesFor: n.votes.ours, Lost: lost,
		Target: snapshot.JoinTarget{Addr: silent},
	})
	if lost {
		n.nameLost = true
		qs.env.Stats.ConflictsLost++
		qs.env.Emit(effect.Effect{Kind: effect.KindNameLost})
	}
}
