package study

import (
	"serf/membership"
	"serf/sim"
)

// hardening is a rule that protects members against faults or attacks, and that could therefore
// delay the detection of crashes or the delivery of events. docs/internals/design.md and their own
// comments explain the rules.
type hardening struct {
	name      string // in names of figures, which must not change
	key, text string // of its figures and its table
	off       func(*sim.Options)
	// added marks a rule that is off in all other runs. For such a rule, the function off switches
	// it on.
	added bool
}

// hardenings lists the rules that can be switched off.
var hardenings = []hardening{
	{
		name: "whom nobody hears is probed first",
		key:  "stalest_first", text: "The member heard from least recently is probed first",
		off: func(o *sim.Options) { o.Cluster.Swim.ProbeStalest = false },
	},
	{
		name: "who was heard lately or not suspected is asked before it is believed dead",
		key:  "departure_check", text: "Departures reported by others are checked with a ping",
		off: func(o *sim.Options) { o.Cluster.Swim.VerifyDepartures = false },
	},
	{
		name: "no verdicts on what fell due while the process stood still",
		key:  "stall", text: "Probes and suspicions that expire during a process stall are inconclusive",
		off: func(o *sim.Options) { o.Cluster.Swim.Variant.TrustLate = true },
	},
	{
		name: "a crowd that never answered is passed over",
		key:  "unacked", text: "Members that have never acked are probed less often while they are the majority",
		off: func(o *sim.Options) { o.Cluster.Swim.Variant.StrangersEqual = true },
	},
	{
		name: "refutations are told twice as often",
		key:  "refutations", text: "A refutation is resent to a member that missed it",
		off: func(o *sim.Options) { o.Cluster.Swim.Variant.RefutationsEqual = true },
	},
	{
		name: "who may have missed news asks soon",
		key:  "early_push_pulls", text: "Digest mismatches and bursts of joins trigger early push/pulls",
		off: func(o *sim.Options) { o.Cluster.Swim.Variant.PushPullsOnTime = true },
	},
	{
		name: "events wait for their forerunners",
		key:  "reorder_buffer", text: "User events wait for missing earlier events",
		off: func(o *sim.Options) { o.Cluster.EventOrderWait = 0 },
	},
	{
		name: "events wait for the first push/pull",
		key:  "startup_buffer", text: "User events and queries wait for the first push/pull after startup",
		off: func(o *sim.Options) { o.Cluster.EventHold = 0 },
	},
	{
		name: "padding is refused, nonces are remembered",
		key:  "replay", text: "Replayed encrypted packets are dropped",
		added: true,
		off:   func(o *sim.Options) { o.Direct, o.ReplayWindow = false, replayWindow },
	},
}

// replayWindow is the number of packets that agents remember to detect replays.
const replayWindow = 96 << 10

// watched is a rule without a switch. The study counts how often it has an effect. If it never has
// one, a cluster without the rule would send exactly the same packets.
type watched struct {
	name      string // of its figure; must not change
	key, text string
	effects   func(*membership.Stats) uint64
}

var watchedRules = []watched{
	{
		"absurd accusations are not believed", "suspicions_rejected", "Implausible suspect and dead messages are rejected",
		func(s *membership.Stats) uint64 { return s.Swim.AccusationFar + s.Swim.AccusationName },
	},
	{
		"replies go to members only", "replies_rejected", "Replies are sent to members only",
		func(s *membership.Stats) uint64 {
			return s.Swim.RepliesReturned + s.Swim.ServedRefused + s.Swim.AckSource + s.Swim.NackSource + s.Queries.AckRefused + s.Queries.RelayRefused
		},
	},
	{
		"absurd Lamport times are not believed", "ltimes_rejected", "Implausible Lamport times are rejected",
		func(s *membership.Stats) uint64 {
			return s.LTimeRefused + s.Events.LTimeRefused + s.Queries.LTimeRefused
		},
	},
	{
		"names are taken by nobody else", "name_conflicts", "Members keep their names in a conflict",
		func(s *membership.Stats) uint64 { return s.Conflicts + s.Swim.AliveConflict },
	},
	{
		"tables and queues are bounded", "limits_reached", "Tables and queues are bounded",
		func(s *membership.Stats) uint64 {
			return s.Swim.AliveTableFull + s.MembersEvicted + s.MembersFull + s.IntentFull + s.HeldDropped + s.EventRefused + s.SendsDropped + s.QueuePruned +
				s.Events.MomentFull + s.Queries.MomentFull + s.Queued.Dropped + s.QueuedEvent.Dropped + s.QueuedQuery.Dropped
		},
	},
}
