package swim

import (
	"math"
	"slices"

	"serf/broadcast"
)

// gossip is the state of gossip rounds and broadcast queues.
type gossip struct {
	queue     *broadcast.Queue   // broadcasts about members
	attached  []*broadcast.Queue // broadcasts of the application
	lastAt    int64              // time of the last round
	limit     forwardLimit
	repaired  bool  // see SetRepaired
	lossy     int   // number of probes for which packets count as being lost
	turn      int   // packet number modulo attachedFirstEvery
	tickPhase int64 // of Variant.GossipTicks; 0 before the first tick
}

// Gossip rounds repeat broadcasts. They are more frequent while the application has many to repeat,
// so that a burst of queries, or of events in a mixed cluster, ends within seconds.
const (
	// gossipQueueDeep is the number of application broadcasts up to which the interval is
	// unchanged, about half as many as fit into a packet. Twice as many halve the interval.
	gossipQueueDeep = 20
	// gossipSpeedupMax is the maximum factor by which the interval is shortened. On a LAN, a member
	// then sends 100 rounds per second, about 3 Mbit/s, during a burst.
	gossipSpeedupMax = 20
)

// Attach adds the messages of q, each starting with TypeUser, to outgoing packets, after the node's
// own broadcasts and those of queues attached before. After a Push to q, call HandleDeadline to
// schedule gossip.
func (n *Node) Attach(q *broadcast.Queue) {
	q.SumInto(&n.pendingBroadcasts)
	n.gossip.attached = append(n.gossip.attached, q)
}

// push queues a broadcast about a member. Validate ensures that all messages fit into a packet; if
// one does not, it is counted.
func (n *Node) push(name string, message []byte, notify bool) broadcast.ID {
	id, err := n.gossip.queue.Push(name, message, notify)
	if err != nil {
		n.stats.BroadcastRefused++
	}
	return id
}

// hasBroadcasts reports whether any queue contains a message.
func (n *Node) hasBroadcasts() bool { return n.pendingBroadcasts > 0 }

// hasAttachedBroadcasts reports whether an attached queue contains a message.
func (n *Node) hasAttachedBroadcasts() bool { return n.pendingBroadcasts > n.gossip.queue.Len() }

// armGossip arms the timer if there are broadcasts and targets.
func (n *Node) armGossip() {
	if !n.hasBroadcasts() || n.blocked.gossip || n.cfg.GossipInterval == 0 || n.cfg.GossipNodes == 0 {
		return
	}
	at, isNew := n.nextForward()
	if n.timers.armed(TimerGossip) && !(isNew && n.forwards()) || !n.HasGossipTarget() {
		return
	}
	switch {
	case n.cfg.Variant.GossipTicks:
		at = n.nextGossipTick()
	case !isNew:
		at = n.nextRound()
	case n.hasRepeats():
		at = min(at, n.nextRound())
	}
	n.timers.arm(TimerGossip, max(n.now, at))
}

// hasRepeats reports whether a broadcast waits for its repetition.
func (n *Node) hasRepeats() bool {
	messages, _ := n.unsent()
	return n.pendingBroadcasts > messages
}

// nextRound returns when the next round is due. That depends on the number of application
// broadcasts to repeat.
func (n *Node) nextRound() int64 {
	repeats := 0
	for _, q := range n.gossip.attached {
		unsent, _ := q.UnsentSize()
		repeats += q.Len() - unsent
	}
	depth := min(max(repeats, gossipQueueDeep), gossipSpeedupMax*gossipQueueDeep)
	return n.gossip.lastAt + int64(n.cfg.GossipInterval)*gossipQueueDeep/int64(depth)
}

// HasGossipTarget reports whether any member receives gossip: also one that has just failed.
func (n *Node) HasGossipTarget() bool {
	if n.others() > 0 {
		return true
	}
	if n.table.count[Dead] == 0 {
		return false
	}
	for member := range n.departed.since { //order-free: any target suffices
		if n.isGossipTarget(member, n.table.Get(member)) {
			return true
		}
	}
	return false
}

