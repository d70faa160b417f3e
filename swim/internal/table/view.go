package table

import (
	"slices"
	"strings"

	"serf/swim/paged"
)

// View is an immutable snapshot of the member table. Any goroutine may read it.
type View struct {
	// Generation grows with each change of the table.
	Generation uint64
	// Members contains all members in any state, including the local one, sorted by name.
	Members []MemberState
}

// views holds the last View and the data from which the next one is derived.
type views struct {
	generation uint64
	latest     *View
	shared     bool                // other nodes have the same list of members
	table      paged.Table[Record] // the records in latest
}

// retiredMax is the number of released identities that are kept for the next View.
const retiredMax = 1024

// View returns the current table. It reuses the last View if nothing has changed. Push/pulls
// contain the same Members slice, so it must not be modified.
func (t *Table) View() *View {
	if t.views.latest != nil && t.views.latest.Generation == t.views.generation {
		return t.views.latest
	}
	next := &View{Generation: t.views.generation}
	if t.names.lists.enabled {
		next.Members, t.views.shared = t.gather()
	} else {
		next.Members = t.refresh()
	}
	t.views.latest = next
	return next
}

// Generation returns the Generation that the next View will have.
func (t *Table) Generation() uint64 { return t.views.generation }

// Compact releases the identities that were kept for the next View, if there are many.
func (t *Table) Compact() {
	if len(t.retired) > retiredMax {
		t.View()
	}
}

// gather returns all members, and whether other nodes have the same list. It costs more than
// refresh but needs no previous list. In large simulations this saves a list for each node.
func (t *Table) gather() (members []MemberState, common bool) {
	members = t.names.lists.buffer(t.Len())
	for _, member := range t.names.index.All(t.names.name) {
		if r := t.Get(member); r.Known() {
			members = append(members, t.State(r))
		}
	}
	return t.names.lists.share(members)
}

// ForgetView releases a view that no other node has in common, and shares equal table pages with
// other nodes.
func (t *Table) ForgetView() {
	t.records.Unify(&t.names.pages, func(r *Record) uint64 { return uint64(*r) })
	if !t.views.shared {
		t.views.latest = nil
	}
}

// change is a member whose record differs from that in the last view.
type change struct {
	name string
	is   Record
}

// refresh applies the changes since the last view to its list of members.
func (t *Table) refresh() []MemberState {
	var old []MemberState
	if t.views.latest != nil {
		old = t.views.latest.Members
	}
	var changes []change
	for i := range t.records.Changes(&t.views.table) {
		changes = append(changes, change{name: t.names.name(i), is: t.Get(i)})
	}
	slices.SortFunc(changes, func(a, b change) int { return strings.Compare(a.name, b.name) })
	merged := make([]MemberState, 0, t.Len())
	for _, c := range changes {
		for len(old) > 0 && old[0].Info.Name < c.name {
			merged = append(merged, old[0])
			old = old[1:]
		}
		if len(old) > 0 && old[0].Info.Name == c.name {
			old = old[1:]
		}
		if c.is.Known() {
			merged = append(merged, t.State(c.is))
		}
	}
	merged = append(merged, old...)
	t.views.table = t.records.Share()
	for _, info := range t.retired {
		t.names.release(info)
	}
	t.retired = t.retired[:0]
	return merged
}

// retire releases the identity of a record that was replaced. If the next View is derived from the
// last one, the identity is released afterwards, because the changes are found by member index and
// need the name.
func (t *Table) retire(info uint32) {
	if t.views.latest == nil || t.names.lists.enabled {
		t.names.release(info)
		return
	}
	t.retired = append(t.retired, info)
}
