package roster

import (
	"time"

	"serf/eventbus"
)

// This file has what views and other parts read of the remembered members.

// Absence is what is known about a remembered or private member, in addition to its Member.
type Absence struct {
	// Since is when the member failed or left. If no member has seen that, as after a power cut, it
	// is when the member was first missed.
	Since time.Time
	// TagsUnknown reports that the member is from a snapshot without tags, such as those of
	// HashiCorp Serf. A filter on tags cannot select it.
	TagsUnknown bool
}

// Absent holds the members that have been absent since the start. It is immutable.
type Absent struct {
	// Remembered holds those that the cluster lists, and Private the other failed ones. Both are
	// sorted by name.
	Remembered, Private []*eventbus.Member
	// Absences has an entry for each member of the two lists.
	Absences map[string]Absence
}

// Absent returns the remembered members. Until a peer has been heard, all of them are private.
func (m *Memory) Absent() Absent {
	if m.members.len() == 0 {
		m.absent = nil
		return Absent{}
	}
	if m.absent == nil || m.absentVersion != m.Version() {
		m.absent = m.newAbsent()
		m.absentVersion = m.Version()
	}
	return *m.absent
}

func (m *Memory) newAbsent() *Absent {
	a := &Absent{Absences: make(map[string]Absence, m.members.len())}
	for _, x := range m.members.list() {
		switch {
		case m.isCurrent && !x.isPrivate:
			a.Remembered = append(a.Remembered, x.member)
		case x.hasFailed() && x.member.Name != "":
			a.Private = append(a.Private, x.member)
		default:
			continue
		}
		a.Absences[x.member.Name] = Absence{Since: m.env.Time(x.since), TagsUnknown: !x.hasTags}
	}
	return a
}

// All returns the remembered members including the private ones, sorted by name. There are none
// until a peer has been heard.
func (m *Memory) All() (members []*eventbus.Member) {
	if !m.isCurrent {
		return nil
	}
	for _, x := range m.members.list() {
		if x.member.Name != "" {
			members = append(members, x.member)
		}
	}
	return members
}

// IsLost reports whether the named member is remembered as failed.
func (m *Memory) IsLost(name string) bool {
	x := m.members.find(name)
	return x != nil && x.hasFailed()
}

// Version increases with every change of what Absent, All and IsLost return.
func (m *Memory) Version() uint64 {
	if m.isCurrent {
		return m.members.version + 1
	}
	return m.members.version
}

// generation is Version, but also increases with every change of the watch.
func (m *Memory) generation() uint64 { return m.Version() + m.watchChanges }

// sum returns a hash of the watch, and of the failed members that are in the view.
func (m *Memory) sum() uint64 {
	sum := m.watch.id
	if m.hasAsked {
		sum++ // the list may never arrive, so the sum must differ from that of any watch
	}
	if m.isCurrent {
		sum += m.members.failedSum
	}
	return sum
}
