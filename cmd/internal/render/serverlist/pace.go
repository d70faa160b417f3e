package serverlist

import (
	"net/netip"
	"slices"
	"time"
)

// This file tells a server that is busy from one that is broken.
//
// A check waits in the same queue as the requests, so in a traffic peak it times out on servers that
// work. Their agents cannot know how the other servers are doing, but the load balancer can. When a
// listed server is announced as down, the list times a check of that server and of a few others. The
// server stays while it is late, but not much later than the quickest of them.
//
// Agents and releases still count a late response as a failure. Each alternative makes some
// other case worse:
//
//   - If a late response passed the check, a single degraded server would stay in use.
//   - If timeouts could remove only a minority, one hung server out of two would stay listed.
//   - If a server tested the others before marking itself down, a rollback would have to wait, and
//     the servers would need to connect to each other.
//
// A slow server that was removed returns if the others slow down within the next 15 s.

const (
	// Patience is the time limit of a timed check.
	Patience = 30 * time.Second
	// outlierFactor is how many times slower than the others a busy server can be. Queues grow at
	// different rates: with 10 % less capacity, a server's wait is twice as long at 115 % load.
	outlierFactor = 4
	// lateAfter is the shortest time limit of an agent's check. If a server responds sooner, its
	// agent has found another fault.
	lateAfter = time.Second
	// paceDecay is the number of seconds in which the remembered pace falls by one. The queues of a
	// peak do not empty together.
	paceDecay = 10
	// warmUp is how long a server that enters the list is quick only because it has had no requests.
	// The file can follow 10 s later.
	warmUp = 20 * time.Second
	// witnessesMax limits the announced servers that are timed.
	witnessesMax = 3
)

// stopwatch has the timed checks of one server.
type stopwatch struct {
	nextAt    time.Time     // when the attempt that has no result yet begins
	took      time.Duration // the latest attempt; 0 without one
	hasResult bool
	hasFailed bool      // in the latest attempt
	lateAt    time.Time // the end of the last attempt that passed late
}

// wait returns how long the server takes to respond, at least.
func (s *stopwatch) wait(now time.Time) time.Duration { return max(s.took, now.Sub(s.nextAt)) }

// mayBeBusy reports whether a queue can explain why the server is announced as down. Its agent needs
// some seconds to notice that the queue has gone.
func (s *stopwatch) mayBeBusy(now time.Time) bool {
	isLate := now.Sub(s.nextAt) >= lateAfter || now.Sub(s.lateAt) < recoverWithin
	return !s.hasResult || (!s.hasFailed && isLate)
}

// pace is the time in which the quickest server of a service has recently responded.
type pace struct {
	wait time.Duration
	at   time.Time
}

func (p *pace) get(now time.Time) time.Duration { return max(0, p.wait-now.Sub(p.at)/paceDecay) }

func (p *pace) note(now time.Time, wait time.Duration) {
	// A longer wait would keep no further server, but would be remembered for minutes.
	p.wait, p.at = min(max(wait, p.get(now)), Patience/outlierFactor), now
}

// RecordTime notes the result of a check of a server in [Result.Time]; failure is nil for a pass.
func (l *List) RecordTime(now time.Time, name string, addr netip.AddrPort, took time.Duration, failure error) {
	e := l.Known[name]
	if e == nil || e.Addr != addr || e.watch == nil {
		return
	}
	w := e.watch
	w.nextAt = now.Add(max(0, resultAgeMax-took))
	w.took, w.hasResult, w.hasFailed = took, true, failure != nil
	if failure != nil {
		return
	}
	if took >= lateAfter {
		w.lateAt = now
	}
	wait, _ := l.quickest(now)
	l.pace.note(now, wait)
}

// MayBeDead reports whether the member of a server in [Result.Time] is suspect or has failed.
func (l *List) MayBeDead(name string) bool {
	e := l.Known[name]
	return e != nil && (e.isSuspect || e.doubt == doubtFailed)
}

