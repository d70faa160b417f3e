package updates

import (
	"cmp"
	"slices"
	"time"

	"serf/eventbus"
)

const (
	// Interval is the time for which updates are collected to share packets. An update that follows
	// a longer pause is sent immediately.
	Interval = 100 * time.Millisecond
	// QueueMax is the maximum number of updates that a Sender keeps.
	QueueMax = 8192
	// StallTimeout is how long a member may make no progress, or lag behind another one, and still
	// keep updates in a full queue. Members that are all slow thus slow the sender down and lose
	// nothing, but a single one cannot set the rate for the others.
	StallTimeout = 5 * time.Second
	// Linger is how long a delivered update is kept for members that join. The state that they get
	// in the join may be older than the time at which the Sender learns of them.
	Linger = 5 * time.Second
	// retention is how long an update is kept for a member beyond StallTimeout.
	retention = 30 * time.Second
	// inFlightMax is the number of packets without an ack at which further flights wait. It limits
	// the delay for probes and gossip, which use the same socket and link.
	inFlightMax = 128
	// greetingsMax is the maximum number of greetings in an Interval.
	greetingsMax = 256
)

// Sender sends the updates of the local member. Call Flush after other methods and at NextDeadline.
//
// Updates are numbered from 0. Each member has a cursor, peer.next, and gets the updates from there
// on in flights of several packets, one flight at a time. Suppose that updates 0 to 9 were added
// before the last tick, and 10 since then. A fast member has acked up to 9, a slow one up to 6, and
// a stalled one up to 2. Then owed is 3, needed is 7, released is 10, and queue.next is 11.
type Sender struct {
	session     uint64
	packetBytes int
	queue       queue

	// peers has the members that have not failed, and byName has the same ones.
	peers  []*peer
	byName map[string]*peer
	// failed members get nothing, and learn what they have missed when they return.
	failed map[string]*peer
	// unknown is the number of peers with roleUnknown.
	unknown int
	// ready has exactly the peers with peer.queued. They wait for their next flight, in this order.
	ready []*peer
	// flying has exactly the peers whose flight waits for an ack.
	flying []*peer

	// released is the first update that is not due yet. Only a tick advances it, to queue.next, so
	// that the updates of an Interval share packets. It never exceeds queue.next.
	released uint64
	// needed is the first update that must stay in the queue, because a member that is not late
	// lacks it. Each tick computes it. Until the next tick it only falls, when a member joins or
	// restarts. It never exceeds released.
	needed uint64
	// owed is the first update that a late receiver lacks, or else released. Such an update may be
	// removed, but then counts as dropped. Only a tick changes it. It never exceeds released.
	owed uint64

	// tickAt is the time of the next tick. It is never only if the queue is empty.
	tickAt time.Duration
	// releasedAt is the time of the last tick that has released updates or greeted all members. wake
	// keeps the next tick an Interval away from it.
	releasedAt time.Duration
	addedAt    time.Duration // of the latest update

	slowest string   // the member that has set needed at the last tick, or ""
	late    []string // the receivers that were beyond StallTimeout at the last tick
	dropped int      // updates from owed on that were removed since TakeDropped
	greet   bool     // the next tick greets members even if they lack nothing
	// greeted is the position in peers at which the last tick has stopped greeting. The next tick
	// continues there, so that all get a turn if more than greetingsMax are due.
	greeted int

	packet, body []byte // buffers
}

// NewSender returns a Sender for packets of up to packetBytes. session must be random.
func NewSender(session uint64, packetBytes int) *Sender {
	return &Sender{session: session, packetBytes: packetBytes, tickAt: never, releasedAt: -Interval}
}

// PayloadBytesMax returns the length of the longest update that fits into a packet.
func (s *Sender) PayloadBytesMax() int {
	return s.packetBytes - batchHeaderBytesMax - entryHeaderBytesMax
}

// SetMembers sets the members that get updates, and those that have failed.
func (s *Sender) SetMembers(now time.Duration, members []*eventbus.Member) {
	former := s.byName
	formerFailed := s.failed
	s.peers = make([]*peer, 0, len(members))
	s.byName = make(map[string]*peer, len(members))
	s.failed = make(map[string]*peer)
	s.unknown = 0
	for _, m := range members {
		p := cmp.Or(former[m.Name], formerFailed[m.Name])
		if p == nil {
			p = s.newPeer(now)
		}
		if m.Status == eventbus.StatusFailed {
			s.failed[m.Name] = p
			continue
		}
		isAdded := former[m.Name] == nil
		hasReturned := formerFailed[m.Name] != nil
		if hasReturned || (isAdded && p.unaware) {
			// It may have missed updates that are gone, and only a greeting can tell it so.
			p.startOver(now)
			s.wake(now)
		}
		if isAdded {
			// The last tick did not know of this member, and may have given up updates that it lacks.
			s.needed = min(s.needed, p.next)
		}
		if p.member != m {
			// The member may have restarted with a program that acks.
			p.member = m
			p.endBackoff()
		}
		if p.role == roleUnknown {
			s.unknown++
		}
		s.peers = append(s.peers, p)
		s.byName[m.Name] = p
	}
	isGone := func(p *peer) bool { return s.byName[p.member.Name] != p }
	s.ready = slices.DeleteFunc(s.ready, isGone)
	s.flying = slices.DeleteFunc(s.flying, isGone)
}

