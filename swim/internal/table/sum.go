package table

import (
	"net/netip"

	"serf/broadcast"
)

// Sum returns a hash of the names, addresses, metadata and incarnations of all members that are
// alive or suspect.
func (t *Table) Sum() uint64 { return t.sum }

// LocalSum returns the part of the local member in Sum.
func (t *Table) LocalSum() uint64 { return t.names.hash(t.Get(t.self)) }

// hash returns the part of a member in Table.Sum.
func (d *Interner) hash(r Record) uint64 {
	if !r.Known() || !IsLive(r.Status()) {
		// Members reap departed members at different times, so their sums would differ.
		return 0
	}
	return broadcast.Mix(d.identities[r.info()].hash + uint64(r.Incarnation()))
}

// hashInfo returns a hash of an Info that is the same for both forms of an IPv4 address. Each field
// is mixed separately: names and addresses often differ in the same way, and would cancel out.
func hashInfo(name string, addr netip.AddrPort, meta []byte, versions Versions) (h uint64) {
	ip := addr.Addr().As16()
	for _, field := range [...]uint64{
		broadcast.Hash(name), broadcast.Hash(ip[:]), uint64(addr.Port()), broadcast.Hash(meta), broadcast.Hash(versions[:]),
	} {
		h = broadcast.Mix(h + field)
	}
	return h
}

// RangeOf returns the range of a member, from 0 to ranges − 1.
func RangeOf(name string, ranges int) int {
	return int(broadcast.Mix(broadcast.Hash(name)) % uint64(ranges))
}

// AddRangeSums adds the part of each member in Sum to the element of its range.
func (t *Table) AddRangeSums(sums []uint64) {
	for member := range t.Cap() {
		if r := t.Get(member); r.Known() {
			sums[RangeOf(t.names.name(member), len(sums))] += t.names.hash(r)
		}
	}
}

// RangeMembers returns the members, also departed ones, of the ranges that are selected.
func (t *Table) RangeMembers(selected []bool) (members []MemberState) {
	for member := range t.Cap() {
		if r := t.Get(member); r.Known() && selected[RangeOf(t.names.name(member), len(selected))] {
			members = append(members, t.State(r))
		}
	}
	return members
}
