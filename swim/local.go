package swim

import (
	"bytes"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
	"serf/swim/internal/gossip"
	"serf/swim/internal/table"
)

// announcer is the role that speaks for the local member: it announces changes and refutes what is
// false.
type announcer struct {
	*shared
	send *gossip.Sender

	metaID   broadcast.ID // broadcast of the last SetMeta; 0: none is pending
	leaveID  broadcast.ID // broadcast of the local leave; 0: none is pending
	formKept bool         // keepForm has changed the address
	// formerAddrs are the addresses before the last calls of SetAddr, the latest first.
	formerAddrs [formerAddrsMax]netip.AddrPort
	// updatedUntil is the time until which a further update waits for the next gossip round.
	updatedUntil int64
}

// join announces the local member, unless the others know it from the start.
func (an *announcer) join() {
	self := an.table.InfoOf(an.table.Self())
	if an.cfg.Population == nil {
		an.send.BroadcastAlive(self, 1, false)
	}
	an.env.Stats.AliveApplied++
	an.env.Out.Event(Event{Kind: EventJoin, Info: self})
}

// restartGossip replaces all queued broadcasts by one about the local member. After an absence,
// they may be wrong.
func (an *announcer) restartGossip() {
	if an.env.IsLeaving() {
		return
	}
	an.queue.Clear()
	self := an.table.State(an.table.Get(an.table.Self()))
	id := an.send.BroadcastAlive(self.Info, self.Incarnation, an.metaID != 0)
	if an.metaID != 0 {
		an.metaID = id
	}
}

// SetMeta announces new metadata of at most MetaBytesMax bytes with a new incarnation.
// EventMetaBroadcast follows when it has been broadcast, or immediately if there are no other
// members. It is not sent for a SetMeta that a later one replaced. SetMeta fails with ErrTooLarge
// or ErrLeaving; then nothing has changed.
func (n *Node) SetMeta(now time.Time, meta []byte) error {
	switch {
	case len(meta) > MetaBytesMax:
		return fmt.Errorf("swim: metadata: %w (%d > %d bytes)", ErrTooLarge, len(meta), MetaBytesMax)
	case n.env.IsLeaving():
		return fmt.Errorf("swim: metadata: %w", ErrLeaving)
	}
	n.beginInput(now)
	n.announcer.setMeta(meta)
	n.endInput()
	return nil
}

func (an *announcer) setMeta(meta []byte) { an.metaID = an.updateLocal(meta) }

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
	case n.env.IsLeaving():
		return fmt.Errorf("swim: address: %w", ErrLeaving)
	}
	n.beginInput(now)
	n.announcer.setAddr(addr)
	n.endInput()
	return nil
}

func (an *announcer) setAddr(addr netip.AddrPort) {
	if an.env.Addr().Addr().Is4In6() { // keep the form
		addr = netip.AddrPortFrom(netip.AddrFrom16(addr.Addr().As16()), addr.Port())
	}
	copy(an.formerAddrs[1:], an.formerAddrs[:])
	an.formerAddrs[0] = an.env.Addr()
	an.env.SetAddr(addr)
	an.repeatLocal()
}

// keepForm announces the local IPv4 address with as many bytes as in known, the address under which
// another member knows this one. memberlist compares the bytes: after a restart, it would take the
// other form for a name conflict, and report the member as failed. The form changes only once, as
// members may know different ones.
func (an *announcer) keepForm(known netip.AddrPort) {
	if an.formKept || an.env.IsLeaving() || known == an.env.Addr() || !SameAddr(known, an.env.Addr()) {
		return
	}
	an.formKept = true
	an.env.SetAddr(known)
	an.repeatLocal()
}

// repeatLocal announces the local member with its present metadata. A pending SetMeta is reported
// when this has been broadcast.
func (an *announcer) repeatLocal() {
	awaited := an.metaID != 0
	id := an.updateLocal(an.table.InfoOf(an.table.Self()).Meta)
	if awaited {
		an.metaID = id
	}
}

// updateLocal stores meta with the next incarnation and broadcasts it.
func (an *announcer) updateLocal(meta []byte) broadcast.ID {
	r := an.table.Get(an.table.Self())
	was := an.table.Info(r)
	incarnation := nextIncarnation(r.Incarnation())
	info := Info{Name: an.env.Name(), Addr: an.env.Addr(), Meta: meta, Versions: an.env.Versions()}
	an.peers.NoteChange(an.table.Put(&info, Alive, incarnation))
	is := an.table.InfoOf(an.table.Self())
	an.metaID = 0 // an earlier SetMeta is not reported
	push := an.queue.Push
	if an.env.Now() < an.updatedUntil && an.send.Forwards() && an.table.Others() > 0 {
		// All members forward each version that they get, so one in each round is enough.
		push = an.queue.PushRepeated
	}
	an.updatedUntil = an.env.Now() + int64(an.cfg.GossipInterval)
	id, err := push(is.Name, an.send.EncodeAlive(is, incarnation), true)
	if err != nil {
		an.env.Stats.BroadcastRefused++
	}
	an.env.Stats.AliveApplied++
	if string(was.Meta) != string(is.Meta) || !SameAddr(was.Addr, is.Addr) {
		an.env.Out.Event(Event{Kind: EventUpdate, Info: is})
	}
	return id
}