// newPeer returns the state of a new member, which gets the updates of the last Linger.
func (s *Sender) newPeer(now time.Duration) *peer {
	next := s.queue.firstSince(now - Linger)
	skippedAt := s.queue.latestBefore(next)
	return &peer{
		next:         next,
		skippedAt:    skippedAt,
		unaware:      skippedAt != never,
		waitingSince: never,
		window:       windowStart,
	}
}

// ReachesAll reports whether all members are known to support updates. If not, it asks the others.
func (s *Sender) ReachesAll(now time.Duration) bool {
	if s.unknown > 0 {
		s.greet = true
		s.wake(now)
	}
	return s.unknown == 0
}

// HasRoom reports whether Add accepts an update with a new key.
func (s *Sender) HasRoom() bool {
	return s.queue.len < QueueMax || s.queue.entries[0].number < s.needed
}

// Add queues an update of up to PayloadBytesMax, and keeps payload. Unless key is empty, it
// replaces the queued update with the same key. It returns false if there is no room.
func (s *Sender) Add(now time.Duration, key string, payload []byte) bool {
	if s.queue.len >= QueueMax && !s.queue.has(key) {
		if !s.HasRoom() {
			return false
		}
		s.removeFirst()
	}
	s.queue.add(now, key, payload)
	s.addedAt = now
	s.wake(now)
	return true
}

// wake moves the next tick to the earliest time that Interval allows.
func (s *Sender) wake(now time.Duration) { s.tickAt = min(s.tickAt, max(now, s.releasedAt+Interval)) }

func (s *Sender) removeFirst() {
	if s.queue.entries[0].number >= s.owed {
		s.dropped++
	}
	s.queue.removeFirst()
}

// TakeDropped returns the number of updates that were removed since the last call although
// receivers lacked them, and the names of these.
func (s *Sender) TakeDropped() (n int, members []string) {
	n = s.dropped
	s.dropped = 0
	return n, s.late
}

// Slowest returns the name of the member for which a full queue waits, or "" if it is not known.
func (s *Sender) Slowest() string { return s.slowest }

// IsDelivering reports whether a member that is not stalled lacks a queued update.
func (s *Sender) IsDelivering(now time.Duration) bool {
	return s.queue.len > 0 && slices.ContainsFunc(s.peers, func(p *peer) bool {
		return p.role != roleAbsent && p.next < s.queue.next && !p.isStalled(now)
	})
}

// Undelivered returns the number of queued updates that a receiver lacks, or a member that may
// still turn out to be one, and the names of these members.
func (s *Sender) Undelivered(now time.Duration) (n int, members []string) {
	first := s.queue.next
	for _, p := range s.peers {
		mayBeReceiver := p.role == roleUnknown && !p.isStalled(now)
		if p.next < s.queue.next && (p.role == roleReceiver || mayBeReceiver) {
			first = min(first, p.next)
			members = append(members, p.member.Name)
		}
	}
	for _, e := range s.queue.entries[s.queue.index(first):] {
		if !e.replaced {
			n++
		}
	}
	return n, members
}

// HandleAck processes a datagram of KindAck from the named member.
func (s *Sender) HandleAck(now time.Duration, from string, packet []byte) error {
	a, err := decodeAck(packet)
	if err != nil {
		return err
	}
	p := s.byName[from]
	if p == nil || a.session != s.session {
		return nil // the member has departed, or the ack is for a previous run of this one
	}
	acksUnsentUpdate := a.next > s.queue.next
	hasImpossibleTime := a.sentAt < 0 || a.sentAt > now
	if acksUnsentUpdate || hasImpossibleTime {
		return ErrMalformed
	}
	if a.status == statusNew {
		s.onRestart(now, p)
		return nil
	}
	p.onAck(now, &a)
	if a.status <= statusBusy {
		s.setRole(p, roleReceiver)
		s.queue.noteAck(now, a.next)
	} else {
		s.setRole(p, roleAbsent)
	}
	// A late ack of an earlier flight ends the current one only if it covers all of its updates.
	isForFlight := a.sentAt == p.flight.sentAt || p.next >= p.flight.to
	if p.isFlying() && isForFlight {
		p.adaptWindow()
		s.endFlight(p)
	}
	s.schedule(now, p)
	return nil
}

