package swim

import (
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"
)

// suspicions are the suspicions in progress.
type suspicions struct {
	byMember map[uint32]*suspicion
	checks   int // open suspectChecks
}

// suspicion is the time in which a suspect can refute. It starts long and gets shorter with each
// confirmation: a single member that suspects another may have a problem itself (Lifeguard §IV-B).
//
// Invariants: confirmed ≤ wanted unless wanted is 0; accusers contains the first accuser and one
// for each confirmation; timer is armed.
type suspicion struct {
	start     int64
	min, max  time.Duration
	wanted    int // number of confirmations that shorten it to min
	confirmed int
	accusers  []string
	timer     timerHandle
	limit     int64         // latest end because of a reported death; 0: none
	reported  bool          // the node relies on the checks of others, see awaitsRefutation
	reporter  string        // the member that has reported an early death, if any
	moved     bool          // another address has claimed the name since the suspect last answered
	check     *suspectCheck // nil if this node does not check the suspect
}

// failureReport is a suspect or dead message. Its bytes may be part of a packet.
type failureReport struct {
	incarnation uint32
	from        []byte
	local       bool       // observed by this node
	verified    bool       // the member was pinged, see departureCheck
	refused     bool       // the host of the member refused connections
	expired     *suspicion // the suspicion whose end is the reason, or nil
}

// incarnationJumpMax is how far the incarnation of a message may exceed the known one. A member
// raises its incarnation by one for each refutation or update, so real members stay far below.
const incarnationJumpMax = 1 << 20

// isIncarnationJump reports whether an incarnation is implausibly high. Any value below 2^31 is
// plausible, because forged messages may have raised the incarnation. Above that, only small steps
// are. A single message can therefore not raise a member to the largest incarnation, after which it
// could not refute or announce anything.
func isIncarnationJump(known, incarnation uint32) bool {
	return incarnation == math.MaxUint32 ||
		uint64(incarnation) > uint64(max(known, 1<<31))+incarnationJumpMax
}

func (n *Node) onSuspect(from netip.AddrPort, b []byte) error {
	m, err := DecodeSuspect(b)
	if err != nil {
		return n.malformed(err)
	}
	member, ok := n.names.findBytes(m.Node)
	if !ok {
		n.stats.SuspectUnknown++
		return nil
	}
	n.correct(from, member, m.Incarnation)
	n.suspect(member, failureReport{incarnation: m.Incarnation, from: m.From})
	return nil
}

// suspect applies a suspect message to a member.
func (n *Node) suspect(member uint32, a failureReport) {
	r := n.table.Get(member)
	switch {
	case !r.known():
		n.stats.SuspectUnknown++
	case a.incarnation < r.incarnation():
		n.stats.SuspectOldIncarnation++
	case !n.isPlausible(member, r, &a):
	case r.status() == Suspect:
		n.confirm(member, a)
		if s := n.suspicions.byMember[member]; a.local && s.check == nil {
			n.startSuspectCheck(member, s, 0)
		}
	case r.status() != Alive:
		n.stats.SuspectNotAlive++
	case member == n.self:
		n.refute(a.incarnation, TypeSuspect, string(a.from))
	default:
		n.set(member, r.with(Suspect, a.incarnation))
		n.stats.SuspectApplied++
		n.broadcastSuspect(member, a)
		n.startSuspicion(member, a)
	}
}

// isPlausible reports whether a working member can have sent the message. It rejects and counts
// messages from a sender whose name is too long, and those with the largest incarnation, which
// cannot be refuted. It also rejects incarnations far above the known one, unless the message is
// about the local member, which can refute it.
func (n *Node) isPlausible(member uint32, r record, a *failureReport) bool {
	switch {
	case a.local:
		return true
	case len(a.from) > n.cfg.NameBytesMax:
		n.stats.AccusationName++
	case isIncarnationJump(r.incarnation(), a.incarnation),
		member != n.self && a.incarnation-r.incarnation() > incarnationJumpMax:
		n.stats.AccusationFar++
		n.reportRejected(ErrIncarnationJump, "accusation", n.names.info(r.info()).Name)
	default:
		return true
	}
	return false
}

// confirm counts another member that suspects the same member.
func (n *Node) confirm(member uint32, a failureReport) {
	s := n.suspicions.byMember[member]
	if !s.confirm(a.from) {
		n.stats.SuspectRepeated++
		return
	}
	n.stats.SuspectConfirmed++
	n.timers.move(s.timer, max(n.now, s.end()))
	n.broadcastSuspect(member, a)
}

// broadcastSuspect forwards a suspect message with its original sender.
func (n *Node) broadcastSuspect(member uint32, a failureReport) {
	name := n.names.name(member)
	m := SuspectMessage{Incarnation: a.incarnation, Node: []byte(name), From: a.from}
	n.scratch.message = AppendSuspect(n.scratch.message[:0], &m)
	n.push(name, n.scratch.message, false)
}

