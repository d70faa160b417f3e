package swim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"serf/broadcast"
)

// Errors that inputs and commands return. Compare them with errors.Is.
var (
	// ErrUnknownType means that a message has an unknown type, or one that is not allowed here.
	ErrUnknownType = errors.New("unknown message type")
	// ErrEmpty means that a packet or stream contains no message.
	ErrEmpty = errors.New("missing message type byte")
	// ErrWrongNode means that a ping names another member.
	ErrWrongNode = errors.New("ping for another node")
	// ErrNotAllowed means that an address is outside Config.CIDRsAllowed.
	ErrNotAllowed = errors.New("address not allowed")
	// ErrLeaving means that the local member has left. It cannot return.
	ErrLeaving = errors.New("node is leaving")
	// ErrNameRequired means that Config.RequireNodeNames is set and the target has no name.
	ErrNameRequired = errors.New("node name required")
	// ErrBusy means that too many operations are in progress.
	ErrBusy = errors.New("too many operations in progress")
	// ErrTooLarge is the error of package broadcast.
	ErrTooLarge = broadcast.ErrTooLarge
)

// Node is the state machine of one member. Drivers call its methods with the current time, then
// apply the effects and re-arm their timer; see the package documentation.
//
// Invariants, verified by checkInvariants: the local member is in the table; departed holds exactly
// the dead and left members; suspicions holds exactly the suspects, each with a running timer; an
// open probe, ping or exchange always has a timer or input that ends it.
//
// A Node is not safe for concurrent use. The values returned by View are.
type Node struct {
	// Fields that every input uses come first, then those for acks, then those for probes. A
	// simulation cycles through thousands of nodes, and each of them has left the processor's
	// cache before its next input.
	timers            timers
	now               int64 // time of the last input, in nanoseconds of clock
	clock             ClockBase
	names             *Interner
	pendingBroadcasts int // in the local queue and all attached ones
	out               outbox
	table             table
	self              uint32 // member index of the local member
	local             localMember
	stats             Stats

	acks     ackHistory
	blocked  blockedSends
	rng      *rand.Rand
	cfg      Config
	pings    pings
	probes   prober
	contacts contacts
	absence  absence
	streams  streamHistory
	digester Digester // nil: no digests

	checks        checks
	suspicions    suspicions
	departed      departed
	gossip        gossip
	pushPulls     pushPullSchedule
	exchanges     exchanges
	otherVersions int // members whose protocol versions differ from the local ones
	views         views
	scratch       scratch
}

// scratch holds memory that is reused by each input.
type scratch struct {
	message []byte   // being encoded
	members []uint32 // chosen at random
}

// New returns a node whose table contains only the local member. The first effect is the EventJoin
// of that member. New copies cfg, and the node owns rng from now on. It returns the error of
// Config.Validate.
func New(cfg Config, now time.Time, rng *rand.Rand) (*Node, error) {
	n := new(Node)
	if err := n.Init(cfg, now, rng); err != nil {
		return nil, err
	}
	return n, nil
}

// Init initializes a zero Node as New does. It is for nodes that are part of a larger struct. The
// node must not be copied afterwards.
func (n *Node) Init(cfg Config, now time.Time, rng *rand.Rand) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	cfg.CIDRsAllowed = append([]netip.Prefix(nil), cfg.CIDRsAllowed...)
	if cfg.PortDefault == 0 {
		cfg.PortDefault = cfg.Advertise.Port()
	}
	if cfg.Directory == nil {
		cfg.Directory = newInterner()
	}
	*n = Node{
		cfg: cfg, clock: NewClockBase(now), rng: rng, names: cfg.Directory,
		timers: newTimers(),
		local:  localMember{addr: cfg.Advertise, versions: cfg.Identity().Versions},
		probes: prober{health: awareness{max: cfg.AwarenessMaxMultiplier}},
		gossip: gossip{lastAt: -int64(cfg.GossipInterval), limit: forwardLimit{spacedUntil: beginningOfTime}},
	}
	n.gossip.queue = broadcast.New(broadcast.Config{
		RetransmitMult:  cfg.RetransmitMult,
		MessageBytesMax: cfg.PacketBytesMax - compoundOverhead - partOverhead,
		LenMax:          cfg.BroadcastsMax,
	})
	n.local.name, n.local.ackPayload = append(n.local.nameBuf[:0], cfg.Name...), n.local.ackBuf[:0]
	n.gossip.queue.SumInto(&n.pendingBroadcasts)
	if n.names.lists.enabled {
		n.out.pool = &n.names.effects
	}
	n.out.begin()
	n.addLocal(cfg.Meta)
	if cfg.Population != nil {
		n.addPopulation(cfg.Population)
		n.endInput()
	}
	return nil
}

