package roster

import (
	"cmp"
	"net/netip"
	"slices"

	"serf/eventbus"
	"serf/swim"
)

// This file has what other parts read of the table.

// Member returns the named member, or nil if it is unknown.
func (t *Table) Member(name string) *eventbus.Member {
	if r := t.find(name); r != nil {
		return r.member
	}
	return nil
}

// ID returns the number of the named member.
func (t *Table) ID(name string) (id uint32, known bool) {
	if r := t.find(name); r != nil {
		return r.id, true
	}
	return 0, false
}

// Probed returns the number of the member that has the number hint in the failure detector, and the
// member itself if it has failed. It is fast enough for each ack.
func (t *Table) Probed(hint uint32, name string) (id uint32, failed *eventbus.Member, local, known bool) {
	id, known = t.names.findHint(hint, name)
	if !known {
		return 0, nil, false, false
	}
	r := t.at(id)
	if r != nil && t.failed > 0 && r.member.Status == eventbus.StatusFailed {
		failed = r.member
	}
	return id, failed, id == t.localID, r != nil
}

// All iterates over all members, sorted by name.
func (t *Table) All(yield func(*eventbus.Member) bool) {
	for r := range t.each {
		if !yield(r.member) {
			return
		}
	}
}

// List returns all members sorted by name. The slice is immutable.
func (t *Table) List() []*eventbus.Member {
	if t.listed != nil && len(t.listedStale) == 0 {
		return t.listed
	}
	list := t.shared.findList(&t.records)
	if list == nil {
		list = t.newList()
		t.shared.addList(&t.records, list)
	}
	t.listed, t.listedStale = list, t.listedStale[:0]
	return list
}

// newList returns a new slice with all members, if possible a corrected copy of the last one.
func (t *Table) newList() []*eventbus.Member {
	if t.listed == nil {
		list := make([]*eventbus.Member, 0, t.count)
		for r := range t.each {
			list = append(list, r.member)
		}
		return list
	}
	list := slices.Clone(t.listed)
	byName := func(m *eventbus.Member, name string) int { return cmp.Compare(m.Name, name) }
	for _, id := range t.listedStale {
		m := t.at(id).member
		i, _ := slices.BinarySearchFunc(list, m.Name, byName)
		list[i] = m
	}
	return list
}

// Len returns the number of members in all statuses.
func (t *Table) Len() int { return t.count }

// Failed returns the number of failed members.
func (t *Table) Failed() int { return t.failed }

// Leaving returns the number of leaving members.
func (t *Table) Leaving() int { return t.leaving }

// Present returns the number of alive and leaving members.
func (t *Table) Present() int { return t.count - t.failed - t.left }

// IsPresent reports whether the named member is alive or leaving.
func (t *Table) IsPresent(name string) bool {
	r := t.find(name)
	return r != nil && (r.member.Status == eventbus.StatusAlive || r.member.Status == eventbus.StatusLeaving)
}

// OthersAlive reports whether there is an alive member besides the local one. With leaving, members
// that are leaving count too.
func (t *Table) OthersAlive(leaving bool) bool {
	n, local := t.Present(), t.find(t.local)
	if !leaving {
		n -= t.leaving
	}
	localIsAlive := local != nil && local.member.Status == eventbus.StatusAlive
	localIsLeaving := local != nil && local.member.Status == eventbus.StatusLeaving
	countsLocal := localIsAlive || (leaving && localIsLeaving)
	if countsLocal {
		n--
	}
	return n > 0
}

// LeavingSince returns the members that began to leave at the given time, or earlier.
func (t *Table) LeavingSince(since int64) (members []*eventbus.Member) {
	for r := range t.each {
		if r.member.Status == eventbus.StatusLeaving && t.departures[r.id].since <= since {
			members = append(members, r.member)
		}
	}
	return members
}

// HasAddr reports whether a member in any status has the address.
func (t *Table) HasAddr(addr netip.AddrPort) bool {
	for r := range t.each {
		if swim.SameAddr(r.member.Addr, addr) {
			return true
		}
	}
	return false
}

// LTime returns the Lamport time of the last intent about the named member, which must be known.
func (t *Table) LTime(name string) uint64 { return t.ltime(t.find(name)) }

// Sums returns hashes of the last intents of the alive and leaving members, and of the failed ones.
// Those include the remembered ones and the watch, so that push/pulls follow if a peer knows better.
func (t *Table) Sums() (intents uint64, failed uint32) {
	return t.sums.intents, uint32(t.sums.failed + t.memory.sum())
}

// Generation increases with every change of a member, a remembered member or the watch.
func (t *Table) Generation() uint64 { return t.generation + t.memory.generation() }

// Memory returns the remembered members.
func (t *Table) Memory() *Memory { return &t.memory }

// TakeChanges returns the member events since the last call, and the Lamport times of the join
// intents that the local member must gossip. The slices are valid until the table changes.
func (t *Table) TakeChanges() (changes []Change, announced []uint64) {
	changes, announced = t.changes, t.announced
	t.changes, t.announced = t.changes[:0], t.announced[:0]
	return changes, announced
}

// Intents returns the number of stored intents about unknown members.
func (t *Table) Intents() int { return len(t.intents) }
