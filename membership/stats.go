package membership

import (
	"maps"
	"strconv"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership/coordinate"
	"serf/membership/internal/spread"
	"serf/swim"
)

// Stats contains the current state of a Cluster in numbers, and its counters.
type Stats struct {
	// Members is the number of members in all statuses. Failed and Left are included in it.
	Members, Failed, Left int
	// Intents is the number of stored intents about unknown members.
	Intents int
	// Health is the awareness score of the failure detector. 0 is healthy.
	Health int
	// MemberTime, EventTime and QueryTime are the Lamport clocks.
	MemberTime, EventTime, QueryTime uint64
	// IntentQueue, EventQueue and QueryQueue are the numbers of queued broadcasts. EventQueue
	// includes EventsWaiting.
	IntentQueue, EventQueue, QueryQueue int
	// EventsWaiting is the number of local user events that were accepted and not sent yet.
	EventsWaiting int
	Encrypted     bool

	Counters
	Swim    swim.Stats
	Events  eventbus.UserStats
	Queries eventbus.QueryStats
	// Queued, QueuedQuery and QueuedEvent are those of the queues of intents, queries and user
	// events.
	Queued, QueuedQuery, QueuedEvent broadcast.Stats
	// Coordinates reports whether network coordinates are enabled.
	Coordinates bool
	Coordinate  coordinate.Stats
	// Lost is the number of members that only the snapshot knows, and that are still contacted.
	Lost int
}

// Counters counts events, and everything that was ignored, rejected or dropped.
type Counters struct {
	Joins    uint64 // member-join events
	Leaves   uint64 // member-leave events, except those in Forced
	Failures uint64 // member-failed events
	Updates  uint64 // member-update events
	Reaps    uint64 // member-reap events
	Forced   uint64 // members whose status a force-leave changed from failed to left
	Flaps    uint64 // members that returned within FlapTimeout after they failed

	MessageEmpty     uint64 // user messages without a type byte
	MessageUnknown   uint64 // user messages with an unknown or unexpected type
	MessageMalformed uint64 // user messages that could not be decoded
	StateEmpty       uint64 // push/pulls without user state
	StateMalformed   uint64 // push/pulls whose user state could not be decoded
	StateEventNews   uint64 // new user events in push/pulls
	StateEventFailed uint64 // invalid user events in push/pulls
	Held             uint64 // user events in the startup buffer
	HeldDropped      uint64 // user events dropped because the startup buffer was full
	HeldExpired      uint64 // always 0: queries are not held
	EventUnheard     uint64 // local user events that were sent while the member was alone
	EventUnordered   uint64 // user events delivered early because the reorder buffer was full
	EventRefused     uint64 // local user events rejected because too many were waiting
	EventLost        uint64 // accepted local user events that may have reached no other member
	EventsReplaced   uint64 // user events dropped because a later one with their name was delivered
	EventsFetched    uint64 // new user events in replies to fetches
	Fetches          uint64 // requests for missed user events
	FetchFailures    uint64 // fetches without a reply
	Repairs          uint64 // comparisons and push/pulls started because digests differed
	SendsDropped     uint64 // unicasts dropped because too many were waiting
	SendsFailed      uint64 // unicasts that were too large, had no free stream, or whose stream failed
	QueryUnknown     uint64 // internal queries with an unknown name

	LTimeRefused      uint64 // Lamport times rejected because they were too far ahead
	ClocksMoved       uint64 // Lamport clocks that were far from the cluster's and set to it
	LeaveStale        uint64 // leave intents that were not newer than the last intent
	JoinStale         uint64 // join intents that were not newer than the last intent
	JoinHeld          uint64 // new join intents not gossiped further during the initial sync
	LeftRepeated      uint64 // left members in push/pulls whose Lamport time was not newer
	Refutes           uint64 // refuted leave intents about the local member
	Reasserts         uint64 // newer intents about the local member in push/pulls
	IntentStored      uint64 // intents about unknown members
	IntentStale       uint64 // intents about unknown members, not newer than the stored one
	IntentFull        uint64 // intents about unknown members dropped because too many were stored
	IntentUsed        uint64 // stored intents applied when their member joined
	IntentExpired     uint64 // stored intents whose member did not join in time
	MessageTooLarge   uint64 // messages not gossiped because they exceed a packet
	LeaveUnknown      uint64 // departures of unknown members
	LeaveNotAlive     uint64 // departures of members that had already departed
	UpdateUnknown     uint64 // updates of unknown members
	TagsMalformed     uint64 // tags that could not be decoded
	PruneDeferred     uint64 // prunes that were due before a leaving member had departed
	PruneCancelled    uint64 // prunes cancelled because the member was alive
	PrunesRepeated    uint64 // prunes gossiped again because a peer still had the member
	MembersEvicted    uint64 // members removed early because the table was full
	MembersFull       uint64 // members not added because the table was full
	Conflicts         uint64 // claims of a member's name by another address
	ConflictVotes     uint64 // votes on the local name
	ConflictsLost     uint64 // votes on the local name that were lost
	Reconnects        uint64 // attempts to contact a departed member or a seed
	ReconnectsSkipped uint64 // reconnect rounds that were left to other members
	Rejoins           uint64 // attempts of this member to find others while it was alone
	LostForgotten     uint64 // always 0: removed members are not kept
	QueueWarnings     uint64 // warnings about long queues
	QueuePruned       uint64 // broadcasts dropped because of MinQueueDepth

	OffersDropped uint64 // offers of missing large events: too many, or their peer has failed
}