// startSuspicion starts the suspicion of a member that has just become suspect.
func (n *Node) startSuspicion(member uint32, a failureReport) {
	s := newSuspicion(&n.cfg, n.sizeWithoutLeft(), n.now, string(a.from))
	n.limitConfirmations(s)
	s.timer = n.timers.start(TimerSuspicion, member, s.end())
	put(&n.suspicions.byMember, member, s)
	if a.local || n.checksSuspects() && n.isWitnessOf(member) {
		n.startSuspectCheck(member, s, 0)
	}
}

// sizeWithoutLeft returns the cluster size for suspicion timeouts. Members that left receive no
// gossip and so do not delay a refutation.
func (n *Node) sizeWithoutLeft() int { return n.table.Len() - n.table.count[Left] }

// limitConfirmations makes s expect no confirmations if there are too few other members to send
// them.
func (n *Node) limitConfirmations(s *suspicion) {
	if n.others()-1 < s.wanted {
		s.wanted = 0
	}
}

// shortenSuspicions ends the wait for confirmations if a departure leaves too few members to send
// them.
func (n *Node) shortenSuspicions() {
	if len(n.suspicions.byMember) == 0 || n.others()-1 >= n.cfg.SuspicionMult-2 {
		return
	}
	for _, member := range slices.Sorted(maps.Keys(n.suspicions.byMember)) {
		s := n.suspicions.byMember[member]
		if n.limitConfirmations(s); s.wanted == 0 {
			n.timers.move(s.timer, max(n.now, s.end()))
		}
	}
}

func newSuspicion(cfg *Config, members int, now int64, accuser string) *suspicion {
	s := &suspicion{start: now, accusers: []string{accuser}}
	s.min = cfg.suspicionMin(members)
	s.max = time.Duration(cfg.SuspicionMaxTimeoutMult) * s.min
	// A small cluster cannot provide the confirmations.
	if s.wanted = cfg.SuspicionMult - 2; members-2 < s.wanted || cfg.Variant.NoConfirmations {
		s.wanted = 0
	}
	s.wanted = max(s.wanted, 0)
	return s
}

// end returns the deadline of the suspicion.
func (s *suspicion) end() int64 {
	end := s.start + int64(s.min)
	if s.wanted > 0 {
		end = s.start + int64(suspicionTotal(s.confirmed, s.wanted, s.min, s.max))
	}
	if s.limit != 0 {
		return min(end, s.limit)
	}
	return end
}

// confirm adds an accuser and reports whether it is new and shortens the suspicion.
func (s *suspicion) confirm(from []byte) bool {
	if s.confirmed >= s.wanted {
		return false
	}
	if slices.Contains(s.accusers, string(from)) {
		return false
	}
	s.accusers = append(s.accusers, string(from))
	s.confirmed++
	return true
}

// cancelSuspicion stops the suspicion of a member.
func (n *Node) cancelSuspicion(member uint32) {
	n.timers.stop(n.suspicions.byMember[member].timer)
	delete(n.suspicions.byMember, member)
}

// fireSuspicion declares a member dead that did not refute or answer in time. Its timer is already
// stopped.
func (n *Node) fireSuspicion(member uint32) {
	s := n.suspicions.byMember[member]
	if end := max(n.verdictAt(member, s), n.pauseEnd(s)); end > n.now {
		n.stats.SuspicionsPutOff++
		s.timer = n.timers.start(TimerSuspicion, member, end)
		return
	}
	delete(n.suspicions.byMember, member)
	r := n.table.Get(member)
	n.stats.SuspicionsExpired++
	if s.confirmed < s.wanted {
		n.stats.SuspicionsDegraded++
	}
	n.out.event(Event{
		Kind: EventSuspicionExpired, Info: n.names.info(r.info()), Confirmations: s.confirmed,
	})
	n.dead(member, failureReport{incarnation: r.incarnation(), from: n.local.name, local: true, expired: s})
}

// suspicionTimeout returns the minimum duration of a suspicion:
//
//	mult · max(1, log10 members) · interval
//
// The logarithm is truncated to three decimals, so that all implementations agree.
func suspicionTimeout(mult, members int, interval time.Duration) time.Duration {
	scale := max(1, math.Log10(max(1, float64(members))))
	return time.Duration(mult) * time.Duration(scale*1000) * interval / 1000
}

// suspicionTotal returns the duration of a suspicion with n of k confirmations. It decreases on a
// logarithmic scale from most, without confirmations, to least, with all of them, in whole
// milliseconds.
func suspicionTotal(n, k int, least, most time.Duration) time.Duration {
	share := math.Log(float64(n)+1) / math.Log(float64(k)+1)
	seconds := most.Seconds() - share*(most.Seconds()-least.Seconds())
	return max(least, time.Duration(math.Floor(1000*seconds))*time.Millisecond)
}
