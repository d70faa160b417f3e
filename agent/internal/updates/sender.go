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
type Sender struct {
	session     uint64
	packetBytes int
	queue       queue

	peers   []*peer
	byName  map[string]*peer
	failed  map[string]*peer // get nothing, and learn what they have missed when they return
	unknown int              // number of peers with roleUnknown
	ready   []*peer          // wait for their next flight
	flying  []*peer          // wait for an ack

	tickAt     time.Duration
	addedAt    time.Duration // of the latest update
	released   uint64        // earlier updates are due
	releasedAt time.Duration
	needed     uint64   // earlier updates may be removed
	owed       uint64   // a late receiver lacks this update and later ones
	slowest    string   // the member that has set needed
	late       []string // receivers beyond StallTimeout
	greet      bool     // the next tick greets members even if they lack nothing
	greeted    int      // position in peers of the next greeting
	dropped    int

	packet, body []byte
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
	former, failed := s.byName, s.failed
	s.peers, s.byName, s.unknown = make([]*peer, 0, len(members)), make(map[string]*peer, len(members)), 0
	s.failed = make(map[string]*peer)
	for _, m := range members {
		p := cmp.Or(former[m.Name], failed[m.Name])
		if p == nil {
			p = s.newPeer(now)
		}
		if m.Status == eventbus.StatusFailed {
			s.failed[m.Name] = p
			continue
		}
		if failed[m.Name] != nil || (former[m.Name] == nil && p.unaware) {
			*p = peer{
				next: p.next, skippedAt: p.skippedAt, unaware: p.unaware,
				waitingSince: never, window: windowStart, greetUntil: now + retention,
			}
			s.wake(now)
		}
		if former[m.Name] == nil {
			s.needed = min(s.needed, p.next)
		}
		if p.member != m { // it may have restarted
			p.member, p.unanswered, p.retryAt = m, 0, 0
		}
		if p.role == roleUnknown {
			s.unknown++
		}
		s.peers, s.byName[m.Name] = append(s.peers, p), p
	}
	isGone := func(p *peer) bool { return s.byName[p.member.Name] != p }
	s.ready, s.flying = slices.DeleteFunc(s.ready, isGone), slices.DeleteFunc(s.flying, isGone)
}

// newPeer returns the state of a new member, which gets the updates of the last Linger.
func (s *Sender) newPeer(now time.Duration) *peer {
	next := s.queue.firstSince(now - Linger)
	skippedAt := s.queue.latestBefore(next)
	return &peer{next: next, skippedAt: skippedAt, unaware: skippedAt != never, waitingSince: never, window: windowStart}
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
	n, s.dropped = s.dropped, 0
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
			first, members = min(first, p.next), append(members, p.member.Name)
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
	p := s.byName[from]
	if err != nil || p == nil || a.session != s.session {
		return err
	}
	if a.next > s.queue.next || a.sentAt < 0 || a.sentAt > now {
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
	if p.flight.packets > 0 && (a.sentAt == p.flight.sentAt || p.next >= p.flight.to) {
		p.adaptWindow()
		s.endFlight(p)
	}
	s.schedule(now, p)
	return nil
}

// onRestart treats p like a new member, because it has lost what its previous run had acked.
func (s *Sender) onRestart(now time.Duration, p *peer) {
	if p.role != roleReceiver {
		return
	}
	s.endFlight(p)
	s.setRole(p, roleUnknown)
	p.next = min(p.next, s.queue.firstSince(now-Linger))
	p.waitingSince, p.unanswered, p.retryAt = never, 0, 0
	s.needed, s.tickAt = min(s.needed, p.next), now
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
	return max(p.next, s.queue.floor) < s.released
}

// schedule queues the next flight to p if it is due.
func (s *Sender) schedule(now time.Duration, p *peer) {
	if p.role == roleReceiver && !p.queued && p.flight.packets == 0 && p.retryAt <= now && s.lacks(now, p) {
		p.queued, s.ready = true, append(s.ready, p)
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
	for i := len(s.flying) - 1; i >= 0; i-- {
		if p := s.flying[i]; p.flight.deadline <= now {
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
		s.ready, p.queued = s.ready[1:], false
		if p.role == roleReceiver && s.lacks(now, p) {
			s.sendFlight(now, p, send)
			inFlight += p.flight.packets
		}
	}
}

func (s *Sender) onTimeout(now time.Duration, p *peer) {
	s.endFlight(p)
	p.onLoss(now)
	if p.unanswered >= retriesMax {
		s.setRole(p, roleUnknown)
	}
	s.schedule(now, p)
}

// tick makes all queued updates due, and removes those that are no longer needed.
func (s *Sender) tick(now time.Duration, send func(string, []byte)) {
	if s.released < s.queue.next || s.greet {
		s.released, s.releasedAt = s.queue.next, now
	}
	s.needed, s.owed, s.slowest, s.late = s.released, s.released, "", s.late[:0]
	busy := false
	for _, p := range s.peers {
		busy = s.review(now, p) || busy
	}
	s.sendGreetings(now, send)
	for s.queue.len > 0 && s.isExpired(now, &s.queue.entries[0]) {
		s.removeFirst()
	}
	s.tickAt = never
	switch {
	case s.queue.len > 0 || busy:
		s.tickAt = now + Interval
	case slices.ContainsFunc(s.peers, func(p *peer) bool { return p.role == roleUnknown && p.isOwed(s.released) }):
		// It must learn of its loss even if no update follows. The greetings become rare, because
		// HashiCorp Serf never acks.
		s.tickAt, s.greet = now+max(greetingDelayMax, (now-s.addedAt)/8), true
	}
}

// review notes which updates must be kept for p, and schedules its next flight. It reports whether
// p lacks anything.
func (s *Sender) review(now time.Duration, p *peer) bool {
	p.behind = p.next < s.queue.acked && (p.behind || s.queue.lag(now, p.next) >= StallTimeout)
	if p.role == roleAbsent || !s.lacks(now, p) {
		return false
	}
	p.waitingSince = min(p.waitingSince, now)
	// A new member starts behind the others, and must have time for its first ack.
	switch late := p.isStalled(now) || (p.behind && p.role == roleReceiver); {
	case !late && p.next < s.needed:
		s.needed, s.slowest = p.next, p.member.Name
	case late && p.role == roleReceiver:
		s.owed, s.late = min(s.owed, p.next), append(s.late, p.member.Name)
	}
	s.schedule(now, p)
	return true
}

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
		b.lostAge = now - s.queue.floorAt
	case p.skippedAt != never:
		b.lostAge = now - p.skippedAt
	}
	return b
}

func (s *Sender) sendFlight(now time.Duration, p *peer, send func(string, []byte)) {
	floor := max(p.next, s.queue.floor)
	b, packets := s.emptyBatch(now, p, floor), 0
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
