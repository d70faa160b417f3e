// Package gossip spreads broadcasts: it decides when they are sent, to whom, and in which packet.
//
// Its state is the time of the last round, the rate limit for new broadcasts, and whether packets
// are being lost. It does not know why a broadcast was queued, and changes no member.
package gossip

import (
	"math"
	"math/rand/v2"
	"slices"

	"serf/broadcast"
	"serf/swim/internal/timer"
)

// PartOverhead is the number of bytes that a message needs in a packet, for its length.
const PartOverhead = 2

// Config is the configuration of a Sender.
type Config struct {
	Interval int64 // between rounds, in nanoseconds; 0: broadcasts are only added to other packets
	Budget   int   // bytes for the messages of a packet, including PartOverhead
	Targets  int   // members that receive a round
	Ticks    bool  // send only at multiples of Interval
}

// scheduler decides when broadcasts are sent, and fills packets with them.
type scheduler struct {
	pending   int                // broadcasts in all queues
	queue     *broadcast.Queue   // broadcasts about members
	attached  []*broadcast.Queue // broadcasts of the application
	cfg       Config
	lastAt    int64 // time of the last round
	limit     forwardLimit
	repaired  bool  // see SetRepaired
	lossy     int   // number of probes for which packets count as being lost
	turn      int   // packet number modulo attachedFirstEvery
	tickPhase int64 // of Config.Ticks; 0 before the first tick
}

// init initializes s with the queue of broadcasts about members. s must not be copied afterwards.
func (s *scheduler) init(cfg Config, queue *broadcast.Queue) {
	*s = scheduler{cfg: cfg, queue: queue, lastAt: -cfg.Interval, limit: forwardLimit{spacedUntil: timer.LongAgo}}
	queue.SumInto(&s.pending)
}

// Attach adds a queue of the application, after those attached before.
func (s *scheduler) Attach(q *broadcast.Queue) {
	q.SumInto(&s.pending)
	s.attached = append(s.attached, q)
}

// Gossip rounds repeat broadcasts. They are more frequent while the application has many to repeat,
// so that a burst of queries, or of events in a mixed cluster, ends within seconds.
const (
	// queueDeep is the number of application broadcasts up to which the interval is unchanged,
	// about half as many as fit into a packet. Twice as many halve the interval.
	queueDeep = 20
	// speedupMax is the maximum factor by which the interval is shortened. On a LAN, a member then
	// sends 100 rounds per second, about 3 Mbit/s, during a burst.
	speedupMax = 20
)

// hasBroadcasts reports whether any queue contains a message.
func (s *scheduler) hasBroadcasts() bool { return s.pending > 0 }

// deadline returns when to send the queued broadcasts. ok is false if the timer stays as it is.
func (s *scheduler) deadline(now int64, armed bool, rng *rand.Rand) (at int64, ok bool) {
	at, isNew := s.nextForward()
	switch {
	case s.cfg.Interval == 0 || armed && !(isNew && s.Forwards()):
		return 0, false
	case s.cfg.Ticks:
		at = s.nextTick(now, rng)
	case !isNew:
		at = s.nextRound()
	case s.hasRepeats():
		at = min(at, s.nextRound())
	}
	return max(now, at), true
}

// startRound is called at the deadline. It reports whether a round is due, and counts it as sent.
func (s *scheduler) startRound(now int64) bool {
	switch {
	case !s.Forwards():
	case !s.hasRepeats():
		s.lastAt = now // the first round follows one interval after forwarding
		return false
	case now < s.nextRound():
		return false
	}
	s.lastAt = now
	return true
}

// hasRepeats reports whether a broadcast waits for its repetition.
func (s *scheduler) hasRepeats() bool {
	messages, _ := s.unsent()
	return s.pending > messages
}

// nextRound returns when the next round is due. That depends on the number of application
// broadcasts to repeat.
func (s *scheduler) nextRound() int64 {
	repeats := 0
	for _, q := range s.attached {
		unsent, _ := q.UnsentSize()
		repeats += q.Len() - unsent
	}
	depth := min(max(repeats, queueDeep), speedupMax*queueDeep)
	return s.lastAt + s.cfg.Interval*queueDeep/int64(depth)
}

// nextTick returns the next round with Config.Ticks. The first tick is at a random time.
func (s *scheduler) nextTick(now int64, rng *rand.Rand) int64 {
	interval := s.cfg.Interval
	if s.tickPhase == 0 {
		s.tickPhase = 1 + rng.Int64N(interval)
	}
	return now + interval - (now+interval-s.tickPhase)%interval
}

// room returns the number of bytes that can be added to a packet.
func (s *scheduler) room(b *broadcast.Batch) int {
	return s.cfg.Budget - len(b.Body) - PartOverhead*b.Len()
}

// fill adds broadcasts to a packet in a cluster of the given size. New ones wait to be forwarded,
// unless no other member is alive.
func (s *scheduler) fill(b *broadcast.Batch, members int, alone bool) {
	which := broadcast.Selection{Below: math.MaxInt, Copies: 1}
	if s.Forwards() && !alone {
		which.From = 1
	}
	s.fillWith(b, members, which)
}

// One of attachedFirstEvery packets is filled with application broadcasts first. They get a quarter
// of the capacity even while there are many broadcasts about members.
const attachedFirstEvery = 4

// fillWith fills b with broadcasts up to Config.Budget. Broadcasts about members come first, except in
// one of attachedFirstEvery packets. Each message needs two more bytes for its length. memberlist
// does not count these and exceeds the limit.
func (s *scheduler) fillWith(b *broadcast.Batch, members int, which broadcast.Selection) {
	budget := s.room(b)
	take := func(q *broadcast.Queue) {
		if q.Len() > 0 {
			budget -= q.TakeSome(b, PartOverhead, budget, members, which)
		}
	}
	if s.pending == s.queue.Len() { // the attached queues are empty
		take(s.queue)
		return
	}
	if s.turn = (s.turn + 1) % attachedFirstEvery; s.turn == 0 {
		for _, q := range slices.Backward(s.attached) {
			take(q)
		}
		take(s.queue)
		return
	}
	take(s.queue)
	for _, q := range s.attached {
		take(q)
	}
}
