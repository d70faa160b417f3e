package swim

import (
	"net/netip"

	"serf/swim/internal/effect"
	"serf/swim/internal/ping"
	"serf/swim/internal/table"
)

// Interner lets the nodes of a simulation store names, identities and buffers once. It is not safe
// for concurrent use.
type Interner struct {
	names   *table.Interner
	effects effect.Pool
	digest  ping.DigestBuffer
}

// NewInterner returns an empty interner for several nodes.
func NewInterner() *Interner { return &Interner{names: table.NewInterner(true)} }

// NewPopulation returns a population of the given members, all alive with incarnation 1.
func (d *Interner) NewPopulation(members []Info) *Population { return d.names.NewPopulation(members) }

// Lookup returns the state of the named member.
func (n *Node) Lookup(name string) (MemberState, bool) { return n.table.Lookup(name) }

// View returns the current table. It reuses the last View if nothing has changed. Push/pulls
// contain the same Members slice, so it must not be modified.
func (n *Node) View() *View { return n.table.View() }

// Generation returns the Generation that the next View will have.
func (n *Node) Generation() uint64 { return n.table.Generation() }

// IsUnconfirmed reports whether a member may have departed while this node was out of contact.
// Push/pulls do not contain it until another member or an ack confirms that it is alive.
func (n *Node) IsUnconfirmed(name string) bool { return n.peers.Absence.IsUnconfirmed(name) }

// Claimed returns the address of the last rejected claim to a name: that of another member, or of
// the same one after it moved.
func (n *Node) Claimed(name string) (addr netip.AddrPort, ok bool) {
	return n.judge.Claimed(name)
}

// Sum returns a hash of the names, addresses, metadata and incarnations of all members that are
// alive or suspect. It differs from that of all other nodes while the table may be outdated.
//
// A host that resumes after a suspension needs a push/pull to confirm its members, even if nothing
// has changed. The difference causes that push/pull.
func (n *Node) Sum() uint64 {
	if n.peers.Absence.IsUnsynced() {
		return n.table.Sum() + n.table.LocalSum()
	}
	return n.table.Sum()
}

// RangeOf returns the range of a member, from 0 to ranges − 1.
func RangeOf(name string, ranges int) int { return table.RangeOf(name, ranges) }

// CanRepairRanges reports whether the table is complete except for what digests show. After an
// absence, the node needs whole push/pulls.
func (n *Node) CanRepairRanges() bool {
	return !n.peers.Absence.IsUnsynced() && n.peers.Absence.Unconfirmed() == 0 && !n.env.IsLeaving()
}

// AddRangeSums adds the part of each member in Sum to the element of its range.
func (n *Node) AddRangeSums(sums []uint64) { n.table.AddRangeSums(sums) }

// RangeMembers returns the members, also departed ones, of the ranges that are selected.
func (n *Node) RangeMembers(selected []bool) (members []MemberState) {
	return n.table.RangeMembers(selected)
}

// Health returns the local health score. 0 is healthy.
func (n *Node) Health() int { return n.health.Score() }
