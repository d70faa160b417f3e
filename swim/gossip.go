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
	expedited expedited
	turn      int   // packet number modulo attachedFirstEvery
	tickPhase int64 // of Variant.GossipTicks; 0 before the first tick
}

// Gossip rounds are more frequent while the application has many broadcasts, so that a burst of
// events spreads within seconds.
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

// boost sends the latest broadcast about a member twice as often. It is used for refutations: a
// member that misses one reports a healthy member as failed.
func (n *Node) boost(name string) {
	if !n.cfg.Variant.RefutationsEqual {
		n.gossip.queue.Boost(name)
	}
}

// hasBroadcasts reports whether any queue contains a message.
func (n *Node) hasBroadcasts() bool { return n.pendingBroadcasts > 0 }

// hasAttachedBroadcasts reports whether an attached queue contains a message.
func (n *Node) hasAttachedBroadcasts() bool { return n.pendingBroadcasts > n.gossip.queue.Len() }

// armGossip arms the next round if there are broadcasts and targets. It is due one interval after
// the last round, which is often immediately, or earlier if it is expedited.
func (n *Node) armGossip() {
	wanted := n.gossip.expedited.wanted
	if !n.hasBroadcasts() || n.blocked.gossip || n.timers.armed(TimerGossip) && !wanted ||
		n.cfg.GossipInterval == 0 || n.cfg.GossipNodes == 0 || !n.hasGossipTarget() {
		return
	}
	if n.cfg.Variant.GossipTicks {
		n.timers.arm(TimerGossip, n.nextGossipTick())
		return
	}
	at := n.nextRegularGossip()
	if wanted {
		at = min(at, n.gossip.expedited.nextAt(int64(n.cfg.GossipInterval)))
	}
	n.timers.arm(TimerGossip, max(n.now, at))
}

// nextRegularGossip returns when the next regular round is due.
func (n *Node) nextRegularGossip() int64 { return n.gossip.lastAt + n.gossipInterval() }

// gossipInterval returns the time between two rounds. It depends on the number of application
// broadcasts.
func (n *Node) gossipInterval() int64 {
	depth := min(max(n.attachedLen(), gossipQueueDeep), gossipSpeedupMax*gossipQueueDeep)
	return int64(n.cfg.GossipInterval) * gossipQueueDeep / int64(depth)
}

// attachedLen returns the number of application broadcasts.
func (n *Node) attachedLen() (length int) {
	for _, q := range n.gossip.attached {
		length += q.Len()
	}
	return length
}

// hasGossipTarget reports whether any member is a gossip target.
func (n *Node) hasGossipTarget() bool {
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

// fireGossip sends a regular round, an expedited one, or both in one if both are due. A regular
// round contains all broadcasts, and an expedited one only those that are new.
func (n *Node) fireGossip() {
	n.stats.GossipRounds++
	x, transmits := &n.gossip.expedited, math.MaxInt
	if x.wanted && n.now < n.nextRegularGossip() {
		transmits = n.expeditedTransmits()
	} else {
		n.gossip.lastAt = n.now
	}
	if !x.wanted {
		n.sendGossip(n.regularTargets(), transmits)
		return
	}
	x.note(n.now, int64(n.cfg.GossipInterval))
	targets := n.chooseGossipTargets(n.scratch.members[:0], n.expeditedRandom())
	n.sendGossip(n.shuffled(n.appendSuccessors(targets, expeditedSuccessors)), transmits)
	x.wanted = n.hasUnsent() && n.attachedLen() <= expeditedQueueMax
}

// regularTargets returns the targets of a regular round. They are random, but during a burst one of
// them is the next member in the order of names. Otherwise, one of 160,000 members would miss each
// event, which is too many for thousands of events. Dead members get no packets meanwhile: if the
// local member then leaves, events that were sent only to them are lost.
func (n *Node) regularTargets() []uint32 {
	if n.attachedLen() <= expeditedQueueMax || n.cfg.Variant.GossipTicks || n.others() == 0 {
		return n.chooseGossipTargets(n.scratch.members[:0], n.cfg.GossipNodes)
	}
	next := n.appendSuccessors(n.scratch.members[:0], 1)
	return n.shuffled(n.choose(next, n.cfg.GossipNodes-len(next), func(member uint32, r record) bool {
		return !slices.Contains(next, member) && r.status() != Dead && n.isGossipTarget(member, r)
	}))
}

// shuffled shuffles the targets of a round during a burst. Its packets contain different messages.
// In a constant order, the same messages could go to the first target in each round.
func (n *Node) shuffled(targets []uint32) []uint32 {
	if n.attachedLen() > gossipQueueDeep {
		n.rng.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	}
	return targets
}

// sendGossip sends a packet with broadcasts to each target. Each packet is filled separately, with
// broadcasts that were sent fewer than the given number of times.
func (n *Node) sendGossip(targets []uint32, transmits int) {
	n.scratch.members = targets
	for _, member := range targets {
		e := n.packetTo(n.infoOf(member))
		n.addNewBroadcasts(e, transmits)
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

// chooseGossipTargets appends k random targets of a gossip round. If most members have never acked,
// at least one target has.
func (n *Node) chooseGossipTargets(dst []uint32, k int) []uint32 {
	if !n.mostlyUnacked() {
		return n.choose(dst, k, n.isGossipTarget)
	}
	dst = n.chooseAcked(dst, 1, n.isGossipTarget)
	return n.choose(dst, k-1, func(member uint32, r record) bool {
		return !slices.Contains(dst, member) && n.isGossipTarget(member, r)
	})
}

// One of attachedFirstEvery packets is filled with application broadcasts first. They get a quarter
// of the capacity even while there are many broadcasts about members.
const attachedFirstEvery = 4

// addBroadcasts fills e with broadcasts up to Config.PacketBytesMax. Broadcasts about members come
// first, except in one of attachedFirstEvery packets. Each message needs two more bytes for its
// length. memberlist does not count these and exceeds the limit.
func (n *Node) addBroadcasts(e *Effect) { n.addNewBroadcasts(e, math.MaxInt) }

// addNewBroadcasts is addBroadcasts for those that were sent fewer than the given number of times.
func (n *Node) addNewBroadcasts(e *Effect, transmits int) {
	if !n.hasBroadcasts() {
		return
	}
	budget := n.room(e)
	members := n.transmitSize()
	take := func(q *broadcast.Queue) {
		if q.Len() > 0 {
			budget -= q.TakeNew(&e.Batch, partOverhead, budget, members, transmits)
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

// Clusters of 4 to 9 members send each broadcast as often as one of 10, which is twice as often as
// memberlist does. Otherwise, in about one of 1,000 crashes in a cluster of 5, a member would miss
// both the suspect and the dead message and detect the failure seconds later.
const (
	transmitSizeSmall = 3
	transmitSizeMin   = 10
)

// transmitSize returns the cluster size from which the transmit limit is calculated.
func (n *Node) transmitSize() int {
	members := n.table.Len()
	if members <= transmitSizeSmall || members >= transmitSizeMin || n.cfg.Variant.FewEqual {
		return members
	}
	return transmitSizeMin
}