// isGossipTarget reports whether a member receives gossip: other members that are alive, suspect,
// or dead for less than Config.GossipToTheDeadTime, so that they can refute.
func (n *Node) isGossipTarget(member uint32, r record) bool {
	switch {
	case member == n.self:
		return false
	case r.status() == Dead:
		return n.now-n.departed.since[member] <= int64(n.cfg.GossipToTheDeadTime)
	}
	return r.status() != Left
}

// fireGossip forwards new broadcasts and repeats earlier ones, as far as each is due.
func (n *Node) fireGossip() {
	n.stats.GossipRounds++
	switch {
	case !n.forwards():
		n.sendRound()
		return
	case !n.hasRepeats():
		n.gossip.lastAt = n.now // the first round follows one interval after forwarding
	case n.now >= n.nextRound():
		n.sendRound()
	}
	if at, isNew := n.nextForward(); isNew && n.now >= at {
		n.forward()
	}
}

// sendRound sends broadcasts to random members. Each packet is filled separately.
func (n *Node) sendRound() {
	n.gossip.lastAt = n.now
	n.scratch.members = n.chooseGossipTargets(n.scratch.members[:0], n.cfg.GossipNodes, n.isGossipTarget)
	for _, member := range n.scratch.members {
		e := n.packetTo(n.infoOf(member))
		n.addBroadcasts(e)
		if e.Batch.Len() == 0 {
			n.out.drop()
			return
		}
		n.stats.GossipPackets++
	}
}

// nextGossipTick returns the next round with Variant.GossipTicks. The first tick is at a random
// time.
func (n *Node) nextGossipTick() int64 {
	interval := int64(n.cfg.GossipInterval)
	if n.gossip.tickPhase == 0 {
		n.gossip.tickPhase = 1 + n.rng.Int64N(interval)
	}
	return n.now + interval - (n.now+interval-n.gossip.tickPhase)%interval
}

// chooseGossipTargets appends k random members for which isTarget is true. If most members have
// never acked, at least one of them has.
func (n *Node) chooseGossipTargets(dst []uint32, k int, isTarget func(uint32, record) bool) []uint32 {
	if !n.mostlyUnacked() {
		return n.choose(dst, k, isTarget)
	}
	dst = n.chooseAcked(dst, 1, isTarget)
	return n.choose(dst, k-1, func(member uint32, r record) bool {
		return !slices.Contains(dst, member) && isTarget(member, r)
	})
}

// One of attachedFirstEvery packets is filled with application broadcasts first. They get a quarter
// of the capacity even while there are many broadcasts about members.
const attachedFirstEvery = 4

// addBroadcasts fills e with broadcasts, except those that wait to be forwarded.
func (n *Node) addBroadcasts(e *Effect) {
	if !n.hasBroadcasts() {
		return
	}
	s := broadcast.Selection{Below: math.MaxInt, Copies: 1}
	if n.forwards() && n.others() > 0 {
		s.From = 1
	}
	n.addSelected(e, s)
}

// addSelected fills e with broadcasts up to Config.PacketBytesMax. Broadcasts about members come
// first, except in one of attachedFirstEvery packets. Each message needs two more bytes for its
// length. memberlist does not count these and exceeds the limit.
func (n *Node) addSelected(e *Effect, s broadcast.Selection) {
	budget := n.room(e)
	members := n.table.Len()
	take := func(q *broadcast.Queue) {
		if q.Len() > 0 {
			budget -= q.TakeSome(&e.Batch, partOverhead, budget, members, s)
		}
	}
	if !n.hasAttachedBroadcasts() {
		take(n.gossip.queue)
		return
	}
	if n.gossip.turn = (n.gossip.turn + 1) % attachedFirstEvery; n.gossip.turn == 0 {
		for _, q := range slices.Backward(n.gossip.attached) {
			take(q)
		}
		take(n.gossip.queue)
		return
	}
	take(n.gossip.queue)
	for _, q := range n.gossip.attached {
		take(q)
	}
}
