package table

import (
	"cmp"
	"slices"
)

// This file lets the tables of a simulation share their lists of members. That saves memory and
// time, and does not change what a table contains.

// IsShared reports whether other tables may have the same Interner.
func (t *Table) IsShared() bool { return t.names.lists.enabled }

// listMembers returns the members of the next View. A table with its own Interner derives them from
// its previous list. The tables of a simulation gather them from their records instead. That costs
// more, but they need not keep a list each.
func (t *Table) listMembers() []MemberState {
	if !t.IsShared() {
		return t.refresh()
	}
	members := t.names.lists.buffer(t.Len())
	for _, member := range t.names.index.All(t.names.name) {
		if r := t.Get(member); r.Known() {
			members = append(members, t.State(r))
		}
	}
	members, t.isViewCommon = t.names.lists.share(members)
	return members
}

// ForgetView releases a view that no other node has in common, and shares equal table pages with
// other nodes.
func (t *Table) ForgetView() {
	t.records.Unify(&t.names.pages, func(r *Record) uint64 { return uint64(*r) })
	if !t.isViewCommon {
		t.views.latest = nil
	}
}

// listsMax is the number of member lists that an Interner shares. While an update spreads, some
// nodes have applied it and others have not.
const listsMax = 8

// sharedList is a list of members that several nodes have in common.
type sharedList struct {
	members      []MemberState
	inspected    bool  // the fields below are set
	sameVersions bool  // all members have the same protocol versions
	notAlive     []int // indexes of members that are not alive
}

// inspect sets the derived fields when the list is first merged.
func (l *sharedList) inspect() {
	if l.inspected {
		return
	}
	l.inspected, l.sameVersions = true, true
	for i := range l.members {
		l.sameVersions = l.sameVersions && l.members[i].Info.Versions == l.members[0].Info.Versions
		if l.members[i].Status != Alive {
			l.notAlive = append(l.notAlive, i)
		}
	}
}

// sharedLists stores the latest lists of members, so that nodes with equal tables use a single
// list. It is not used by an Interner for one node.
type sharedLists struct {
	enabled bool
	list    [listsMax]sharedList
	next    int
	buf     []MemberState
}

// buffer returns a slice for n members, to be passed to share.
func (l *sharedLists) buffer(n int) []MemberState {
	l.buf = slices.Grow(l.buf[:0], n)
	return l.buf
}

// share returns the stored list that equals members, and whether it existed before. The caller may
// modify members afterwards.
func (l *sharedLists) share(members []MemberState) (kept []MemberState, common bool) {
	l.buf = members[:0]
	for i := range l.list {
		if slices.Equal(l.list[i].members, members) {
			return l.list[i].members, true
		}
	}
	made := sharedList{members: slices.Clone(members)}
	l.list[l.next] = made
	l.next = (l.next + 1) % listsMax
	return made.members, false
}

// find returns the entry of a stored list, or nil.
func (l *sharedLists) find(members []MemberState) *sharedList {
	for i := range l.list {
		if sameList(l.list[i].members, members) {
			l.list[i].inspect()
			return &l.list[i]
		}
	}
	return nil
}

// sameList reports whether a and b are the same slice.
func sameList(a, b []MemberState) bool { return len(a) == len(b) && len(a) > 0 && &a[0] == &b[0] }

// Identical reports whether members is the very slice of the current View, and all of them have the
// same protocol versions. If so, it returns the positions of the local member and of those that are
// not alive.
func (t *Table) Identical(members []MemberState) (self int, notAlive []int, ok bool) {
	view := t.views.latest
	if view == nil || view.Generation != t.views.generation || !sameList(members, view.Members) {
		return 0, nil, false
	}
	same := t.names.lists.find(members)
	if same == nil || !same.sameVersions {
		return 0, nil, false
	}
	self, _ = slices.BinarySearchFunc(members, t.Name(t.self), func(m MemberState, name string) int {
		return cmp.Compare(m.Info.Name, name)
	})
	return self, same.notAlive, true
}

// Cursor iterates over the member list of a table in parallel with that of a peer, to find equal
// entries without a lookup.
type Cursor struct {
	self string // name of the local member
	rest []MemberState
}

// Walk returns a Cursor. It is empty if the table has no current list, or no other table shares its
// Interner.
func (t *Table) Walk() Cursor {
	if !t.names.lists.enabled || t.views.latest == nil || t.views.latest.Generation != t.views.generation {
		return Cursor{}
	}
	return Cursor{t.Name(t.self), t.views.latest.Members}
}

// Unchanged reports whether m is another alive member that the node already knew in the same state
// when the walk began. m must follow the previous one in the order of names. Changes since then do
// not make m new.
func (w *Cursor) Unchanged(m *MemberState) bool {
	for len(w.rest) > 0 && w.rest[0].Info != m.Info && w.rest[0].Info.Name < m.Info.Name {
		w.rest = w.rest[1:]
	}
	return len(w.rest) > 0 && w.rest[0] == *m && m.Status == Alive && m.Info.Name != w.self
}