// beginInput starts an input. It invalidates the bytes of earlier effects and advances the time,
// which never runs backwards.
func (n *Node) beginInput(now time.Time) int64 {
	n.out.begin()
	t := max(n.now, n.clock.Since(now))
	n.now = t
	n.detectAbsence(now, t)
	return t
}

// endInput ends an input. It reports finished broadcasts and arms the timers that are needed.
func (n *Node) endInput() {
	n.notifyBroadcasts()
	n.armProbe()
	n.armGossip()
	n.armPushPull()
	n.armReap()
	if len(n.table.retired) > retiredMax {
		n.View()
	}
	if invariants {
		n.checkInvariants()
	}
}

// HandlePacket handles one message of a packet, starting with its type byte. It does not keep b. An
// error says why the message was rejected; then only a counter has changed.
func (n *Node) HandlePacket(now time.Time, from netip.AddrPort, b []byte) error {
	n.beginInput(now)
	n.noteTraffic()
	err := n.onPacket(from, b)
	n.endInput()
	return err
}

func (n *Node) onPacket(from netip.AddrPort, b []byte) error {
	if len(b) == 0 {
		n.stats.Malformed++
		return fmt.Errorf("swim: packet: %w", ErrEmpty)
	}
	switch MessageType(b[0]) {
	case TypePing:
		return n.onPing(from, b)
	case TypeIndirectPing:
		return n.onIndirectPing(from, b)
	case TypeAck:
		return n.onAck(from, b)
	case TypeNack:
		return n.onNack(from, b)
	case TypeAlive:
		return n.onAlive(from, b)
	case TypeSuspect:
		return n.onSuspect(from, b)
	case TypeDead:
		return n.onDead(from, b)
	case TypeUser:
		n.onUser(from, b[1:])
		return nil
	}
	n.stats.UnknownType++
	return fmt.Errorf("swim: packet: %w (%d)", ErrUnknownType, b[0])
}

// malformed counts a message that could not be decoded.
func (n *Node) malformed(err error) error {
	n.stats.Malformed++
	return err
}

// onUser delivers a user message to the application.
func (n *Node) onUser(from netip.AddrPort, payload []byte) *Event {
	n.stats.UserReceived++
	e := n.out.payload(EventUser, payload)
	e.From = from
	return e
}

// HandleDeadline fires all timers that are due. Calls without a due timer have no effect.
func (n *Node) HandleDeadline(now time.Time) {
	t := n.beginInput(now)
	for n.timers.due() <= t {
		_, kind, h := n.timers.next()
		n.fire(kind, h)
	}
	n.endInput()
}

// fire stops a timer and runs its action.
func (n *Node) fire(kind Timer, h timerHandle) {
	var key uint32
	if h != 0 {
		key = n.timers.keyed[h].key
		n.timers.stop(h)
	} else {
		n.timers.disarm(kind)
	}
	switch kind {
	case TimerProbe:
		n.fireProbe()
	case TimerProbeLate:
		n.fireProbeLate()
	case TimerProbeEnd:
		n.fireProbeEnd()
	case TimerGossip:
		n.fireGossip()
	case TimerPushPull:
		n.firePushPull()
	case TimerReap:
		n.reap()
	case TimerProxied:
		n.fireProxied(key)
	case TimerPing:
		n.firePing(key)
	case TimerSuspicion:
		n.fireSuspicion(key)
	}
	n.noteBlocked(kind)
}

// NextEffect returns the next effect, or nil if there is none. Call it until it returns nil after
// every input. The effect is valid until the next input.
func (n *Node) NextEffect() *Effect { return n.out.next() }

// ReleaseEffects allows other nodes with the same Interner to reuse the memory of the effects. The
// effects are invalid afterwards.
func (n *Node) ReleaseEffects() { n.out.release() }

// NextDeadline returns when HandleDeadline must be called next, and the timer that is due first. It
// returns the zero time if no timer is armed.
func (n *Node) NextDeadline() (at time.Time, why Timer) {
	t, why, _ := n.timers.next()
	if t == never {
		return time.Time{}, TimerNone
	}
	return n.timeAt(t), why
}

// NextDeadlineOffset returns the next deadline as the time since New, or math.MaxInt64 if no timer
// is armed. It is faster than NextDeadline.
func (n *Node) NextDeadlineOffset() time.Duration { return time.Duration(n.timers.due()) }

// Health returns the local health score. 0 is healthy.
func (n *Node) Health() int { return n.probes.health.score }

// put stores v under k. Maps of a node are allocated with their first entry: most of them stay
// empty, and a lookup in a nil map needs no memory access.
func put[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil {
		*m = make(map[K]V)
	}
	(*m)[k] = v
}
