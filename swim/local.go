package swim

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
)

// localMember is the state of the member that this node runs.
type localMember struct {
	metaID     broadcast.ID // broadcast of the last SetMeta; 0: none is pending
	leaveID    broadcast.ID // broadcast of the local leave; 0: none is pending
	alive      bool         // in the table
	leaving    bool
	ackPayload []byte
	ackBuf     [ackBufBytes]byte // initial memory of ackPayload
	name       []byte            // Config.Name
	nameBuf    [nameBufBytes]byte
	addr       netip.AddrPort
	versions   Versions
	formKept   bool // keepForm has changed addr
	// formerAddrs are the addresses before the last calls of SetAddr, the latest first.
	formerAddrs [formerAddrsMax]netip.AddrPort
	// updatedUntil is the time until which a further update waits for the next gossip round.
	updatedUntil int64
}

// Longer names and payloads are allocated separately.
const (
	nameBufBytes = 40
	ackBufBytes  = 88
)

// addLocal adds the local member to the table, alive with incarnation 1.
func (n *Node) addLocal(meta []byte) {
	member, info := n.names.intern(n.cfg.Name, n.local.addr, meta, n.local.versions)
	n.self = member
	n.set(member, newRecord(info, 1, Alive))
	is := n.names.info(info)
	if n.cfg.Population == nil {
		n.broadcastAlive(is, 1, false)
	}
	n.stats.AliveApplied++
	n.out.event(Event{Kind: EventJoin, Info: is})
}

// SetMeta announces new metadata of at most MetaBytesMax bytes with a new incarnation.
// EventMetaBroadcast follows when it has been broadcast, or immediately if there are no other
// members. It is not sent for a SetMeta that a later one replaced. SetMeta fails with ErrTooLarge
// or ErrLeaving; then nothing has changed.
func (n *Node) SetMeta(now time.Time, meta []byte) error {
	switch {
	case len(meta) > MetaBytesMax:
		return fmt.Errorf("swim: metadata: %w (%d > %d bytes)", ErrTooLarge, len(meta), MetaBytesMax)
	case n.local.leaving:
		return fmt.Errorf("swim: metadata: %w", ErrLeaving)
	}
	n.beginInput(now)
	n.local.metaID = n.updateLocal(meta)
	n.endInput()
	return nil
}

// formerAddrsMax is the number of previous local addresses that the node recognises. Alive messages
// with one of them are outdated, not a name conflict. A host that changes networks may have two or
// three addresses within seconds.
const formerAddrsMax = 4

// SetAddr announces a new address with a new incarnation. Members that still reach the node at the
// old address treat this as a name conflict until a probe of the old address fails. SetAddr fails
// with ErrAddress or ErrLeaving; then nothing has changed.
func (n *Node) SetAddr(now time.Time, addr netip.AddrPort) error {
	switch {
	case !addr.Addr().IsValid():
		return fmt.Errorf("swim: %w", ErrAddress)
	case n.local.leaving:
		return fmt.Errorf("swim: address: %w", ErrLeaving)
	}
	if n.local.addr.Addr().Is4In6() { // keep the form
		addr = netip.AddrPortFrom(netip.AddrFrom16(addr.Addr().As16()), addr.Port())
	}
	n.beginInput(now)
	copy(n.local.formerAddrs[1:], n.local.formerAddrs[:])
	n.local.formerAddrs[0], n.local.addr = n.local.addr, addr
	n.repeatLocal()
	n.endInput()
	return nil
}

// keepForm announces the local IPv4 address with as many bytes as in known, the address under which
// another member knows this one. memberlist compares the bytes: after a restart, it would take the
// other form for a name conflict, and report the member as failed. The form changes only once, as
// members may know different ones.
func (n *Node) keepForm(known netip.AddrPort) {
	if n.local.formKept || n.local.leaving || known == n.local.addr || !SameAddr(known, n.local.addr) {
		return
	}
	n.local.formKept, n.local.addr = true, known
	n.repeatLocal()
}

// repeatLocal announces the local member with its present metadata. A pending SetMeta is reported
// when this has been broadcast.
func (n *Node) repeatLocal() {
	awaited := n.local.metaID != 0
	id := n.updateLocal(n.infoOf(n.self).Meta)
	if awaited {
		n.local.metaID = id
	}
}

