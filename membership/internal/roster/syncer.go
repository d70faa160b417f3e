package roster

import (
	"fmt"
	"slices"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/wire"
	"serf/swim"
	"serf/swim/msgpack"
)

// Syncer creates and merges the statuses in push/pulls for one Table.
type Syncer struct {
	t             *Table
	isUnconfirmed func(name string) bool
}

// NewSyncer returns a Syncer for t. isUnconfirmed is that of the failure detector.
func NewSyncer(t *Table, isUnconfirmed func(name string) bool) Syncer {
	return Syncer{t, isUnconfirmed}
}

// isOmitted returns a function that reports whether push/pulls omit a member that is leaving.
//
// They omit members that have just begun to leave: the peer would take the time of their leave for
// that of a join, and ignore the leave when it arrives. They are included later, because a member
// that only seems to leave must receive the intent to refute it. But if they may have departed
// while this member was out of contact, the peer may have removed them, and would show them as
// failed.
func (y *Syncer) isOmitted(now int64) func(r *record) bool {
	fresh := now - 2*int64(y.t.cfg.LeaveTimeMax)
	return func(r *record) bool {
		return y.t.departures[r.id].since > fresh || y.isUnconfirmed(r.member.Name)
	}
}

// Encode returns the user state of a push/pull with the given clocks and encoded events. It is
// immutable.
func (y *Syncer) Encode(now int64, k wire.Clocks, replay []byte) []byte {
	state := userState{statuses: y.encodeStatuses(y.isOmitted(now)), ltime: k.Member, events: k.Event, query: k.Query, replay: replay}
	return y.t.encodeUserState(state)
}

// EncodeRanges returns a user state without events for the members in the selected ranges, and the
// number of these members.
func (y *Syncer) EncodeRanges(now int64, k wire.Clocks, selected []bool) (encoded []byte, members int) {
	statuses := y.encodeSomeStatuses(y.isOmitted(now), func(r *record) bool {
		return selected[swim.RangeOf(r.member.Name, len(selected))]
	})
	state := userState{statuses: statuses, ltime: k.Member, events: k.Event, query: k.Query, replay: msgpack.AppendArray(nil, 0)}
	return state.encode(), statuses.len
}

// AddRangeSums adds the hash of each member's last intent to the sum of its range.
func (y *Syncer) AddRangeSums(sums []uint64) {
	for r := range y.t.each {
		var s tableSums
		s.add(r.member, y.t.ltime(r), 1)
		sums[swim.RangeOf(r.member.Name, len(sums))] += s.intents
	}
}

// SelectDeparted selects the ranges with a member that is not alive, and has an intent after ltime.
//
// The sums do not cover members that have left. A peer that has missed a forced leave would
// otherwise not get it from a comparison.
func (y *Syncer) SelectDeparted(selected []bool, ltime uint64) {
	for r := range y.t.each {
		if y.advertisedLTime(r) > ltime && r.member.Status != eventbus.StatusAlive {
			selected[swim.RangeOf(r.member.Name, len(selected))] = true
		}
	}
}

// Decode decodes a user state. It omits statuses that would change nothing; see PushPull.
func (y *Syncer) Decode(b []byte) (*PushPull, error) { return DecodePushPull(b, y) }

// Merge applies a peer's member statuses: first the left members, then all others as join intents.
// It returns the last error, if any.
func (y *Syncer) Merge(now int64, received *PushPull) (last error) {
	s := y.statusesToMerge(received)
	left := make(map[string]uint64, len(s.LeftMembers))
	for _, name := range s.LeftMembers {
		left[name] = 0
	}
	for _, m := range s.StatusLTimes {
		if _, is := left[m.Name]; is {
			left[m.Name] = m.LTime
		}
	}
	for _, name := range s.LeftMembers {
		if err := y.t.mergeLeft(now, left[name], name); err != nil {
			last = fmt.Errorf("membership: push/pull: %w", err)
		}
	}
	for _, m := range s.StatusLTimes {
		if _, is := left[m.Name]; is {
			continue
		}
		var err error
		r := y.recordOf(&m)
		if r == nil && m.LTime == 0 {
			continue // the peer may only remember it
		}
		missedOwnIntent := r != nil && m.Name == y.t.local && m.LTime > y.t.ltime(r)
		if missedOwnIntent && y.t.env.State() == env.Alive {
			err = y.t.reassert(now, m.LTime)
		} else {
			_, err = y.t.applyJoinIntent(now, m.LTime, m.Name, r)
		}
		if err != nil {
			last = fmt.Errorf("membership: push/pull: %w", err)
		}
	}
	return last
}

