package serverlist

import (
	"slices"
	"time"

	"serf/membership"
)

// This file lets the caller omit updates while the view stays the same.
//
// Such an update has two effects. It sets some times to the present, such as when a server was last
// seen; Extend does that later, for all omitted updates together. And it acts on the times that it
// does not set, when they have reached a certain age; Result.SteadyFor ends at that moment.
//
// An update each minute would need neither, but makes an idle command with 5,000 members more costly.

// steadyMax limits Result.SteadyFor. Times from a stored state follow the wall clock, so their ages
// can jump.
const steadyMax = ForgetAfter

// forecast finds the time until a rule acts on the age of a time.
type forecast struct {
	now       time.Time // of an update
	steadyFor time.Duration
}

// add notes that a rule acts when t has the given age.
func (f *forecast) add(t time.Time, age time.Duration) {
	isRenewed := t.Equal(f.now) // by each update
	if rest := t.Add(age).Sub(f.now); !isRenewed && rest > 0 {
		f.steadyFor = min(f.steadyFor, rest)
	}
}

// extend sets those of the times to the present that the update at updatedAt has set.
func extend(updatedAt, now time.Time, times ...*time.Time) {
	for _, t := range times {
		if t.Equal(updatedAt) {
			*t = now
		}
	}
}

// isRepeated reports whether the update at now has left the list as it was, with previous as its
// Last. The rules for busy and awaited servers count seconds, so they need each update.
func (l *List) isRepeated(now time.Time, previous []Server, r Result) bool {
	isSame := func(a, b Server) bool { return a.Name == b.Name && a.Addr == b.Addr }
	isUnchanged := len(r.Changes) == 0 && slices.EqualFunc(previous, l.Last, isSame)
	countsSeconds := len(r.Time) > 0 || len(r.Awaited) > 0
	// In a second update at the same time, the times that only the first has set would seem
	// renewed.
	isLater := now.After(l.updatedAt)
	return isUnchanged && !countsSeconds && isLater
}

func (l *List) steadyFor(now time.Time) time.Duration {
	f := forecast{now, steadyMax}
	for _, e := range l.Known { //order-free: finds a minimum
		f.add(e.Seen, ReserveAfter)
		f.add(e.Seen, ForgetAfter) // see View.mayBeJoining
		f.add(e.Needed, ForgetAfter)
	}
	return f.steadyFor
}

func (h *Hosts) steadyFor(now time.Time) time.Duration {
	f := forecast{now, steadyMax}
	for _, known := range h.Known { //order-free: finds a minimum
		f.add(known.FailedAt, ReserveAfter)
		f.add(known.Seen, membership.RestartWithin)
		f.add(known.Seen, ForgetAfter) // see View.mayBeJoining
	}
	return f.steadyFor
}

// Extend has the effect of the updates that were omitted until now, which must lie within the last
// [Result.SteadyFor]. Call it before the next update, and before l is stored.
func (l *List) Extend(now time.Time) {
	extend(l.updatedAt, now, &l.listedAt, &l.outageAt, &l.usedAt)
	for _, e := range l.Known { //order-free: each entry is handled by itself
		extend(l.updatedAt, now, &e.Seen, &e.Needed, &e.listedAt, &e.usedAt)
	}
	l.updatedAt = now
}

// Extend is like [List.Extend].
func (h *Hosts) Extend(now time.Time) {
	for name, known := range h.Known { //order-free: each host is handled by itself
		extend(h.updatedAt, now, &known.Seen)
		h.Known[name] = known
	}
	h.updatedAt = now
}

// IsSteady reports whether further updates with the same servers would change nothing, until Record
// gets a failure.
func (s *Sampler) IsSteady() bool {
	return !slices.ContainsFunc(s.samples, func(e *sample) bool { return !e.result.HasPassed() && !e.counts })
}
