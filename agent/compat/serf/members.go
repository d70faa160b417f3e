package serf

import (
	"sync/atomic"

	"serf/agent"
)

// memberList translates the views of an agent. It copies each member once for each change, because
// copying the tags for each call takes four times as long as HashiCorp's library, which also shares
// them between calls. The zero value is ready for use.
type memberList struct {
	last atomic.Pointer[translatedView]
}

// translatedView has a copy of each member of view, at the same index. It is immutable, except that
// a program may write into Tags and Addr.
type translatedView struct {
	view    *agent.View
	members []*Member
}

// of returns a new slice with the members of view.
func (l *memberList) of(view *agent.View) []Member {
	t := l.last.Load()
	if t == nil || t.view != view {
		t = translate(view, t)
		l.last.Store(t) // if a concurrent call had a later view, the next call translates it again
	}
	list := make([]Member, len(t.members))
	for i, m := range t.members {
		list[i] = *m
	}
	return list
}

// translate copies the members of view that are not in earlier, which may be nil.
func translate(view *agent.View, earlier *translatedView) *translatedView {
	var known []*agent.Member
	if earlier != nil {
		known = earlier.view.Members
	}
	t := &translatedView{view, make([]*Member, len(view.Members))}
	k := 0 // index in known; both lists are sorted by name
	for i, m := range view.Members {
		for k < len(known) && known[k] != m && known[k].Name < m.Name {
			k++
		}
		if k < len(known) && known[k] == m { // each change creates a new agent.Member
			t.members[i] = earlier.members[k]
			k++
		} else {
			t.members[i] = new(copyMember(m))
		}
	}
	return t
}
