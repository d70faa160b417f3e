package updates

import (
	"math"
	"time"

	"serf/eventbus"
)

const (
	never = time.Duration(math.MaxInt64)

	// windowStart and windowMax are the number of packets in a first and in a largest flight.
	// Several largest flights fit into the socket buffer of a receiver.
	windowStart, windowMax = 8, 32
	// windowLossy is the number of packets to which single losses reduce a flight. They are often
	// random, and shorter flights would mostly wait for timeouts.
	windowLossy = 4
	// ackDelay is the time that an ack may take besides two round trips.
	ackDelay = 30 * time.Millisecond
	// rttMax limits a measured round trip, which includes any process stall of either member.
	rttMax = time.Second
	// quickRetries is the number of consecutive lost flights that are repeated without a delay.
	quickRetries = 8
	// retryDelay is the time between later attempts.
	retryDelay = 400 * time.Millisecond
	// retriesMax is the number of consecutive lost flights after which a receiver counts as
	// unknown. They take longer than retention.
	retriesMax = 72
	// greetingDelayMax is the longest time between two greetings of a member that is no receiver.
	// Another program may have started under its name.
	greetingDelayMax = 10 * time.Second
)

// role is what a Sender knows about a member.
type role uint8

const (
	roleUnknown  role = iota // it has not acked
	roleReceiver             // its application receives updates
	roleAbsent               // it has acked, but receives no messages
)

// peer is the state of the transfer to one member.
type peer struct {
	member *eventbus.Member
	role   role
	next   uint64 // number of the first update that it lacks

	// A new member does not get older updates. It has missed them if it was already running, for
	// example on the other side of a partition. Only the member knows that.
	skippedAt time.Duration // when the latest of these updates was added, or never
	unaware   bool          // it has not acked a greeting with their age

	waitingSince time.Duration // since then it lacks updates and has accepted none; or never
	behind       bool          // it was StallTimeout behind another receiver, and has not caught up
	greetUntil   time.Duration // after a failure, it is greeted even if the queue is empty
	retryAt      time.Duration // nothing is sent earlier
	unanswered   int           // number of consecutive flights or greetings without an ack
	rtt          time.Duration // smoothed
	window       int           // number of packets in the next flight
	queued       bool          // it is in Sender.ready
	flight       flight
}

// flight is a group of packets that wait for one ack.
type flight struct {
	packets          int // 0 if there is no flight
	from, to         uint64
	sentAt, deadline time.Duration
}

// startOver forgets all but which updates the peer has missed, and has it greeted.
func (p *peer) startOver(now time.Duration) {
	*p = peer{
		next:         p.next,
		skippedAt:    p.skippedAt,
		unaware:      p.unaware,
		waitingSince: never,
		window:       windowStart,
		greetUntil:   now + retention,
	}
}

// endBackoff allows the next flight or greeting immediately.
func (p *peer) endBackoff() {
	p.unanswered = 0
	p.retryAt = 0
}

// isFlying reports whether a flight waits for its ack.
func (p *peer) isFlying() bool { return p.flight.packets > 0 }

// isOwed reports whether the peer must get updates before released, or learn that it never will.
func (p *peer) isOwed(released uint64) bool { return p.next < released || p.unaware }

// isStalled reports whether the peer has accepted no update for so long that it is useless to
// wait for it.
func (p *peer) isStalled(now time.Duration) bool { return now-StallTimeout >= p.waitingSince }

// ackTimeout returns how long the next flight waits for its ack.
func (p *peer) ackTimeout() time.Duration {
	return (2*p.rtt + ackDelay) * time.Duration(1+min(p.unanswered, quickRetries)/4)
}

// onGreeting sets the time of the next greeting. The delay doubles with every second one.
func (p *peer) onGreeting(now time.Duration) {
	p.retryAt = now + min(Interval<<min(p.unanswered/2, 10), greetingDelayMax)
	p.unanswered++
}

// onLoss handles a flight without an ack.
func (p *peer) onLoss(now time.Duration) {
	p.shrinkWindow(p.unanswered > 0)
	p.unanswered++
	if p.unanswered > quickRetries {
		p.retryAt = now + retryDelay
	}
}

// onAck applies any ack, also a late one.
//
// It reads the role and the flight from before the ack, so the Sender must change them afterwards.
func (p *peer) onAck(now time.Duration, a *ack) {
	if sample := min(now-a.sentAt, rttMax); p.rtt == 0 {
		p.rtt = sample
	} else {
		p.rtt += (sample - p.rtt) / 4
	}
	// Only progress ends the wait of a receiver. One whose application is hung still acks, and must
	// count as stalled.
	if p.role != roleReceiver || a.next > p.flight.from {
		p.waitingSince = never
	}
	if p.unaware && a.status != statusBusy {
		p.unaware, p.waitingSince = false, never
	}
	p.next, p.unanswered = max(p.next, a.next), 0
	switch a.status {
	case statusReady:
		p.retryAt = now
	case statusBusy:
		p.retryAt = now + Interval/2
	default:
		p.retryAt = now + greetingDelayMax
	}
}

// adaptWindow is called when the ack of the current flight has arrived.
func (p *peer) adaptWindow() {
	switch {
	case p.next < p.flight.to:
		p.shrinkWindow(p.next <= p.flight.from)
	case p.flight.packets == p.window:
		p.window = min(windowMax, 2*p.window)
	}
}

// shrinkWindow halves the flights after a loss. Only a severe one shortens them below windowLossy.
func (p *peer) shrinkWindow(severe bool) {
	least := min(p.window, windowLossy)
	if severe {
		least = 1
	}
	p.window = max(least, p.window/2)
}
