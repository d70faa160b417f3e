package roster

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"serf/broadcast"
	"serf/eventbus"
)

// remembered is a member that had departed when this run began.
type remembered struct {
	member *eventbus.Member // without versions
	since  int64            // when it departed, or was first missed; negative before the start
	seen   int64            // when it was last known to be a member, or longAgo
	ltime  uint64           // of the last intent
	// hasTags is false for a member from a snapshot without tags.
	hasTags bool
	// isPresumed reports that no member is known to have seen it fail: a snapshot had no time of
	// its departure, or it was a suspect or unconfirmed at a peer.
	isPresumed bool
	// isPrivate reports that the cluster does not list it, but may only have forgotten it. It is
	// still contacted, and blocks a change of the keys.
	isPrivate bool
	// isOwn reports that the local snapshot had it at the start.
	isOwn bool
	// wasPrivate reports that the local snapshot had it as private at the start.
	wasPrivate bool
	// isRecorded reports that the snapshot has since, or is about to get it.
	isRecorded bool
	// isRecordedPrivate is what the snapshot has for isPrivate. If the snapshot lacked that, a
	// pruned member would return to all hosts after the next power cut.
	isRecordedPrivate bool
	// hasExpiredWhileDown reports that it is private only because of the time between two runs. The
	// wall clock may be wrong about that, so peers get the member and decide: see Memory.adopt.
	hasExpiredWhileDown bool
}

func (x *remembered) hasFailed() bool { return x.member.Status == eventbus.StatusFailed }

// failedSum returns the share of x in rememberedSet.failedSum.
func (x *remembered) failedSum() uint64 {
	if !x.hasFailed() || x.isPrivate {
		return 0
	}
	return broadcast.Mix(broadcast.Hash(x.member.Name))
}

// rememberedSet stores remembered members, and what is derived from them. The zero value is empty.
type rememberedSet struct {
	byName map[string]*remembered
	// byAddr has the names of the members that are from the snapshot, or presumed. Some may have
	// been removed or have moved.
	byAddr map[netip.AddrPort][]string
	// sorted is the last result of list, or nil after an addition. It may have removed members.
	sorted    []*remembered
	failedSum uint64 // of the failed members that are not private, as in tableSums
	version   uint64 // increases with each addition, removal, and change of a status or of isPrivate
}

func (s *rememberedSet) len() int { return len(s.byName) }

// find returns the named member, or nil.
func (s *rememberedSet) find(name string) *remembered { return s.byName[name] }

// put adds x, or replaces the member of that name.
func (s *rememberedSet) put(x *remembered) {
	name, addr := x.member.Name, x.member.Addr
	s.remove(name)
	if s.byName == nil {
		s.byName = make(map[string]*remembered)
		s.byAddr = make(map[netip.AddrPort][]string)
	}
	s.byName[name] = x
	s.sorted = nil
	if (x.isOwn || x.isPresumed) && !slices.Contains(s.byAddr[addr], name) {
		s.byAddr[addr] = append(s.byAddr[addr], name)
	}
	s.failedSum += x.failedSum()
	s.version++
}

// remove removes the named member and returns it, or nil if there is none.
func (s *rememberedSet) remove(name string) *remembered {
	x := s.byName[name]
	if x == nil {
		return nil
	}
	delete(s.byName, name)
	s.failedSum -= x.failedSum()
	s.version++
	if len(s.byName) == 0 { // maps do not shrink, and most runs remember nothing after the join
		*s = rememberedSet{version: s.version}
	}
	return x
}

func (s *rememberedSet) setPrivate(x *remembered, isPrivate bool) {
	if x.isPrivate != isPrivate {
		s.change(x, x.member, isPrivate)
	}
}

func (s *rememberedSet) setStatus(x *remembered, status eventbus.Status) {
	s.change(x, withStatus(x.member, status), x.isPrivate)
}

func (s *rememberedSet) change(x *remembered, m *eventbus.Member, isPrivate bool) {
	s.failedSum -= x.failedSum()
	x.member = m
	x.isPrivate = isPrivate
	s.failedSum += x.failedSum()
	s.version++
}

// list returns all members sorted by name. The slice is immutable, so a loop over it may change
// the set.
func (s *rememberedSet) list() []*remembered {
	switch {
	case s.sorted == nil && len(s.byName) > 0:
		s.sorted = slices.SortedFunc(maps.Values(s.byName), func(a, b *remembered) int {
			return cmp.Compare(a.member.Name, b.member.Name)
		})
	case len(s.sorted) > len(s.byName):
		s.sorted = slices.DeleteFunc(slices.Clone(s.sorted), func(x *remembered) bool {
			return s.byName[x.member.Name] == nil
		})
	}
	return s.sorted
}

// at returns the members at addr that are from the snapshot, or presumed.
func (s *rememberedSet) at(addr netip.AddrPort) (members []*remembered) {
	for _, name := range s.byAddr[addr] {
		if x := s.byName[name]; x != nil && x.member.Addr == addr {
			members = append(members, x)
		}
	}
	return members
}