// quickest returns the shortest wait among the timed servers that have responded. Servers that hang
// together are no excuse for each other.
func (l *List) quickest(now time.Time) (wait time.Duration, exists bool) {
	for _, e := range l.timed {
		counts := e.watch.hasResult && (e.Claim == up || !e.watch.hasFailed)
		if w := e.watch.wait(now); counts && (!exists || w < wait) {
			wait, exists = w, true
		}
	}
	return wait, exists
}

// markBusy sets isBusy of all entries, and returns the servers to time. A server that has left
// the list returns only after a response.
func (l *List) markBusy(now time.Time) (timed []Server) {
	hasNewcomer := l.chooseTimed(now)
	limit := l.waitMax(now, hasNewcomer)
	for _, e := range l.timed {
		mayBeUsed := e.Claim == down && (e.usedAt.Equal(now) || e.watch.hasResult)
		e.isBusy = mayBeUsed && e.watch.mayBeBusy(now) && e.watch.wait(now) < limit
		timed = append(timed, e.Server)
	}
	return timed
}

// waitMax returns the wait from which a server counts as broken.
func (l *List) waitMax(now time.Time, hasNewcomer bool) time.Duration {
	wait, exists := l.quickest(now)
	limit := outlierFactor * max(wait, l.pace.get(now))
	switch {
	case exists:
		return limit
	case slices.ContainsFunc(l.timed, func(e *entry) bool { return e.Claim == up }):
		return Patience // the first response decides
	case hasNewcomer:
		// The others may have carried its load. It must not get all requests in turn.
		return max(limit, recoverWithin)
	}
	return limit
}

// chooseTimed sets l.timed to the servers in use that are announced as down. If there are any, it
// adds some announced servers. hasNewcomer reports that it has left one out because it has no queue yet.
func (l *List) chooseTimed(now time.Time) (hasNewcomer bool) {
	var suspects, witnesses []*entry
	hasSpare := false
	for _, e := range l.inUse(now) {
		switch {
		case e.Claim == down:
			suspects = append(suspects, e)
		case e.Claim == up && e.Tags["weight"] == "0":
			hasSpare = true // it gets no requests, so it is quick in any peak
		case e.Claim == up && now.Sub(e.addedAt) < warmUp:
			hasNewcomer = true
		case e.Claim == up && len(witnesses) < witnessesMax:
			witnesses = append(witnesses, e)
		}
	}
	for _, e := range l.timed {
		// Its removal may overload the others, and then it is needed again.
		wasJustRemoved := !e.usedAt.Equal(now) && now.Sub(e.usedAt) < togetherWithin && l.Known[e.Name] == e
		if wasJustRemoved && e.Claim == down && !e.Left && !e.watch.hasFailed {
			suspects = append(suspects, e)
		}
	}
	previous := make(map[*entry]*stopwatch, len(l.timed))
	for _, e := range l.timed {
		previous[e], e.watch, e.isBusy = e.watch, nil, false
	}
	l.timed = nil
	if len(suspects) > 0 {
		l.timed = append(suspects, witnesses...)
	}
	for _, e := range l.timed {
		if e.watch = previous[e]; e.watch == nil {
			e.watch = &stopwatch{nextAt: now}
		}
	}
	// A spare replaces a single server that hangs without delay.
	return hasNewcomer || (hasSpare && len(suspects) > 1)
}

// inUse returns the entries of l.Last that can be timed, and notes when each was added.
func (l *List) inUse(now time.Time) (entries []*entry) {
	if !l.IsTimed || len(l.Last) == 0 {
		return nil
	}
	for _, s := range l.Last {
		e := l.Known[s.Name]
		if e == nil || e.Addr != s.Addr || e.Left {
			continue
		}
		if !e.usedAt.Equal(l.usedAt) {
			e.addedAt = now
		}
		e.usedAt, entries = now, append(entries, e)
	}
	l.usedAt = now
	return entries
}
