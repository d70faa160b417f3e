package gossip

import (
	"slices"

	"serf/broadcast"
	"serf/swim/internal/effect"
	"serf/swim/internal/env"
	"serf/swim/internal/peers"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
	"serf/swim/internal/wire"
)

// Sender fills packets with broadcasts, and sends the gossip rounds.
type Sender struct {
	scheduler
	env     *env.Env
	table   *table.Table
	peers   *peers.Observations
	blocked bool     // see Block
	message []byte   // being encoded
	members []uint32 // chosen at random
}

// Init initializes sn with the queue of broadcasts about members. sn must not be copied afterwards.
func (sn *Sender) Init(cfg Config, e *env.Env, t *table.Table, o *peers.Observations, queue *broadcast.Queue) {
	*sn = Sender{env: e, table: t, peers: o}
	sn.init(cfg, queue)
}

// AddMessage adds a message to a packet, unless it is empty or does not fit.
func (sn *Sender) AddMessage(e *effect.Effect, message []byte) {
	if len(message) > 0 && len(message)+PartOverhead <= sn.room(&e.Batch) {
		e.Batch.Body = append(e.Batch.Body, message...)
		e.EndMessage()
	}
}

// AddBroadcasts fills e with broadcasts, except those that wait to be forwarded.
func (sn *Sender) AddBroadcasts(e *effect.Effect) {
	if sn.hasBroadcasts() {
		sn.fill(&e.Batch, sn.table.Len(), sn.table.Others() == 0)
	}
}

// Push queues a broadcast about a member. Validate ensures that all messages fit into a packet; if
// one does not, it is counted.
func (sn *Sender) Push(name string, message []byte, notify bool) broadcast.ID {
	id, err := sn.queue.Push(name, message, notify)
	if err != nil {
		sn.env.Stats.BroadcastRefused++
	}
	return id
}

// RelayAlive queues an alive message about another member.
func (sn *Sender) RelayAlive(info *table.Info, incarnation uint32, isRefutation bool) {
	if isRefutation || !sn.RelaysOnce(sn.queue) {
		sn.BroadcastAlive(info, incarnation, false)
	} else if sn.queue.PushOnce(info.Name, sn.EncodeAlive(info, incarnation)) != nil {
		sn.env.Stats.BroadcastRefused++
	}
}

// BroadcastAlive queues an alive message under the member's name, where it replaces older messages
// about the member.
func (sn *Sender) BroadcastAlive(info *table.Info, incarnation uint32, notify bool) broadcast.ID {
	return sn.Push(info.Name, sn.EncodeAlive(info, incarnation), notify)
}

// EncodeAlive returns an alive message, which is valid until the next message is encoded.
func (sn *Sender) EncodeAlive(info *table.Info, incarnation uint32) []byte {
	m := wire.AliveMessage{
		Incarnation: incarnation, Node: []byte(info.Name), Addr: info.Addr, Meta: info.Meta,
		Versions: info.Versions[:],
	}
	sn.message = wire.AppendAlive(sn.message[:0], &m)
	return sn.message
}

// Arm arms the timer if there are broadcasts and targets.
func (sn *Sender) Arm() {
	if !sn.hasBroadcasts() || sn.blocked || !sn.HasTarget() {
		return
	}
	if at, ok := sn.deadline(sn.env.Now(), sn.env.Timers.Armed(timer.Gossip), sn.env.Rand()); ok {
		sn.env.Timers.Arm(timer.Gossip, at)
	}
}

// Fire forwards new broadcasts and repeats earlier ones, as far as each is due.
func (sn *Sender) Fire() {
	sn.env.Stats.GossipRounds++
	if sn.startRound(sn.env.Now()) {
		sn.sendRound()
	}
	if sn.startForward(sn.env.Now()) {
		sn.forward()
	}
}

// sendRound sends broadcasts to random members. Each packet is filled separately.
func (sn *Sender) sendRound() {
	sn.members = sn.peers.Selector.ChooseGossipTargets(sn.members[:0], sn.cfg.Targets, sn.isTarget)
	for _, member := range sn.members {
		e := sn.env.Out.PacketTo(sn.table.InfoOf(member))
		sn.AddBroadcasts(e)
		if e.Batch.Len() == 0 {
			sn.env.Out.Drop()
			return
		}
		sn.env.Stats.GossipPackets++
	}
}

// forward sends one packet of new broadcasts to all its targets.
func (sn *Sender) forward() {
	targets := sn.forwardTargets()
	sn.members = targets
	copies := 0 // only those count that will be forwarded further
	for _, member := range targets {
		if sn.table.Get(member).Status() != table.Dead {
			copies++
		}
	}
	var first broadcast.Batch
	for i, member := range targets {
		e := sn.env.Out.PacketTo(sn.table.InfoOf(member))
		if i == 0 {
			sn.fillNew(&e.Batch, sn.table.Len(), max(1, copies))
			first = e.Batch
		} else {
			e.Batch.Body, e.Batch.Sizes = append(e.Batch.Body, first.Body...), append(e.Batch.Sizes, first.Sizes...)
		}
		sn.env.Stats.GossipPackets++
	}
}

// forwardTargets returns the successors and random members. These include members that have just
// failed: they may still receive, and most broadcasts are not repeated.
func (sn *Sender) forwardTargets() []uint32 {
	next := sn.peers.Selector.Successors(sn.members[:0], successors)
	return sn.peers.Selector.ChooseGossipTargets(next, max(1, sn.cfg.Targets-1), func(member uint32, r table.Record) bool {
		return !slices.Contains(next, member) && sn.isTarget(member, r)
	})
}

// HasTarget reports whether any member receives
func (sn *Sender) HasTarget() bool { return sn.peers.Departed.HasGossipTarget(sn.env.Now()) }

func (sn *Sender) isTarget(member uint32, r table.Record) bool {
	return sn.peers.Departed.IsGossipTarget(sn.env.Now(), member, r)
}

// Block stops the rounds, because the last one waits until the driver can send.
func (sn *Sender) Block() { sn.blocked = true }

// Unblock undoes Block, if it was called. With Config.Ticks, the tick of the next round has passed.
func (sn *Sender) Unblock() {
	if sn.blocked && sn.cfg.Ticks && sn.hasBroadcasts() && sn.HasTarget() {
		sn.env.Timers.Disarm(timer.Gossip)
		sn.Fire()
	}
	sn.blocked = false
}
