package swim

import (
	"cmp"
	"slices"
)

// Population is a set of members that simulated nodes know from the start. It is immutable. Nodes
// with the same Interner share its memory until their tables change.
type Population struct {
	table    table
	members  []MemberState    // sorted by name
	acked    memberSet        // contains all members
	versions map[Versions]int // number of members by protocol versions
}

// Members returns all members, sorted by name. The slice must not be modified.
func (p *Population) Members() []MemberState { return p.members }

// NewPopulation returns a population of the given members, all alive with incarnation 1.
func (d *Interner) NewPopulation(members []Info) *Population {
	p := &Population{versions: make(map[Versions]int)}
	var all ackHistory
	for i := range members {
		m := &members[i]
		member, info := d.intern(m.Name, m.Addr, m.Meta, m.Versions)
		p.table.Set(member, newRecord(info, 1, Alive))
		p.table.sum += d.hash(newRecord(info, 1, Alive))
		p.members = append(p.members, MemberState{Info: d.info(info), Incarnation: 1, Status: Alive})
		p.versions[m.Versions]++
		all.add(member)
	}
	p.acked = all.acked
	slices.SortFunc(p.members, func(a, b MemberState) int { return cmp.Compare(a.Info.Name, b.Info.Name) })
	p.members, _ = d.lists.share(p.members)
	return p
}

// addPopulation adds the members of p to the table, as if all had acked a probe before. The record
// of the local member is kept.
func (n *Node) addPopulation(p *Population) {
	self := n.table.Get(n.self)
	n.table = p.table.share()
	n.otherVersions = n.table.Len() - p.versions[n.local.versions]
	for member := range n.table.Cap() {
		if r := n.table.Get(member); r.known() {
			n.names.identities[r.info()].users++
		}
	}
	n.acks = ackHistory{acked: slices.Clone(p.acked), live: n.table.Len()}
	n.acks.reset(n.self)
	n.views.generation++
	n.views.latest = &View{Generation: n.views.generation, Members: p.members}
	n.views.shared = true
	if n.table.Get(n.self) == self {
		n.names.release(self.info())
	} else {
		n.set(n.self, self)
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

// mergeIdentical merges a state whose member list is the same slice as that of this node, which is
// common in simulations. Alive members need no comparison then. It returns false without changes
// for any other state.
func (n *Node) mergeIdentical(s *State) bool {
	view := n.views.latest
	if view == nil || view.Generation != n.views.generation || !sameList(s.Members, view.Members) {
		return false
	}
	same := n.names.lists.find(s.Members)
	if same == nil || !same.sameVersions || n.local.leaving {
		return false
	}
	self := n.localPosition(s.Members)
	if first := s.Members[self]; first.Status != Alive || !n.isCompatible(&first) {
		return false
	}
	n.stats.AliveOldIncarnation += uint64(len(s.Members) - len(same.notAlive) - 1)
	others := same.notAlive
	at, _ := slices.BinarySearch(others, self) // not found: the local member is alive
	for _, i := range others[:at] {
		n.mergeMember(&s.Members[i], false)
	}
	n.mergeMember(&s.Members[self], false)
	for _, i := range others[at:] {
		n.mergeMember(&s.Members[i], false)
	}
	return true
}

// localPosition returns the index of the local member in a list of all members.
func (n *Node) localPosition(members []MemberState) int {
	at, _ := slices.BinarySearchFunc(members, n.cfg.Name, func(m MemberState, name string) int {
		return cmp.Compare(m.Info.Name, name)
	})
	return at
}

// viewWalk iterates over the member list of this node in parallel with that of a peer, to find
// equal entries without a lookup.
type viewWalk struct {
	node *Node
	rest []MemberState
}

// walk returns a viewWalk. It is empty if the node has no current list, or no other node shares its
// Interner.
func (n *Node) walk() viewWalk {
	if !n.names.lists.enabled || n.views.latest == nil || n.views.latest.Generation != n.views.generation {
		return viewWalk{}
	}
	return viewWalk{n, n.views.latest.Members}
}

// unchanged reports whether m is another alive member that the node already knew in the same state
// when the walk began. m must follow the previous one in the order of names. Changes since then do
// not make m new.
func (w *viewWalk) unchanged(m *MemberState) bool {
	for len(w.rest) > 0 && w.rest[0].Info != m.Info && w.rest[0].Info.Name < m.Info.Name {
		w.rest = w.rest[1:]
	}
	return len(w.rest) > 0 && w.rest[0] == *m && m.Status == Alive && m.Info.Name != w.node.cfg.Name
}
