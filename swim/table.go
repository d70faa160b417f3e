package swim

import (
	"slices"

	"serf/swim/paged"
)

// record is the state of one member in 8 bytes:
//
//	identity index  30 bits   0: the member is unknown
//	status           2 bits
//	incarnation     32 bits
type record uint64

func newRecord(info, incarnation uint32, s Status) record {
	return record(info)<<34 | record(s)<<32 | record(incarnation)
}

func (r record) known() bool { return r != 0 }

func (r record) info() uint32 { return uint32(r >> 34) }

func (r record) status() Status { return Status(r >> 32 & 3) }

func (r record) incarnation() uint32 { return uint32(r) }

func (r record) with(s Status, incarnation uint32) record {
	return newRecord(r.info(), incarnation, s)
}

// table holds the record of each member by its index in the Interner.
//
// Invariant, checked by the model test: len is the number of records that are not zero, and count
// contains the same number by status.
type table struct {
	records paged.Table[record]
	len     int
	cap     uint32
	count   [4]int   // members by status
	sum     uint64   // see Node.Sum
	retired []uint32 // identities that the next View may still need
}

// Get returns the record with member index i, or zero.
func (t *table) Get(i uint32) record {
	if r := t.records.At(i); r != nil {
		return *r
	}
	return 0
}

// Set stores r at member index i. A zero r removes the member.
func (t *table) Set(i uint32, r record) {
	old := t.Get(i)
	if old == r {
		return
	}
	switch {
	case old == 0:
		t.len++
	case r == 0:
		t.len--
	}
	if old != 0 {
		t.count[old.status()]--
	}
	if r != 0 {
		t.count[r.status()]++
	}
	t.cap = max(t.cap, i+1)
	*t.records.Edit(i) = r
}

// Len returns the number of members in the table. This includes the local member and departed
// members that have not been reaped. All formulas use it as the cluster size.
func (t *table) Len() int { return t.len }

// Cap returns a number above all member indexes that were ever in use.
func (t *table) Cap() uint32 { return t.cap }

// share returns a copy-on-write copy of t.
func (t *table) share() table {
	return table{records: t.records.Share(), len: t.len, cap: t.cap, count: t.count, sum: t.sum}
}

// Lookup returns the state of the named member.
func (n *Node) Lookup(name string) (MemberState, bool) {
	member, ok := n.names.find(name)
	if !ok {
		return MemberState{}, false
	}
	r := n.table.Get(member)
	return n.state(r), r.known()
}

// lookup returns the index and record of the named member. The record is zero if it is unknown.
func (n *Node) lookup(name []byte) (member uint32, r record) {
	member, ok := n.names.findBytes(name)
	if !ok {
		return 0, 0
	}
	return member, n.table.Get(member)
}

// infoOf returns the Info of a known member.
func (n *Node) infoOf(member uint32) *Info { return n.names.info(n.table.Get(member).info()) }

// state returns r as a MemberState.
func (n *Node) state(r record) MemberState {
	if !r.known() {
		return MemberState{}
	}
	return MemberState{Info: n.names.info(r.info()), Incarnation: r.incarnation(), Status: r.status()}
}

// isAt reports whether the member with this index still has the name and address of info. An index
// is reused after its member was removed, and a member may return at another address while a ping
// to the old one is open.
func (n *Node) isAt(member uint32, info *Info) bool {
	r := n.table.Get(member)
	if !r.known() {
		return false
	}
	is := n.names.info(r.info())
	return is == info || is.Name == info.Name && SameAddr(is.Addr, info.Addr)
}

// others returns the number of other members that are alive or suspect.
func (n *Node) others() int {
	others := n.table.count[Alive] + n.table.count[Suspect]
	if n.local.alive {
		others--
	}
	return others
}

// set stores the record of a member and releases the identity of the old one. The new identity must
// already be counted as used by the table.
func (n *Node) set(member uint32, r record) {
	old := n.table.Get(member)
	n.otherVersions += n.speaksOther(r) - n.speaksOther(old)
	n.table.sum += n.names.hash(r) - n.names.hash(old)
	n.streams.pending = n.streams.pending || r.status() >= Dead // the node witnesses another member
	if old.known() && old.info() != r.info() {
		n.retire(old.info())
	}
	if member == n.self {
		n.local.alive = r.known() && r.status() == Alive
	}
	n.acks.noteStatus(member, old, r)
	if r.status() != Suspect {
		n.absence.confirm(member)
	}
	n.table.Set(member, r)
	n.views.generation++
}

// speaksOther returns 1 if r is a member with other protocol versions than the local one, and 0 if
// not.
func (n *Node) speaksOther(r record) int {
	if r.known() && n.names.info(r.info()).Versions != n.local.versions {
		return 1
	}
	return 0
}

// drawsPerMember is the number of random draws for each wanted member. In a large table with many
// eligible members, they suffice and the rest of the table is not searched.
const drawsPerMember = 4

// choose appends up to k different random members for which eligible returns true, at most
// selectMax. If fewer are eligible, it appends all of them. eligible must be a pure function.
func (n *Node) choose(dst []uint32, k int, eligible func(member uint32, r record) bool) []uint32 {
	span := n.table.Cap()
	k = min(k, selectMax)
	first := len(dst)
	for range drawsPerMember * k {
		if len(dst)-first == k {
			return dst
		}
		member := n.rng.Uint32N(span)
		r := n.table.Get(member)
		if r.known() && eligible(member, r) && !slices.Contains(dst[first:], member) {
			dst = append(dst, member)
		}
	}
	return n.chooseRest(dst, first, k, eligible)
}

// chooseRest completes choose if the random draws found too few members. It searches the whole
// table and keeps a uniform sample (reservoir sampling).
func (n *Node) chooseRest(dst []uint32, first, k int, eligible func(member uint32, r record) bool) []uint32 {
	chosen := len(dst)
	seen, room := 0, k-(chosen-first)
	for member := range n.table.Cap() {
		r := n.table.Get(member)
		if !r.known() || !eligible(member, r) || slices.Contains(dst[first:chosen], member) {
			continue
		}
		seen++
		if len(dst)-chosen < room {
			dst = append(dst, member)
		} else if i := n.rng.IntN(seen); i < room {
			dst[chosen+i] = member
		}
	}
	tail := dst[chosen:] // the sample is uniform, but its order is not
	n.rng.Shuffle(len(tail), func(i, j int) { tail[i], tail[j] = tail[j], tail[i] })
	return dst
}

// chooseAcked is like choose, but prefers members that have acked a probe if most members have not.
func (n *Node) chooseAcked(dst []uint32, k int, eligible func(member uint32, r record) bool) []uint32 {
	if n.mostlyUnacked() {
		chosen := n.choose(dst, k, func(member uint32, r record) bool {
			return !n.isUnacked(member) && eligible(member, r)
		})
		if len(chosen) > len(dst) {
			return chosen
		}
	}
	return n.choose(dst, k, eligible)
}