// Stats returns the current statistics.
func (c *Cluster) Stats() (s Stats) {
	c.ReadStats(&s)
	return s
}

// ReadStats updates s, which is zero or from an earlier call for c. An agent calls it for each
// input, so it avoids copies of the whole struct.
func (c *Cluster) ReadStats(s *Stats) {
	t, g := &c.table, &c.gossip
	s.Members, s.Failed, s.Left = t.Len(), t.Failed(), t.Len()-t.Present()-t.Failed()
	s.Intents, s.Lost, s.Health = t.Intents(), c.reconnect.Lost(), c.node.Health()
	s.IntentQueue, s.QueryQueue = g.Len(spread.Intents), g.Len(spread.Queries)
	s.EventQueue, s.EventsWaiting = g.Len(spread.Events)+c.events.Pending(), c.events.Pending()
	s.Queued = g.Stats(spread.Intents)
	s.QueuedQuery = g.Stats(spread.Queries)
	s.QueuedEvent = g.Stats(spread.Events)
	s.Swim = c.node.Stats()
	s.Queries = c.queries.Stats()
	s.Counters = Counters(c.env.Stats)
	s.Encrypted = c.cfg.Encrypted || c.cfg.Keys != nil
	s.Events, s.EventUnordered = c.events.Stats()
	s.MemberTime, s.EventTime, s.QueryTime = c.LamportTimes()
	if c.coordinates != nil {
		s.Coordinates, s.Coordinate = true, c.coordinates.Stats()
	}
}

// zeroMap is the result of Map for a member whose numbers are all zero. Most of them stay zero, and
// copying an entry is faster than adding one.
var zeroMap = map[string]string{
	"members": "0", "failed": "0", "left": "0", "health_score": "0",
	"member_time": "0", "event_time": "0", "query_time": "0",
	"intent_queue": "0", "event_queue": "0", "query_queue": "0",
	"encrypted": "false", "coordinate_resets": "0",
}

// Map returns the "serf" group of the statistics that `serf info` shows.
func (s *Stats) Map() map[string]string {
	m := maps.Clone(zeroMap)
	set := func(name string, n uint64) {
		if n > 0 {
			m[name] = strconv.FormatUint(n, 10)
		}
	}
	set("members", uint64(s.Members))
	set("failed", uint64(s.Failed))
	set("left", uint64(s.Left))
	set("health_score", uint64(s.Health))
	set("member_time", s.MemberTime)
	set("event_time", s.EventTime)
	set("query_time", s.QueryTime)
	set("intent_queue", uint64(s.IntentQueue))
	set("event_queue", uint64(s.EventQueue))
	set("query_queue", uint64(s.QueryQueue))
	set("coordinate_resets", s.Coordinate.Resets)
	if s.Encrypted {
		m["encrypted"] = "true"
	}
	if !s.Coordinates {
		delete(m, "coordinate_resets")
	}
	return m
}
