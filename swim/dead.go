package swim

import (
	"bytes"
	"errors"
	"net/netip"
	"time"

	"serf/broadcast"
)

// departed stores when members became dead or left. Entries are deleted when a member returns or is
// reaped.
type departed struct {
	since    map[uint32]int64
	reapedAt int64 // time of the last reap
}

// ErrIncarnationJump means that the incarnation of a message is implausibly far above the known
// one.
var ErrIncarnationJump = errors.New("incarnation too far ahead")

// onDead handles a dead message. A leave from the member itself needs no departure check.
func (n *Node) onDead(from netip.AddrPort, b []byte) error {
	m, err := DecodeDead(b)
	if err != nil {
		return n.malformed(err)
	}
	member, ok := n.names.findBytes(m.Node)
	if !ok {
		n.stats.DeadUnknown++
		return nil
	}
	r := n.table.Get(member)
	verified := r.known() && bytes.Equal(m.From, m.Node) && SameAddr(n.names.info(r.info()).Addr, from)
	n.correct(from, member, m.Incarnation)
	n.dead(member, failureReport{incarnation: m.Incarnation, from: m.From, verified: verified})
	return nil
}

// dead applies a dead message to a member. If the sender is the member itself, the member leaves.
func (n *Node) dead(member uint32, a failureReport) {
	r := n.table.Get(member)
	switch {
	case !r.known():
		n.stats.DeadUnknown++
	case a.incarnation < r.incarnation():
		n.stats.DeadOldIncarnation++
	case !n.isPlausible(member, r, &a):
	case r.status() == Dead || r.status() == Left:
		n.stats.DeadRepeated++
	case member == n.self && !n.local.leaving:
		n.refute(a.incarnation, TypeDead, string(a.from))
	case n.needsDepartureCheck(member, r, a):
	case n.toleratesPause(member, a):
	default:
		n.markDeparted(member, r, a)
	}
}

// markDeparted marks an alive or suspect member dead or left and broadcasts this.
func (n *Node) markDeparted(member uint32, r record, a failureReport) {
	info := n.names.info(r.info())
	isSelf := member == n.self
	id := n.broadcastDead(member, a)
	status, verdict := Left, (*Verdict)(nil)
	if string(a.from) != info.Name {
		status, verdict = Dead, n.verdict(member, a)
	}
	if _, ok := n.suspicions.byMember[member]; ok {
		n.cancelSuspicion(member)
	}
	if isSelf {
		n.local.leaveID = id
	}
	put(&n.departed.since, member, n.now)
	n.set(member, r.with(status, a.incarnation))
	n.shortenSuspicions()
	n.stats.DeadApplied++
	n.out.event(Event{Kind: EventLeave, Info: info, Left: status == Left, Verdict: verdict})
	if !isSelf {
		n.checkRejected(info.Name, departure{incarnation: a.incarnation, left: status == Left})
	}
}

// broadcastDead forwards a dead message with its original sender.
func (n *Node) broadcastDead(member uint32, a failureReport) broadcast.ID {
	name := n.names.name(member)
	m := DeadMessage{Incarnation: a.incarnation, Node: []byte(name), From: a.from}
	n.scratch.message = AppendDead(n.scratch.message[:0], &m)
	return n.push(name, n.scratch.message, member == n.self)
}

// reapPause is the minimum time between two searches of a full table.
const reapPause = int64(time.Second)

// armReap arms the timer that reaps departed members if there are no probes. Otherwise members are
// reaped between probe rounds.
func (n *Node) armReap() {
	if n.timers.armed(TimerReap) || n.table.count[Dead]+n.table.count[Left] == 0 ||
		n.cfg.ProbeInterval > 0 && n.others() > 0 {
		return
	}
	if len(n.departed.since) == 1 && n.local.leaving { // the local member is never reaped
		return
	}
	n.timers.arm(TimerReap, n.now+max(int64(n.cfg.GossipToTheDeadTime), reapPause))
}

// reap removes members that have been dead or left for longer than Config.GossipToTheDeadTime. The
// local member is never removed.
func (n *Node) reap() {
	n.departed.reapedAt = n.now
	if len(n.departed.since) == 0 {
		return
	}
	for member := range n.table.Cap() {
		r := n.table.Get(member)
		if r.status() < Dead || member == n.self ||
			n.now-n.departed.since[member] <= int64(n.cfg.GossipToTheDeadTime) {
			continue
		}
		info := n.names.info(r.info())
		d := departure{incarnation: r.incarnation(), left: r.status() == Left}
		n.checks.reaped.put(info.Name, d, departuresMax)
		delete(n.departed.since, member)
		n.contacts.forget(member)
		n.set(member, 0)
		n.stats.Reaped++
		n.out.event(Event{Kind: EventReaped, Info: info})
	}
}