// Correct applies what follows from both parts of a merged push/pull together. It returns the leave
// intents to gossip.
func (y *Syncer) Correct(now int64, s *PushPull, members []swim.MemberState) []wire.LeaveIntent {
	y.failMissedReturns(s, members)
	return y.missedPrunes(now, s, members)
}

// failMissedReturns changes left members to failed if they returned and failed without any notice
// here. state is the merged Serf part of the push/pull, and members is the peer's member table.
//
// During a partition, a member leaves, returns and crashes. This side has seen only the leave, and
// would list it as left while the other side lists it as failed. The peer's push/pull shows the
// case: it has a join intent from after the leave, and the member is neither left nor alive there.
func (y *Syncer) failMissedReturns(state *PushPull, members []swim.MemberState) {
	if y.t.left == 0 {
		return
	}
	var excluded map[string]bool // left or alive at the peer
	for i := range state.StatusLTimes {
		m := &state.StatusLTimes[i]
		r := y.recordOf(m)
		if r == nil || r.member.Status != eventbus.StatusLeft || r.member.Name == y.t.local {
			continue
		}
		if left := y.t.departures[r.id].leaveLTime; left == 0 || m.LTime <= left {
			continue
		}
		if excluded == nil {
			excluded = leftOrAlive(state, members)
		}
		if !excluded[m.Name] {
			y.t.setLeaveLTime(r, 0)
			r = y.t.edit(r)
			y.t.setStatus(r, eventbus.StatusFailed)
			y.t.emit(eventbus.MemberFailed, r, false)
		}
	}
}

func leftOrAlive(state *PushPull, members []swim.MemberState) map[string]bool {
	names := make(map[string]bool)
	for _, name := range state.LeftMembers {
		names[name] = true
	}
	for _, m := range members {
		if m.Status < swim.Dead {
			names[m.Info.Name] = true
		}
	}
	return names
}

// missedPrunes returns leave intents that repeat the prunes which a peer has missed. state is the
// Serf part of the peer's push/pull, and members is its member table. The Lamport times of the
// intents are later than those that the peer has.
//
// An operator prunes a crashed member while the peer is cut off. Without a repetition, that peer
// would list the member as failed until it is reaped, a day later by default.
func (y *Syncer) missedPrunes(now int64, state *PushPull, members []swim.MemberState) (missed []wire.LeaveIntent) {
	if len(y.t.prunes.done) == 0 {
		return nil
	}
	for i := range state.StatusLTimes {
		m := &state.StatusLTimes[i]
		p, pruned := y.t.prunes.done[m.Name]
		if !pruned || now < p.repeatAt {
			continue
		}
		latest := p.ltime
		if slices.Contains(state.LeftMembers, m.Name) {
			latest = Later(latest) // the peer may have inferred the time from a push/pull
		}
		alive := func(s swim.MemberState) bool { return s.Info.Name == m.Name && s.Status < swim.Dead }
		if m.LTime > latest || slices.ContainsFunc(members, alive) {
			// The member has joined again after the prune, and must stay.
			continue
		}
		p.repeatAt = now + pruneRepeatInterval
		y.t.prunes.done[m.Name] = p
		missed = append(missed, wire.LeaveIntent{LTime: Later(Later(p.ltime)), Node: m.Name, Prune: true})
		y.t.env.Stats.PrunesRepeated++
	}
	return missed
}