// onRestart treats p like a new member, because it has lost what its previous run had acked.
func (s *Sender) onRestart(now time.Duration, p *peer) {
	if p.role != roleReceiver {
		return // it has acked nothing, or an earlier ack has already reported the restart
	}
	s.endFlight(p)
	s.setRole(p, roleUnknown)
	p.next = min(p.next, s.queue.firstSince(now-Linger))
	p.waitingSince = never
	p.endBackoff()
	s.needed = min(s.needed, p.next)
	s.tickAt = now
}

func (s *Sender) setRole(p *peer, r role) {
	if p.role == roleUnknown {
		s.unknown--
	}
	p.role = r
	if r == roleUnknown {
		s.unknown++
	}
}

func (s *Sender) endFlight(p *peer) {
	p.flight.packets = 0
	s.flying = slices.DeleteFunc(s.flying, func(other *peer) bool { return other == p })
}

// lacks reports whether updates are due for p, or whether it must learn that it has missed some.
func (s *Sender) lacks(now time.Duration, p *peer) bool {
	if p.role == roleReceiver || now < p.greetUntil {
		return p.isOwed(s.released)
	}
	// It may be HashiCorp Serf, which never acks. Removed updates would keep the ticks going.
	return max(p.next, s.queue.floor) < s.released
}

// schedule queues the next flight to p if it is due.
func (s *Sender) schedule(now time.Duration, p *peer) {
	hasFlight := p.queued || p.isFlying()
	isBackingOff := p.retryAt > now
	if p.role != roleReceiver || hasFlight || isBackingOff {
		return
	}
	if s.lacks(now, p) {
		p.queued = true
		s.ready = append(s.ready, p)
	}
}

// NextDeadline returns when Flush must be called. ok is false if the Sender is idle.
func (s *Sender) NextDeadline() (at time.Duration, ok bool) {
	at = s.tickAt
	for _, p := range s.flying {
		at = min(at, p.flight.deadline)
	}
	return at, at != never
}

// Flush processes expired deadlines, and calls send for each packet. send must not keep it.
func (s *Sender) Flush(now time.Duration, send func(member string, packet []byte)) {
	inFlight := 0
	// A timeout removes its peer from flying, so the loop runs backwards.
	for _, p := range slices.Backward(s.flying) {
		if p.flight.deadline <= now {
			s.onTimeout(now, p)
		} else {
			inFlight += p.flight.packets
		}
	}
	if s.tickAt <= now {
		s.tick(now, send)
	}
	for len(s.ready) > 0 && inFlight < inFlightMax {
		p := s.ready[0]
		s.ready = s.ready[1:]
		p.queued = false
		// An ack may have changed both since the peer was queued.
		if p.role == roleReceiver && s.lacks(now, p) {
			s.sendFlight(now, p, send)
			inFlight += p.flight.packets
		}
	}
	if invariants {
		s.checkInvariants()
	}
}

func (s *Sender) onTimeout(now time.Duration, p *peer) {
	s.endFlight(p)
	p.onLoss(now)
	if p.unanswered >= retriesMax {
		// Another program may have started under its name. Greetings cost less than flights.
		s.setRole(p, roleUnknown)
	}
	s.schedule(now, p)
}

// tick makes all queued updates due, and removes those that are no longer needed.
func (s *Sender) tick(now time.Duration, send func(string, []byte)) {
	if s.released < s.queue.next || s.greet {
		s.released = s.queue.next
		s.releasedAt = now
	}

	// The review of each peer lowers the cursors again.
	s.needed = s.released
	s.owed = s.released
	s.slowest = ""
	s.late = s.late[:0]
	anyLacks := false
	for _, p := range s.peers {
		lacks := s.review(now, p)
		anyLacks = anyLacks || lacks
	}

	s.sendGreetings(now, send)
	for s.queue.len > 0 && s.isExpired(now, &s.queue.entries[0]) {
		s.removeFirst()
	}

	mayHaveLost := func(p *peer) bool { return p.role == roleUnknown && p.isOwed(s.released) }
	switch {
	case s.queue.len > 0 || anyLacks:
		s.tickAt = now + Interval
	case slices.ContainsFunc(s.peers, mayHaveLost):
		// It must learn of its loss even if no update follows. The greetings become rare, because
		// HashiCorp Serf never acks.
		s.tickAt = now + max(greetingDelayMax, (now-s.addedAt)/8)
		s.greet = true
	default:
		s.tickAt = never
	}
}

