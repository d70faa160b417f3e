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
func (t *Table) Absent() Absent {
	m := &t.memory
	if len(m.byName) == 0 {
		return Absent{}
	}
	if m.absent == nil {
		m.absent = t.newAbsent()
	}
	return *m.absent
}

func (t *Table) newAbsent() *Absent {
	a := &Absent{Absences: make(map[string]Absence, len(t.memory.byName))}
	for _, x := range t.rememberedList() {
		switch {
		case t.memory.isCurrent && !x.isPrivate:
			a.Remembered = append(a.Remembered, x.member)
		case x.member.Status == eventbus.StatusFailed && x.member.Name != "":
			a.Private = append(a.Private, x.member)
		default:
			continue
		}
		a.Absences[x.member.Name] = Absence{Since: t.env.Time(x.since), TagsUnknown: !x.hasTags}
	}
	return a
}

// AllRemembered returns the remembered members including the private ones, sorted by name. There
// are none until a peer has been heard.
func (t *Table) AllRemembered() (members []*eventbus.Member) {
	if !t.memory.isCurrent {
		return nil
	}
	for _, x := range t.rememberedList() {
		if x.member.Name != "" {
			members = append(members, x.member)
		}
	}
	return members
}

// IsLost reports whether the named member is remembered as failed.
func (t *Table) IsLost(name string) bool {
	x := t.memory.byName[name]
	return x != nil && x.member.Status == eventbus.StatusFailed
}

// MemoryVersion increases with every change of the remembered members.
func (t *Table) MemoryVersion() uint64 { return t.memory.version }
