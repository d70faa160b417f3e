package swim

import (
	"net/netip"
	"slices"

	"serf/broadcast"
	"serf/swim/internal/gossip"
	"serf/swim/internal/table"
)

// sender is the role that builds packets, and gossips the queued broadcasts.
type sender struct {
	*shared
	digester Digester // nil: no digests
}

// sendPing adds a packet that contains a ping. More messages can be appended.
func (sn *sender) sendPing(info *Info, sequence uint32, digest []byte) *Effect {
	e := sn.env.Out.PacketTo(info)
	e.Batch.Body = sn.encodePing(e.Batch.Body, sequence, info.Name, digest)
	e.EndMessage()
	return e
}

// encodePing appends a ping for the named member.
func (sn *sender) encodePing(dst []byte, sequence uint32, name string, digest []byte) []byte {
	return AppendPing(dst, &Ping{
		Sequence: sequence, Node: []byte(name), Source: sn.env.Addr(), SourceNode: sn.env.NameBytes(), Digest: digest,
	})
}

// sendAck adds a packet that contains an ack. When the local member has left, it adds the leave, so
// that departure checks end immediately.
func (sn *sender) sendAck(to netip.AddrPort, checksum bool, m *Ack) *Effect {
	e := sn.env.Out.Packet(to)
	e.Checksum = checksum
	e.Batch.Body = AppendAck(e.Batch.Body, m)
	e.EndMessage()
	if sn.env.IsLeaving() {
		e.Batch.Body = AppendDead(e.Batch.Body, &DeadMessage{
			Incarnation: sn.table.Get(sn.table.Self()).Incarnation(), Node: sn.env.NameBytes(), From: sn.env.NameBytes(),
		})
		e.EndMessage()
	}
	return e
}

// sendNack reports to a requester that its target has not acked.
func (sn *sender) sendNack(to netip.AddrPort, sequence uint32) {
	e := sn.env.Out.Packet(to)
	e.Batch.Body = AppendNack(e.Batch.Body, &Nack{Sequence: sequence})
	e.EndMessage()
	sn.addBroadcasts(e)
}

// addMessage adds a message to a packet, unless it is empty or does not fit.
func (sn *sender) addMessage(e *Effect, message []byte) {
	if len(message) > 0 && len(message)+gossip.PartOverhead <= sn.gossip.Room(&e.Batch) {
		e.Batch.Body = append(e.Batch.Body, message...)
		e.EndMessage()
	}
}

// addBroadcasts fills e with broadcasts, except those that wait to be forwarded.
func (sn *sender) addBroadcasts(e *Effect) {
	if sn.gossip.HasBroadcasts() {
		sn.gossip.Fill(&e.Batch, sn.table.Len(), sn.table.Others() == 0)
	}
}

// Digester adds digests of the state to probes, so that members notice when they differ. The node
// does not interpret the bytes. Both methods must not change any state, and are called during
// inputs.
type Digester interface {
	// AppendRequest appends the field Digest of a probe's ping.
	AppendRequest(dst []byte) []byte
	// AppendDigest appends the field Digest of the ack for a ping with that request.
	AppendDigest(dst, request []byte) []byte
}

// SetDigester makes probes request digests, and acks contain them. Each ack that the target of a
// probe sends is then reported by EventDigest.
func (n *Node) SetDigester(d Digester) { n.send.digester = d }

// digestRequest returns the field Digest of a probe's ping. It is valid until the next digest.
func (sn *sender) digestRequest() []byte {
	if sn.digester == nil {
		return nil
	}
	sn.cfg.Directory.digest = sn.digester.AppendRequest(sn.cfg.Directory.digest[:0])
	return sn.cfg.Directory.digest
}

// digestFor returns the field Digest of an ack. It is valid until the next digest. Members that
// send no request, such as those of HashiCorp Serf, get none.
func (sn *sender) digestFor(request []byte) []byte {
	if sn.digester == nil || len(request) == 0 {
		return nil
	}
	sn.cfg.Directory.digest = sn.digester.AppendDigest(sn.cfg.Directory.digest[:0], request)
	return sn.cfg.Directory.digest
}

// Attach adds the messages of q, each starting with TypeUser, to outgoing packets, after the node's
// own broadcasts and those of queues attached before. After a Push to q, call HandleDeadline to
// schedule gossip.
func (n *Node) Attach(q *broadcast.Queue) { n.gossip.Attach(q) }

// SetRepaired reports whether all members repair what they have missed, by comparing digests. If
// so, joins and updates of other members are only forwarded, and not repeated. Messages about
// failures are always repeated: they occur when packets are lost and members are missing.
func (n *Node) SetRepaired(repaired bool) { n.gossip.SetRepaired(repaired) }

// Repaired reports whether a broadcast that digests cover is safe once a peer has it.
func (n *Node) Repaired() bool { return n.gossip.Repaired() }