// updateLocal stores meta with the next incarnation and broadcasts it.
func (n *Node) updateLocal(meta []byte) broadcast.ID {
	r := n.table.Get(n.self)
	was := n.names.info(r.info())
	_, info := n.names.intern(n.cfg.Name, n.local.addr, meta, n.local.versions)
	if info == r.info() {
		n.names.release(info)
	}
	incarnation := nextIncarnation(r.incarnation())
	n.set(n.self, newRecord(info, incarnation, Alive))
	is := n.names.info(info)
	n.local.metaID = 0 // an earlier SetMeta is not reported
	push := n.gossip.queue.Push
	if n.now < n.local.updatedUntil && n.forwards() && n.others() > 0 {
		// All members forward each version that they get, so one in each round is enough.
		push = n.gossip.queue.PushRepeated
	}
	n.local.updatedUntil = n.now + int64(n.cfg.GossipInterval)
	id, err := push(is.Name, n.encodeAlive(is, incarnation), true)
	if err != nil {
		n.stats.BroadcastRefused++
	}
	n.stats.AliveApplied++
	if string(was.Meta) != string(is.Meta) || !SameAddr(was.Addr, is.Addr) {
		n.out.event(Event{Kind: EventUpdate, Info: is})
	}
	return id
}

// isFormer reports whether a was an address of the local member.
func (l *localMember) isFormer(a netip.AddrPort) bool {
	return slices.ContainsFunc(l.formerAddrs[:], func(f netip.AddrPort) bool {
		return f.IsValid() && SameAddr(f, a)
	})
}

// SetAckPayload sets the payload of acks to direct pings. The node keeps b.
func (n *Node) SetAckPayload(b []byte) { n.local.ackPayload = b }

// AckPayload returns the payload set by SetAckPayload. Its memory may be reused for the next one.
func (n *Node) AckPayload() []byte { return n.local.ackPayload }

// aliveSelf handles an alive message about the local member. It refutes the message unless it is
// identical to the last announcement.
func (n *Node) aliveSelf(r record, c *aliveClaim) {
	info := n.names.info(r.info())
	if c.incarnation == r.incarnation() && SameAddr(c.addr, info.Addr) &&
		bytes.Equal(c.meta, info.Meta) && c.versions == info.Versions {
		n.stats.AliveSelfSame++
		return
	}
	n.refute(c.incarnation, TypeAlive, c.name)
}

// refute broadcasts the local member with a higher incarnation than that of a false or outdated
// message. Incarnations saturate: no message can exceed the largest one, and messages that carry it
// are rejected.
func (n *Node) refute(incarnation uint32, message MessageType, accuser string) {
	r := n.table.Get(n.self)
	n.set(n.self, r.with(Alive, nextIncarnation(max(r.incarnation(), incarnation))))
	n.probes.health.adjust(1)
	n.stats.Refutations++
	n.broadcastAlive(n.infoOf(n.self), n.table.Get(n.self).incarnation(), false)
	n.out.event(Event{Kind: EventRefuted, Info: n.infoOf(n.self), Message: message, FromName: accuser})
}

// correct replies to a suspect or dead message about an earlier incarnation of the local member
// with its alive message. The sender has missed the refutation, and may be checking this member.
func (n *Node) correct(sender netip.AddrPort, member, incarnation uint32) {
	current := n.table.Get(n.self).incarnation()
	if member == n.self && incarnation < current && !n.local.leaving && !n.cfg.Variant.RefutationsEqual {
		n.addMessage(n.out.packet(sender), n.encodeAlive(n.infoOf(n.self), current))
	}
}

// nextIncarnation returns i+1, or i if it is the largest incarnation.
func nextIncarnation(i uint32) uint32 {
	if i == math.MaxUint32 {
		return i
	}
	return i + 1
}

// Leave announces that the local member leaves and marks it left in the table. EventLeft follows
// when this has been broadcast, or immediately if there are no other members. The node continues to
// respond, probe and gossip until its driver stops. It cannot return. Further calls have no effect.
func (n *Node) Leave(now time.Time) {
	if n.local.leaving {
		return
	}
	n.beginInput(now)
	n.local.leaving = true
	r := n.table.Get(n.self)
	n.dead(n.self, failureReport{incarnation: r.incarnation(), from: n.local.name, local: true})
	n.endInput()
}

// notifyBroadcasts reports that the last leave or metadata update has been broadcast. A later
// broadcast about the local member that replaced it contains the same information.
func (n *Node) notifyBroadcasts() {
	if n.local.leaveID == 0 && n.local.metaID == 0 {
		return
	}
	for f, ok := n.gossip.queue.NextFinished(); ok; f, ok = n.gossip.queue.NextFinished() {
		switch f.ID {
		case n.local.leaveID:
			n.notifyLeft()
		case n.local.metaID:
			n.notifyMetaBroadcast()
		}
	}
	if n.local.leaveID != 0 && !n.HasGossipTarget() { // all other members have departed
		n.notifyLeft()
	}
	if n.local.metaID != 0 && !n.HasGossipTarget() {
		n.notifyMetaBroadcast()
	}
}

func (n *Node) notifyMetaBroadcast() {
	n.local.metaID = 0
	n.out.event(Event{Kind: EventMetaBroadcast, Info: n.infoOf(n.self)})
}

func (n *Node) notifyLeft() {
	n.local.leaveID = 0
	n.out.event(Event{Kind: EventLeft, Info: n.infoOf(n.self)})
}
