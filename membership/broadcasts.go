package membership

import (
	"fmt"
	"time"

	"serf/broadcast"
	"serf/swim"
)

// queueKind identifies a broadcast queue. Packets are filled in this order. The failure detector
// reverses the order occasionally, so that no queue starves.
type queueKind uint8

const (
	queueIntent queueKind = iota
	queueQuery
	queueEvent

	queueKinds
)

// queueNames are the names in log messages.
var queueNames = [queueKinds]string{queueIntent: "Intent", queueQuery: "Query", queueEvent: "Event"}

// transmitMin is the minimum number of times that each member sends a message that it repeats. With
// 12, one of 160,000 members misses it. A lost query is never repaired, and members without digests
// get only the latest user events by push/pull.
var transmitMin = [queueKinds]int{queueQuery: 12, queueEvent: 12}

// broadcasts holds the messages that are being gossiped.
type broadcasts struct {
	queues     [queueKinds]*broadcast.Queue
	messageMax int               // maximum length, including the type byte of user messages
	warnedAt   [queueKinds]int64 // last NoticeQueueDepth
	framed     []byte            // buffer for a message after the type byte of user messages
	intent     []byte            // buffer for a join intent of the local member
}

func newBroadcasts(cfg *Config) broadcasts {
	b := broadcasts{messageMax: cfg.messageMax()}
	for kind := range b.queues {
		b.warnedAt[kind] = -never
		b.queues[kind] = broadcast.New(broadcast.Config{
			RetransmitMult:  cfg.Swim.RetransmitMult,
			TransmitMin:     transmitMin[kind],
			MessageBytesMax: b.messageMax,
			LenMax:          cfg.queueLimit(),
			OldestFirst:     queueKind(kind) == queueEvent,
		})
	}
	return b
}

// check returns an error if the Serf message m is too long to be gossiped.
func (b *broadcasts) check(m []byte) error {
	if n := 1 + len(m); n > b.messageMax {
		return fmt.Errorf("membership: %w (%d > %d bytes)", broadcast.ErrTooLarge, n, b.messageMax)
	}
	return nil
}

// gossip queues a copy of the Serf message m. A message that is too long for a packet is dropped.
func (c *Cluster) gossip(now time.Time, kind queueKind, m []byte) { c.gossipFor(now, kind, m, 0) }

// gossipFor is gossip for a message that must not be sent after limit.
func (c *Cluster) gossipFor(now time.Time, kind queueKind, m []byte, limit time.Duration) {
	if _, err := c.broadcasts.queues[kind].Push("", c.broadcasts.frame(m), false); err != nil {
		c.counters.MessageTooLarge++
		c.notice(Notice{Kind: NoticeDropped, Err: fmt.Errorf("membership: %w", err)})
		return
	}
	c.onQueued(now, kind, limit)
}

// gossipOnce is gossip for a message of another member that digests cover. If all members repair
// what they have missed, it is only forwarded.
func (c *Cluster) gossipOnce(now time.Time, kind queueKind, m []byte) {
	if q := c.broadcasts.queues[kind]; !c.node.RelaysOnce(q) || q.PushOnce("", c.broadcasts.frame(m)) != nil {
		c.gossip(now, kind, m)
		return
	}
	c.onQueued(now, kind, 0)
}

// broadcast queues a copy of m as a user message of the gossip protocol. With notify,
// handleSentBroadcasts receives the ID once the message has been sent often enough. It returns an
// error if m is too long for a packet.
func (c *Cluster) broadcast(now time.Time, kind queueKind, m []byte, notify bool) (broadcast.ID, error) {
	name := ""
	if kind != queueQuery && notify {
		name = string(m) // see onEcho
	}
	id, err := c.broadcasts.queues[kind].Push(name, c.broadcasts.frame(m), notify)
	if err != nil {
		return 0, fmt.Errorf("membership: %w", err)
	}
	c.onQueued(now, kind, 0)
	return id, nil
}

// frame returns m as a user message. The result is valid until the next call.
func (b *broadcasts) frame(m []byte) []byte {
	b.framed = append(append(b.framed[:0], byte(swim.TypeUser)), m...)
	return b.framed
}

// eventRoundsMax is the number of gossip intervals for which a user event is queued at most.
// Receivers take gossip for new. Repairs pass an older event on with its age.
const eventRoundsMax = 50

// onQueued follows each Push. The message is gossiped for at most limit, if that is positive.
func (c *Cluster) onQueued(now time.Time, kind queueKind, limit time.Duration) {
	if kind == queueEvent {
		limit = eventRoundsMax * c.cfg.Swim.GossipInterval
	}
	if limit > 0 {
		until := c.at(now) + int64(min(limit, never/2))
		c.broadcasts.queues[kind].LimitLast(until)
		c.expiresAt = min(c.expiresAt, until)
	}
	c.wakeAt = min(c.wakeAt, c.at(now))
	c.checkQueueDepth(now, kind)
}

// dropExpired removes the broadcasts whose time is over. It is called before packets are sent.
func (c *Cluster) dropExpired(now time.Time) {
	if c.expiresAt != never && c.expiresAt <= c.at(now) {
		at, q := c.at(now), &c.broadcasts.queues
		c.expiresAt = min(q[queueQuery].Expire(at), q[queueEvent].Expire(at))
	}
}

// onEcho handles a message that is not new. A local user event or leave is repeated until it comes
// back: a peer then has it, and digests spread it from there, even if this member stops.
func (c *Cluster) onEcho(kind queueKind, m []byte) {
	if c.node.Repaired() {
		c.broadcasts.queues[kind].Finish(m)
	}
}

// checkQueueDepth applies the limit that depends on the cluster size, and warns about a long queue.
func (c *Cluster) checkQueueDepth(now time.Time, kind queueKind) {
	q := c.broadcasts.queues[kind]
	depth := q.Len()
	if c.cfg.MinQueueDepth > 0 {
		limit := max(c.cfg.MinQueueDepth, 2*c.table.len())
		if depth > limit {
			c.counters.QueuePruned += uint64(depth - limit)
			q.Prune(limit)
		}
	}
	at, warnedAt := c.at(now), &c.broadcasts.warnedAt[kind]
	if c.cfg.QueueDepthWarning == 0 || depth < c.cfg.QueueDepthWarning || at-int64(c.cfg.QueueCheckInterval) < *warnedAt {
		return
	}
	*warnedAt = at
	c.counters.QueueWarnings++
	c.notice(Notice{Kind: NoticeQueueDepth, Queue: queueNames[kind], Depth: depth,
		Err: fmt.Errorf("membership: %w: %s has %d", ErrQueueDeep, queueNames[kind], depth)})
}

// handleSentBroadcasts handles the broadcasts with notify that have left their queues.
func (c *Cluster) handleSentBroadcasts(now time.Time) {
	q := &c.broadcasts.queues
	for f, ok := q[queueIntent].NextFinished(); ok; f, ok = q[queueIntent].NextFinished() {
		c.onIntentSent(now, f)
	}
	for _, ok := q[queueEvent].NextFinished(); ok; _, ok = q[queueEvent].NextFinished() {
		c.events.inFlight--
	}
	for _, ok := q[queueQuery].NextFinished(); ok; _, ok = q[queueQuery].NextFinished() {
		c.broadcasting--
	}
}
