package swim

import (
	"math"
	"net/netip"
)

// contacts stores when other members sent a message or were probed.
type contacts struct {
	next      uint64                   // number of entries ever added to latest
	last      uint32                   // member of the latest entry
	latest    [contactsMax]contactTime // ring buffer
	startedAt int64                    // first use of small; counts as a probe of all members
	small     []contactTimes           // by member index, only in small clusters
	aliases   map[uint32]netip.Addr    // second addresses of members
}

// contactsMax is the number of recent contacts that are stored. A member receives two messages per
// probe interval on average, and a suspicion lasts 4 intervals, or 16 in a cluster of 10,000
// members.
const contactsMax = 64

const (
	// stalestMax is the largest number of other members for which contact times of all members are
	// stored.
	stalestMax = contactsMax / 2
	// stalestCapMax bounds the search for the member with the oldest contact, if the interner holds
	// many more names than the table.
	stalestCapMax = 4 * stalestMax
	// unprobedWeight is the number of intervals without a probe that count as much as one interval
	// without contact.
	unprobedWeight = 4
)

// contactTime is the time at which a member sent a packet.
type contactTime struct {
	at     int64
	member uint32
}

// contactTimes are the times of the last packet from a member and of its last probe, or
// beginningOfTime.
type contactTimes struct{ received, probed int64 } // beginningOfTime: never

// note stores a contact. Consecutive contacts with the same member use one entry.
func (c *contacts) note(member uint32, now int64) {
	if c.next == 0 || c.last != member {
		c.next++
		c.last = member
	}
	c.latest[(c.next-1)%contactsMax] = contactTime{now, member}
}

// lastContact returns the time of the last packet from a member, or beginningOfTime if it is not
// stored.
func (c *contacts) lastContact(member uint32) int64 {
	for i := c.next; i > 0 && i+contactsMax > c.next; i-- {
		if h := &c.latest[(i-1)%contactsMax]; h.member == member {
			return h.at
		}
	}
	return beginningOfTime
}

// times returns the contact times of a member in a small cluster.
func (c *contacts) times(member uint32) *contactTimes {
	for int(member) >= len(c.small) {
		c.small = append(c.small, contactTimes{beginningOfTime, beginningOfTime})
	}
	return &c.small[member]
}

// rank orders the members of a small cluster. The lowest is probed first.
func (c *contacts) rank(member uint32) int64 {
	m := c.times(member)
	return max(m.received, m.probed) + max(m.probed, c.startedAt)/unprobedWeight
}

// probesStalest reports whether the node probes the member with the oldest contact first.
func (n *Node) probesStalest() bool {
	return n.others() <= stalestMax && n.table.Cap() <= stalestCapMax && n.cfg.ProbeStalest
}

// noteContact stores that a member itself has sent a packet.
func (n *Node) noteContact(member uint32) {
	n.absence.confirm(member)
	n.contacts.note(member, n.now)
	if n.probesStalest() {
		n.contacts.times(member).received = n.now
	}
}

// overdueContact reports whether a member of a small cluster has been silent for longer than usual.
// Each member sends this node two packets in as many probe intervals as there are other members:
// its own probe and an ack.
func (n *Node) overdueContact(member uint32) bool {
	if !n.probesStalest() {
		return false
	}
	usual := int64(n.others()) * int64(n.cfg.ProbeInterval) / 2
	return n.now-n.contacts.times(member).received >= usual
}

// stalest returns the member of a small cluster to probe next: the one with the oldest contact, or
// first if no other is older. A failed member sends nothing, so all members soon probe it, and it
// is found about one interval earlier than with a random order.
//
// Members that send often are probed too, because only a probe measures the round-trip time. A
// suspect is not probed twice within a round; otherwise it would receive all probes until its
// suspicion ends.
func (n *Node) stalest(first uint32) uint32 {
	if n.contacts.startedAt == 0 {
		n.contacts.startedAt = n.now
	}
	round := int64(n.others()) * int64(n.cfg.ProbeInterval)
	at := n.contacts.rank(first)
	if n.recentlyProbed(first, round) {
		at = math.MaxInt64
	}
	for member := range n.table.Cap() {
		if r := n.table.Get(member); !r.known() || r.status() > Suspect || member == n.self {
			continue
		}
		if rank := n.contacts.rank(member); rank < at && !n.recentlyProbed(member, round) {
			first, at = member, rank
		}
	}
	return first
}

// recentlyProbed reports whether a member is suspect and was probed within the last round. The
// probe has already informed it about the suspicion.
func (n *Node) recentlyProbed(member uint32, round int64) bool {
	s := n.suspicions.byMember[member]
	if s == nil {
		return false
	}
	probed := n.contacts.times(member).probed
	return probed >= s.start && n.now-probed < round
}

// recentContact reports whether a member sent a packet within the minimum suspicion timeout. Other
// members cannot have suspected a failed member and declared it dead in that time, so checks do not
// delay the detection of real failures.
func (n *Node) recentContact(member uint32) bool {
	least := n.cfg.suspicionMin(n.table.Len())
	return n.now-n.contacts.lastContact(member) <= int64(least)
}

// isSentBy reports whether a packet from this address can come from the member itself.
func (n *Node) isSentBy(member uint32, info *Info, from netip.AddrPort) bool {
	if sameHost(info.Addr.Addr(), from) {
		return true
	}
	alias, ok := n.contacts.aliases[member]
	return ok && sameHost(alias, from)
}

// noteAlias stores a second address of a member.
func (n *Node) noteAlias(member uint32, info *Info, a netip.Addr) {
	if member != n.self && n.isAt(member, info) {
		put(&n.contacts.aliases, member, a)
	}
}

// forget deletes what is known about the address of a member.
func (c *contacts) forget(member uint32) { delete(c.aliases, member) }
