package serf

import (
	"maps"
	"net"

	"serf/agent"
)

// MemberStatus is the status of a [Member].
type MemberStatus int

// Statuses of a member. No listed member has StatusNone. Programs store these numbers.
const (
	StatusNone MemberStatus = iota
	StatusAlive
	StatusLeaving
	StatusLeft
	StatusFailed
)

// String returns "none", "alive", "leaving", "left" or "failed".
func (s MemberStatus) String() string {
	return nameOf(int(s), "none", "alive", "leaving", "left", "failed")
}

// nameOf returns the name of a constant that counts from 0, or "unknown".
func nameOf(value int, names ...string) string {
	if value < 0 || value >= len(names) {
		return "unknown"
	}
	return names[value]
}

// Member is a copy of the state of a member. The caller may modify it; for Tags and Addr, see
// [Serf.Members]. Programs serve it as JSON, so the names and the order of its fields are fixed.
type Member struct {
	Name   string
	Addr   net.IP
	Port   uint16
	Tags   map[string]string // never nil
	Status MemberStatus
	// The range of versions of the gossip protocol that the member supports, and the one it uses.
	ProtocolMin, ProtocolMax, ProtocolCur uint8
	// The range of versions of the Serf protocol that the member supports, and the one it uses.
	DelegateMin, DelegateMax, DelegateCur uint8
}

func copyMember(m *agent.Member) Member {
	tags, v := maps.Clone(m.Tags), m.Versions
	if tags == nil {
		tags = map[string]string{}
	}
	return Member{
		Name: m.Name, Addr: m.Addr.Addr().Unmap().AsSlice(), Port: m.Addr.Port(),
		Tags: tags, Status: MemberStatus(m.Status),
		ProtocolMin: v[0], ProtocolMax: v[1], ProtocolCur: v[2],
		DelegateMin: v[3], DelegateMax: v[4], DelegateCur: v[5],
	}
}

func copyMembers(members []*agent.Member) []Member {
	copies := make([]Member, len(members))
	for i, m := range members {
		copies[i] = copyMember(m)
	}
	return copies
}
