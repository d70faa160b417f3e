package swim

// Stats contains counters since the start of the node and its current state. Each message that was
// rejected or had no effect is counted in exactly one field, which shows the reason.
type Stats struct {
	// These change all the time and share a cache line.
	PingsAnswered uint64 // pings of other members that were acked
	Probes        uint64 // probes started
	ProbeAcks     uint64 // probes acked directly within the probe timeout

	// Other probes.
	ProbesDegraded    uint64 // probes with a window extended by the local health score
	ProbesUnsent      uint64 // probes whose ping could not be sent
	ProbeLateAcks     uint64 // probes acked later, directly or through a helper
	ProbeStreamAcks   uint64 // probes acked over a stream only
	ProbeFailures     uint64 // probes without an ack
	ProbesPassedOver  uint64 // unacked members skipped because most members have never acked
	ProbesVoid        uint64 // probes without a result because of a process stall
	ProbesMoved       uint64 // probes without a result because the member was removed or moved
	ProbeNacks        uint64 // nacks from helpers
	ProbeStreams      uint64 // pings over a stream
	ProbeStreamErrors uint64 // pings over a stream that failed

	// Ignored acks and nacks.
	StaleAck   uint64 // no open ping has this sequence number
	StaleNack  uint64 // the probe is not open
	AckSource  uint64 // from a host that was not pinged
	NackSource uint64 // from a host that was not asked

	// Pings of other members, and Ping commands.
	PingsOtherNode  uint64 // for another member name
	RepliesReturned uint64 // replies sent to the source of the packet, not to the address in it
	Served          uint64 // proxied pings
	ServedAcks      uint64 // proxied pings that were acked
	ServedNacks     uint64 // proxied pings answered with a nack
	ServedRefused   uint64 // proxied pings rejected: unknown target
	ServedFull      uint64 // proxied pings rejected: Config.ServedMax
	PingsRefused    uint64 // Ping commands rejected: too many

	// Alive messages, and alive members in push/pulls.
	AliveApplied        uint64
	AliveOldIncarnation uint64 // stale or duplicate
	AliveSelfSame       uint64 // about the local member, up to date
	AliveSelfLeft       uint64 // about the local member after it left
	AliveVersions       uint64 // invalid protocol versions
	AliveName           uint64 // name empty or too long
	AliveMeta           uint64 // metadata too long
	AliveAddress        uint64 // address missing or not allowed
	AliveRefused        uint64 // rejected by Config.Admit
	AliveConflict       uint64 // name conflict
	AliveTableFull      uint64
	AliveHeld           uint64 // applied without a broadcast during initial sync

	// Suspect and dead messages.
	SuspectApplied        uint64
	SuspectConfirmed      uint64
	SuspectRepeated       uint64 // same sender, or no more confirmations needed
	SuspectUnknown        uint64 // unknown member
	SuspectOldIncarnation uint64
	SuspectNotAlive       uint64 // member already dead or left
	DeadApplied           uint64
	DeadUnknown           uint64 // unknown member
	DeadOldIncarnation    uint64
	DeadRepeated          uint64 // member already dead or left
	DeparturesDoubted     uint64 // departure checks
	DeparturesUnverified  uint64 // departures applied without a check: too many checks
	DeparturesRepeated    uint64 // departures reported again during a check
	DeparturesDenied      uint64 // departures that were refuted
	SuspectsAsked         uint64 // pings sent to check suspects
	SuspectsUnasked       uint64 // suspects not checked: too many
	SuspectsRefused       uint64 // suspects that are dead because they refused connections
	ClaimsVerified        uint64 // claim checks
	ClaimsConfirmed       uint64 // claims whose member responded
	ClaimsRepeated        uint64 // claims repeated during a check
	ClaimsUnverified      uint64 // claims applied without a check: too many checks
	AccusationFar         uint64 // incarnation implausibly high
	AccusationName        uint64 // name of the sender too long
	Refutations           uint64 // of the local member
	SuspicionsPutOff      uint64 // suspicions extended because this node lacked evidence
	SuspicionsExpired     uint64
	SuspicionsDegraded    uint64 // suspicions that expired without all confirmations
	Reaped                uint64 // departed members removed

	// Gossip.
	GossipRounds     uint64
	GossipPackets    uint64
	BroadcastRefused uint64 // broadcasts that do not fit into a packet
	UserReceived     uint64
	UserSent         uint64

	// Exchanges.
	PushPulls          uint64 // started, including joins
	PushPullsServed    uint64 // accepted
	PushPullsSkipped   uint64 // because the digests were equal
	OtherClusters      uint64 // peers of another cluster at the address of a former member
	StreamTests        uint64 // tests whether a member accepts streams
	PushPullFailures   uint64
	MergeSkipped       uint64 // members skipped: incompatible versions or unknown state
	MergeIncompatible  uint64 // push/pulls rejected: the peer is incompatible
	MergeRefused       uint64 // push/pulls rejected by Config.AdmitMerge
	StreamsServed      uint64 // pings and user messages over accepted streams
	StreamFailures     uint64
	UnexpectedExchange uint64 // input for an exchange that is not open

	Stalls   uint64 // process stalls
	Absences uint64 // long times without contact, after which the table was confirmed

	// Invalid input.
	Malformed   uint64
	UnknownType uint64

	// Current state.
	Alive, Suspect, Dead, Left int // members by status
	Health                     int // local health score; 0 is healthy
	Queued                     int // broadcasts about members
	Strangers                  int // alive or suspect members that have never acked
	Suspicions, Serving, Open  int // suspicions, proxied pings and exchanges in progress
}

// Stats returns the counters and the current state.
func (n *Node) Stats() Stats {
	s := Stats(n.env.Stats)
	count := n.table.Count
	s.Alive, s.Suspect, s.Dead, s.Left = count(Alive), count(Suspect), count(Dead), count(Left)
	s.Health, s.Strangers = n.health.Score(), n.peers.Selector.Unacked()
	s.Queued = n.queue.Len()
	s.Suspicions = n.judge.Load().Suspicions
	_, s.Serving = n.pings.Len()
	s.Open = n.streams.Len()
	return s
}
