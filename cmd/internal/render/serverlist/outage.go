package serverlist

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// This file keeps servers in the list during an outage of all of them, and while it ends.

// fallback returns the servers to use while the rule lists none.
func (l *List) fallback(now time.Time) []Server {
	if l.listed != nil {
		// Awaited servers are no reason to drop one that has recovered and is only drained.
		l.Last = l.listed
		l.listed = nil
	}
	l.awaited = nil
	sick, isAnyInUse := l.sickTogether()
	if !isAnyInUse {
		// A last server that is only drained probably works, unlike the sick ones.
		return l.Last
	}
	// They are in use. Otherwise a long outage would end with one server: the one that is forgotten
	// last, or that passes its check for a moment.
	for _, s := range sick {
		e := l.Known[s.Name]
		e.listedAt = now
		e.Needed = now
	}
	if len(sick) > 1 {
		l.outageAt = now
		l.awaited = sick
	}
	return sick
}

// sickTogether returns the sick servers that are in l.Last, or have left it shortly before the last
// one failed. If a faulty check takes all of them down, they go one by one, and the last must not
// get all requests.
func (l *List) sickTogether() (sick []Server, isAnyInUse bool) {
	isInUse := make(map[string]bool, len(l.Last))
	for _, s := range l.Last {
		isInUse[s.Name] = true
	}
	isTaken := map[netip.AddrPort]bool{}
	for _, name := range slices.Sorted(maps.Keys(l.Known)) {
		e := l.Known[name]
		if !e.isSick() || isTaken[e.Addr] {
			continue
		}
		isRecent := !e.listedAt.IsZero() && l.listedAt.Sub(e.listedAt) <= togetherWithin
		if isInUse[name] || isRecent {
			sick = append(sick, e.Server)
			isTaken[e.Addr] = true
			isAnyInUse = isAnyInUse || isInUse[name]
		}
	}
	return sick, isAnyInUse
}

// await returns the sick servers that stay in the list although others are listed again. When a
// shared database returns, the servers pass their checks seconds apart, and the first must not get
// all requests.
func (l *List) await(now time.Time, listed []Server) (awaited []Server) {
	if len(l.awaited) == 0 || now.Sub(l.outageAt) >= recoverWithin {
		l.awaited = nil
		return nil
	}
	isTaken := make(map[netip.AddrPort]bool, len(listed))
	for _, s := range listed {
		isTaken[s.Addr] = true
	}
	var sick []Server
	for _, s := range l.awaited {
		e := l.Known[s.Name]
		if e == nil || !e.isSick() || e.Left {
			continue
		}
		// One that is listed only as busy must be awaited again if its next check shows no queue.
		sick = append(sick, e.Server)
		if !isTaken[e.Addr] {
			awaited = append(awaited, e.Server)
			isTaken[e.Addr] = true
			e.listedAt = now
		}
	}
	l.awaited = sick
	return awaited
}