// review notes which updates must be kept for p, and schedules its next flight. It reports whether
// p lacks anything.
func (s *Sender) review(now time.Duration, p *peer) bool {
	if p.next >= s.queue.acked {
		p.behind = false
	} else if s.queue.lag(now, p.next) >= StallTimeout {
		// The flag stays until p has caught up. Otherwise a slow member would set the rate again
		// each time the queue drops its oldest updates.
		p.behind = true
	}
	if p.role == roleAbsent || !s.lacks(now, p) {
		return false
	}
	p.waitingSince = min(p.waitingSince, now)
	// A new member starts behind the others, and must have time for its first ack.
	isLate := p.isStalled(now) || (p.behind && p.role == roleReceiver)
	switch {
	case !isLate && p.next < s.needed:
		s.needed = p.next
		s.slowest = p.member.Name
	case isLate && p.role == roleReceiver:
		s.owed = min(s.owed, p.next)
		s.late = append(s.late, p.member.Name)
	}
	s.schedule(now, p)
	return true
}

// isExpired reports whether e can be removed although the queue has room.
func (s *Sender) isExpired(now time.Duration, e *entry) bool {
	keep := Linger
	if e.number >= s.owed {
		keep = retention
	}
	return e.number < s.needed && now-e.at >= keep
}

// sendGreetings sends an empty batch to members that are not known as receivers.
func (s *Sender) sendGreetings(now time.Duration, send func(string, []byte)) {
	for i, sent := 0, 0; i < len(s.peers) && sent < greetingsMax; i++ {
		s.greeted = (s.greeted + 1) % len(s.peers)
		p := s.peers[s.greeted]
		isDue := p.role != roleReceiver && now >= p.retryAt
		if !isDue || (!s.greet && !s.lacks(now, p)) {
			continue
		}
		p.onGreeting(now)
		sent++
		b := s.emptyBatch(now, p, p.next)
		b.last = true
		s.packet = b.append(s.packet[:0])
		send(p.member.Name, s.packet)
	}
	s.greet = false
}

// emptyBatch returns a batch for p that has no updates yet, and gives up those before floor.
func (s *Sender) emptyBatch(now time.Duration, p *peer, floor uint64) batch {
	b := batch{session: s.session, floor: floor, from: floor, to: floor, sentAt: now, lostAge: never}
	switch {
	case floor > p.next:
		// Updates that it lacks were removed.
		b.lostAge = now - s.queue.floorAt
	case p.skippedAt != never:
		// It was added after some updates. By their age, it can tell whether it was already running.
		b.lostAge = now - p.skippedAt
	}
	return b
}

// sendFlight sends p up to one window of packets, from its cursor or the oldest queued update on.
func (s *Sender) sendFlight(now time.Duration, p *peer, send func(string, []byte)) {
	floor := max(p.next, s.queue.floor)
	b := s.emptyBatch(now, p, floor)
	packets := 0
	for !b.last {
		packets++
		b.from = b.to
		s.body, b.to = s.queue.encode(s.body[:0], b.from, s.packetBytes-batchHeaderBytesMax)
		b.last = packets == p.window || b.to == s.queue.next
		s.packet = append(b.append(s.packet[:0]), s.body...)
		send(p.member.Name, s.packet)
	}
	p.flight = flight{packets: packets, from: floor, to: b.to, sentAt: now, deadline: now + p.ackTimeout()}
	s.flying = append(s.flying, p)
}

// checkInvariants panics unless the fields are as their comments say.
func (s *Sender) checkInvariants() {
	require := func(holds bool, what string) {
		if !holds {
			panic("updates: " + what)
		}
	}
	require(s.released <= s.queue.next, "released exceeds the queue")
	require(s.needed <= s.released, "needed exceeds released")
	require(s.owed <= s.released, "owed exceeds released")
	require(s.queue.len == 0 || s.tickAt != never, "no tick will empty the queue")
	var unknown, queued, flying int
	for _, p := range s.peers {
		require(p.next <= s.queue.next, "a peer has acked an update that does not exist")
		if p.role == roleUnknown {
			unknown++
		}
		if p.queued {
			queued++
		}
		if p.isFlying() {
			flying++
		}
	}
	require(unknown == s.unknown, "unknown is not the number of such peers")
	require(queued == len(s.ready), "ready differs from the queued peers")
	require(flying == len(s.flying), "flying differs from the peers with a flight")
}