// isFormer reports whether a was an address of the local member.
func (an *announcer) isFormer(a netip.AddrPort) bool {
	return slices.ContainsFunc(an.formerAddrs[:], func(f netip.AddrPort) bool {
		return f.IsValid() && SameAddr(f, a)
	})
}

// SetAckPayload sets the payload of acks to direct pings. The node keeps b.
func (n *Node) SetAckPayload(b []byte) { n.pings.SetAckPayload(b) }

// AckPayload returns the payload set by SetAckPayload. Its memory may be reused for the next one.
func (n *Node) AckPayload() []byte { return n.pings.AckPayload() }

// aliveSelf handles an alive message about the local member. It refutes the message unless it is
// identical to the last announcement.
func (an *announcer) aliveSelf(r table.Record, c *aliveClaim) {
	info := an.table.Info(r)
	if c.incarnation == r.Incarnation() && SameAddr(c.addr, info.Addr) &&
		bytes.Equal(c.meta, info.Meta) && c.versions == info.Versions {
		an.env.Stats.AliveSelfSame++
		return
	}
	an.refute(c.incarnation, TypeAlive, c.name)
}

// refute broadcasts the local member with a higher incarnation than that of a false or outdated
// message. Incarnations saturate: no message can exceed the largest one, and messages that carry it
// are rejected.
func (an *announcer) refute(incarnation uint32, message MessageType, accuser string) {
	r := an.table.Get(an.table.Self())
	an.peers.NoteChange(an.table.Self(), an.table.SetStatus(an.table.Self(), Alive, nextIncarnation(max(r.Incarnation(), incarnation))))
	an.health.Adjust(1)
	an.env.Stats.Refutations++
	an.send.BroadcastAlive(an.table.InfoOf(an.table.Self()), an.table.Get(an.table.Self()).Incarnation(), false)
	an.env.Out.Event(Event{Kind: EventRefuted, Info: an.table.InfoOf(an.table.Self()), Message: message, FromName: accuser})
}

// correct replies to a suspect or dead message about an earlier incarnation of the local member
// with its alive message. The sender has missed the refutation, and may be checking this member.
func (an *announcer) correct(sender netip.AddrPort, member, incarnation uint32) {
	current := an.table.Get(an.table.Self()).Incarnation()
	if member == an.table.Self() && incarnation < current && !an.env.IsLeaving() && !an.cfg.Variant.RefutationsEqual {
		an.send.AddMessage(an.env.Out.Packet(sender), an.send.EncodeAlive(an.table.InfoOf(an.table.Self()), current))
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
	if n.env.IsLeaving() {
		return
	}
	n.beginInput(now)
	n.env.Leave()
	r := n.table.Get(n.table.Self())
	n.judge.dead(n.table.Self(), failureReport{incarnation: r.Incarnation(), from: n.env.NameBytes(), local: true})
	n.endInput()
}

// notifyBroadcasts reports that the last leave or metadata update has been broadcast. A later
// broadcast about the local member that replaced it contains the same information.
func (an *announcer) notifyBroadcasts() {
	if an.leaveID == 0 && an.metaID == 0 {
		return
	}
	for f, ok := an.queue.NextFinished(); ok; f, ok = an.queue.NextFinished() {
		switch f.ID {
		case an.leaveID:
			an.notifyLeft()
		case an.metaID:
			an.notifyMetaBroadcast()
		}
	}
	if an.leaveID != 0 && !an.send.HasTarget() { // all other members have departed
		an.notifyLeft()
	}
	if an.metaID != 0 && !an.send.HasTarget() {
		an.notifyMetaBroadcast()
	}
}

func (an *announcer) notifyMetaBroadcast() {
	an.metaID = 0
	an.env.Out.Event(Event{Kind: EventMetaBroadcast, Info: an.table.InfoOf(an.table.Self())})
}

func (an *announcer) notifyLeft() {
	an.leaveID = 0
	an.env.Out.Event(Event{Kind: EventLeft, Info: an.table.InfoOf(an.table.Self())})
}

// awaitLeave sends EventLeft when the given broadcast has finished.
func (an *announcer) awaitLeave(id broadcast.ID) { an.leaveID = id }
