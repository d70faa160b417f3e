package sim

import (
	"cmp"
	"time"

	"serf/membership"
	"serf/swim"
)

// statsInterval is the interval at which the checkers receive the stats of all hosts.
const statsInterval = time.Second

// seen is the state of a host that the checkers saw last.
type seen struct {
	view       *membership.View
	detector   *swim.View
	clocks     Clocks
	synced     bool          // see SawSync
	behind     time.Duration // see checker.Host.Behind
	firstClock uint64        // the floorOf the first peer, or 0
	joining    []int         // the targets of the Join commands in progress
	valueSum   uint64        // of its shared values
	// If there is only a tracer, these replace detector.
	generation uint64
	known      []Known // by host
}

// compareWallClock notes that a push/pull or a reply from the host peer may carry its time of day.
func (h *host) compareWallClock(peer int) {
	p := &h.world.hosts[peer]
	h.seen.behind = max(h.seen.behind, p.skew+p.stepped-h.skew-h.stepped)
}

// look passes the changes of the last input to the checkers.
func (h *host) look() {
	if !h.world.watched() || !h.up {
		return
	}
	detectorChanged := h.lookDetector()
	membersChanged := h.lookMembers()
	if detectorChanged || membersChanged {
		h.world.see(Sight{Kind: SawChanged, Host: h.index, Life: h.lives})
	}
	var c Clocks
	c.Member, c.Event, c.Query = h.cluster.LamportTimes()
	if c != h.seen.clocks {
		h.seen.clocks = c
		h.world.see(Sight{Kind: SawClocks, Host: h.index, Life: h.lives, Clocks: c})
	}
}

// lookDetector reports whether the failure detector's table has changed.
func (h *host) lookDetector() bool {
	if len(h.world.watch.checkers) == 0 {
		return h.traceDetector()
	}
	is := h.cluster.DetectorView()
	was := h.seen.detector
	if is == was {
		return false
	}
	h.seen.detector = is
	var before []swim.MemberState
	if was != nil {
		before = was.Members
	}
	merge(before, is.Members,
		func(m *swim.MemberState) string { return m.Info.Name },
		func(a, b *swim.MemberState) {
			if a != nil && b != nil && a.Status == b.Status && a.Incarnation == b.Incarnation {
				return
			}
			member := h.world.byName[cmp.Or(b, a).Info.Name]
			s := Sight{Kind: SawRecord, Host: h.index, Life: h.lives, Member: member, Was: known(a), Late: h.inbox.late}
			if h.world.hosts[member].replacesEntry(a, b) {
				h.world.see(s)
				s.Was = Known{}
			}
			s.Is = known(b)
			h.world.see(s)
		})
	return true
}

// replacesEntry reports whether a peer has replaced the entry of an earlier run of h, which had
// departed at another address. The new run needs no higher incarnation then.
func (h *host) replacesEntry(was, is *swim.MemberState) bool {
	if was == nil || is == nil || was.Status < swim.Dead || is.Incarnation > was.Incarnation {
		return false
	}
	return h.lives > 1 && swim.SameAddr(is.Info.Addr, h.addr()) && !swim.SameAddr(was.Info.Addr, h.addr())
}

// traceDetector is lookDetector without DetectorView, which changes when the member reuses memory,
// and so the order of its random choices. A trace must not change the run.
func (h *host) traceDetector() bool {
	generation := h.cluster.DetectorGeneration()
	if h.seen.generation == generation {
		return false
	}
	h.seen.generation = generation
	if h.seen.known == nil {
		h.seen.known = make([]Known, cap(h.world.hosts))
	}
	for i := range h.world.hosts {
		is := Known{}
		if m, there := h.cluster.Detected(h.world.hosts[i].name); there {
			is = known(&m)
		}
		if was := h.seen.known[i]; was != is {
			h.seen.known[i] = is
			h.world.see(Sight{Kind: SawRecord, Host: h.index, Life: h.lives, Member: i, Was: was, Is: is, Late: h.inbox.late})
		}
	}
	return true
}

func known(m *swim.MemberState) Known {
	if m == nil {
		return Known{}
	}
	return Known{There: true, Status: m.Status, Incarnation: m.Incarnation}
}

// lookMembers reports whether the member table has changed.
func (h *host) lookMembers() bool {
	is, was := h.cluster.View(), h.seen.view
	if is == was {
		return false
	}
	h.seen.view = is
	var before []*membership.Member
	if was != nil {
		before = was.Members
	}
	merge(before, is.Members,
		func(m **membership.Member) string { return (*m).Name },
		func(a, b **membership.Member) {
			from, to := status(a), status(b)
			if from != to {
				name := (*cmp.Or(b, a)).Name
				h.world.see(Sight{Kind: SawStatus, Host: h.index, Life: h.lives, Member: h.world.byName[name], StatusWas: from, StatusIs: to})
			}
		})
	return true
}

func status(m **membership.Member) membership.Status {
	if m == nil {
		return 0
	}
	return (*m).Status
}

// merge compares two lists that are sorted by name. It calls each for every name whose elements
// differ. An element is nil if its list does not have the name.
func merge[T comparable](a, b []T, name func(*T) string, each func(a, b *T)) {
	for len(a) > 0 || len(b) > 0 {
		k := equal(a, b) // skip equal elements, usually nearly all
		a, b = a[k:], b[k:]
		switch {
		case len(a) == 0 && len(b) == 0:
			// The remaining elements were all equal, and the loop ends.
		case len(b) == 0 || (len(a) > 0 && name(&a[0]) < name(&b[0])):
			each(&a[0], nil)
			a = a[1:]
		case len(a) == 0 || name(&b[0]) < name(&a[0]):
			each(nil, &b[0])
			b = b[1:]
		default:
			each(&a[0], &b[0])
			a, b = a[1:], b[1:]
		}
	}
}

// equal returns the length of the common prefix.
func equal[T comparable](a, b []T) (k int) {
	for k < len(a) && k < len(b) && a[k] == b[k] {
		k++
	}
	return k
}

// lookAround passes the stats of all hosts to the checkers, and schedules its next call.
func (w *World) lookAround() {
	var stats membership.Stats
	for i := range w.hosts {
		h := &w.hosts[i]
		if !h.up {
			continue
		}
		stats = h.cluster.Stats()
		w.see(Sight{Kind: SawStats, Host: h.index, Life: h.lives, Stats: &stats, Inbox: h.inbox.arrived})
	}
	w.At(statsInterval, w.lookAround)
}