// RelaysOnce reports whether a broadcast of another member that digests cover should be pushed to q
// without repetitions. This is not the case during packet loss.
func (n *Node) RelaysOnce(q *broadcast.Queue) bool { return n.gossip.RelaysOnce(q) }

// push queues a broadcast about a member. Validate ensures that all messages fit into a packet; if
// one does not, it is counted.
func (sn *sender) push(name string, message []byte, notify bool) broadcast.ID {
	id, err := sn.queue.Push(name, message, notify)
	if err != nil {
		sn.env.Stats.BroadcastRefused++
	}
	return id
}

// relayAlive queues an alive message about another member.
func (sn *sender) relayAlive(info *Info, incarnation uint32, isRefutation bool) {
	if isRefutation || !sn.gossip.RelaysOnce(sn.queue) {
		sn.broadcastAlive(info, incarnation, false)
	} else if sn.queue.PushOnce(info.Name, sn.encodeAlive(info, incarnation)) != nil {
		sn.env.Stats.BroadcastRefused++
	}
}

// broadcastAlive queues an alive message under the member's name, where it replaces older messages
// about the member.
func (sn *sender) broadcastAlive(info *Info, incarnation uint32, notify bool) broadcast.ID {
	return sn.push(info.Name, sn.encodeAlive(info, incarnation), notify)
}

// encodeAlive returns an alive message, which is valid until the next message is encoded.
func (sn *sender) encodeAlive(info *Info, incarnation uint32) []byte {
	m := AliveMessage{
		Incarnation: incarnation, Node: []byte(info.Name), Addr: info.Addr, Meta: info.Meta,
		Versions: info.Versions[:],
	}
	sn.scratch.message = AppendAlive(sn.scratch.message[:0], &m)
	return sn.scratch.message
}

// armGossip arms the timer if there are broadcasts and targets.
func (sn *sender) armGossip() {
	if !sn.gossip.HasBroadcasts() || sn.blocked.gossip || !sn.hasTarget() {
		return
	}
	if at, ok := sn.gossip.Deadline(sn.env.Now(), sn.env.Timers.Armed(TimerGossip), sn.env.Rand()); ok {
		sn.env.Timers.Arm(TimerGossip, at)
	}
}

// fireGossip forwards new broadcasts and repeats earlier ones, as far as each is due.
func (sn *sender) fireGossip() {
	sn.env.Stats.GossipRounds++
	if sn.gossip.StartRound(sn.env.Now()) {
		sn.sendRound()
	}
	if sn.gossip.StartForward(sn.env.Now()) {
		sn.forward()
	}
}

// sendRound sends broadcasts to random members. Each packet is filled separately.
func (sn *sender) sendRound() {
	sn.scratch.members = sn.peers.Selector.ChooseGossipTargets(sn.scratch.members[:0], sn.cfg.GossipNodes, sn.isTarget)
	for _, member := range sn.scratch.members {
		e := sn.env.Out.PacketTo(sn.table.InfoOf(member))
		sn.addBroadcasts(e)
		if e.Batch.Len() == 0 {
			sn.env.Out.Drop()
			return
		}
		sn.env.Stats.GossipPackets++
	}
}

// forward sends one packet of new broadcasts to all its targets.
func (sn *sender) forward() {
	targets := sn.forwardTargets()
	sn.scratch.members = targets
	copies := 0 // only those count that will be forwarded further
	for _, member := range targets {
		if sn.table.Get(member).Status() != Dead {
			copies++
		}
	}
	var first broadcast.Batch
	for i, member := range targets {
		e := sn.env.Out.PacketTo(sn.table.InfoOf(member))
		if i == 0 {
			sn.gossip.FillNew(&e.Batch, sn.table.Len(), max(1, copies))
			first = e.Batch
		} else {
			e.Batch.Body, e.Batch.Sizes = append(e.Batch.Body, first.Body...), append(e.Batch.Sizes, first.Sizes...)
		}
		sn.env.Stats.GossipPackets++
	}
}

// forwardTargets returns the successors and random members. These include members that have just
// failed: they may still receive, and most broadcasts are not repeated.
func (sn *sender) forwardTargets() []uint32 {
	next := sn.peers.Selector.Successors(sn.scratch.members[:0], gossip.Successors)
	return sn.peers.Selector.ChooseGossipTargets(next, max(1, sn.cfg.GossipNodes-1), func(member uint32, r table.Record) bool {
		return !slices.Contains(next, member) && sn.isTarget(member, r)
	})
}

// hasTarget reports whether any member receives gossip.
func (sn *sender) hasTarget() bool { return sn.peers.Departed.HasGossipTarget(sn.env.Now()) }

func (sn *sender) isTarget(member uint32, r table.Record) bool {
	return sn.peers.Departed.IsGossipTarget(sn.env.Now(), member, r)
}
