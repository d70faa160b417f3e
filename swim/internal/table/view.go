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
	members    []MemberState       // the last result of refresh, or nil
	table      paged.Table[Record] // the records in members
}

// retiredMax is the number of released identities that are kept for the next View.
const retiredMax = 1024

// View returns the current table. It reuses the last View if nothing has changed. Push/pulls
// contain the same Members slice, so it must not be modified.
func (t *Table) View() *View {
	if t.views.latest != nil && t.views.latest.Generation == t.views.generation {
		return t.views.latest
	}
	t.views.latest = &View{Generation: t.views.generation, Members: t.listMembers()}
	return t.views.latest
}

// Generation returns the Generation that the next View will have.
func (t *Table) Generation() uint64 { return t.views.generation }

// Compact releases the identities that were kept for the next View, if there are many.
func (t *Table) Compact() {
	if len(t.retired) > retiredMax {
		t.View()
	}
}

// change is a member whose record differs from that in the last view.
type change struct {
	name string
	is   Record
}

// refresh applies the changes since the last view to its list of members.
func (t *Table) refresh() []MemberState {
	old := t.views.members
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
	t.views.members, t.views.table = merged, t.records.Share()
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
	if t.views.members == nil {
		t.names.release(info)
		return
	}
	t.retired = append(t.retired, info)
}
