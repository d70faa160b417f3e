package serverlist

import (
	"net/netip"
	"slices"
	"time"

	"serf/cmd/internal/daemon/check/attempt"
)

// This file tells a server that is busy from one that is broken.
//
// A check waits in the same queue as the requests, so in a traffic peak it times out on servers
// that work. Their agents cannot know how the other servers are doing, but the load balancer can.
// When a listed server is announced as down, the list times a check of that server and of a few
// others. The server stays while it is late, but not much later than the quickest of them. The same
// goes for a server whose agent is away, if the load balancer's check times out in its place.
//
// Agents and releases still count a late response as a failure. Each alternative makes some
// other case worse:
//
//   - If a late response passed the check, a single degraded server would stay in use.
//   - If timeouts could remove only a minority, one hung server out of two would stay listed.
//   - If a server tested the others before marking itself down, a rollback would have to wait, and
//     the servers would need to connect to each other.

const (
	// outlierFactor is how many times slower than the others a busy server can be. Queues grow at
	// different rates: with 10 % less capacity, a server's wait is twice as long at 115 % load.
	outlierFactor = 4
	// lateAfter is the shortest time limit of an agent's check. If a server responds sooner, its
	// agent has found another fault.
	lateAfter = time.Second
	// paceDecay is the number of seconds in which the remembered pace falls by one. The queues of a
	// peak do not empty together.
	paceDecay = 10
	// warmUp is how long a server that enters the list is quick only because it has had no
	// requests. The file can follow 10 s later.
	warmUp = 20 * time.Second
	// witnessesMax limits the announced servers that are timed.
	witnessesMax = 3
	// blindWaitMin is the least wait from which a server counts as broken if the responses of the
	// others may skip their queues. Its own first attempt spends 2 s on the blocked health port.
	blindWaitMin = 3 * time.Second
)

// stopwatch has the timed checks of one server.
type stopwatch struct {
	// nextAt is when the attempt that has no result yet begins. It can be in the future.
	nextAt time.Time
	// hasResult reports that an attempt has ended. The fields about attempts are zero until then.
	hasResult bool
	// took and hasFailed describe the latest attempt.
	took      time.Duration
	hasFailed bool
	// lateAt is the end of the last attempt that passed after lateAfter or more, or zero.
	lateAt time.Time
	// isBlind reports that the latest attempt cannot show a queue; see attempt.Result.MaySkipQueue.
	isBlind bool
	// blindUntil is when isBlind no longer keeps the server. Only extendBlind changes it.
	blindUntil time.Time
}

// wait returns how long the server takes to respond, at least.
func (s *stopwatch) wait(now time.Time) time.Duration { return max(s.took, now.Sub(s.nextAt)) }

// mayBeBusy reports whether a queue can explain why the server seems down.
func (s *stopwatch) mayBeBusy(now time.Time) bool {
	if !s.hasResult {
		return true
	}
	isWaiting := now.Sub(s.nextAt) >= lateAfter
	// Its agent needs some seconds to notice that the queue has gone.
	wasJustLate := now.Sub(s.lateAt) < recoverWithin
	mayHideQueue := s.isBlind && now.Before(s.blindUntil)
	return !s.hasFailed && (isWaiting || wasJustLate || mayHideQueue)
}

// paceMax limits the remembered pace. A longer one would keep no further server, but would be
// remembered for minutes.
const paceMax = attempt.BusyMax / outlierFactor

// pace is the time in which the quickest server of a service has recently responded.
type pace struct {
	wait time.Duration // at most paceMax
	at   time.Time     // when wait was valid
}

func (p *pace) get(now time.Time) time.Duration { return max(0, p.wait-now.Sub(p.at)/paceDecay) }

func (p *pace) note(now time.Time, wait time.Duration) {
	p.wait = min(max(wait, p.get(now)), paceMax)
	p.at = now
}

// RecordTime notes the result of a check of a server in [Result.Time].
func (l *List) RecordTime(now time.Time, name string, addr netip.AddrPort, took time.Duration, r attempt.Result) {
	e := l.Known[name]
	if e == nil || e.Addr != addr || e.watch == nil {
		// The server has moved or recovered while the check ran.
		return
	}
	w := e.watch
	w.nextAt = now.Add(max(0, resultAgeMax-took))
	w.hasResult = true
	w.took = took
	w.hasFailed = !r.HasPassed()
	w.isBlind = r.MaySkipQueue && took < lateAfter
	if w.hasFailed {
		// An error, early or late, says nothing about the queues.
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
		counts := e.watch.hasResult && (e.isWitness() || !e.watch.hasFailed)
		if w := e.watch.wait(now); counts && (!exists || w < wait) {
			wait, exists = w, true
		}
	}
	return wait, exists
}

// markBusy sets isBusy of all entries, and returns the servers to time.
func (l *List) markBusy(now time.Time) (timed []Server) {
	// chooseTimed comes first. It sets l.timed, and sets usedAt to now exactly for the entries that
	// are in use. The rest of this file tests that with usedAt.Equal(now).
	hasNewcomer := l.chooseTimed(now)
	l.extendBlind(now)
	limit := l.waitMax(now, hasNewcomer)
	for _, e := range l.timed {
		timed = append(timed, e.Server)
		// A server that has left the list returns only after a response.
		mayBeUsed := e.usedAt.Equal(now) || e.watch.hasResult
		isInTime := e.watch.mayBeBusy(now) && e.watch.wait(now) < limit
		e.isBusy = e.seemsDown() && mayBeUsed && isInTime
		// Without a late pass, the server may be down for a reason that only its agent can see.
		hasPassedLate := !e.watch.lateAt.IsZero()
		if e.isBusy && hasPassedLate && e.Claim == down {
			e.WasBusy = true
		}
	}
	return timed
}

// extendBlind sets how long the timed servers stay if their queues cannot be seen.
//
// Suppose that the health port is blocked, and a proxy redirects all requests to the other port. A
// crash then looks like the beginning of a peak. But a peak soon takes down the other servers too,
// so a server leaves only if another one is still up after attempt.BusyMax, or has recovered.
func (l *List) extendBlind(now time.Time) {
	if len(l.timed) == 0 {
		return
	}
	isAnyUp := slices.ContainsFunc(l.Last, func(s Server) bool {
		e := l.Known[s.Name]
		return e != nil && !e.Left && e.isWitness()
	})
	recoveryEnd := now.Add(recoverWithin)
	for _, e := range l.timed {
		w := e.watch
		switch {
		case w.blindUntil.IsZero() || !e.seemsDown():
			w.blindUntil = now.Add(attempt.BusyMax)
		case !isAnyUp && w.blindUntil.Before(recoveryEnd):
			w.blindUntil = recoveryEnd
		}
	}
}

// waitMax returns the wait from which a server counts as broken.
func (l *List) waitMax(now time.Time, hasNewcomer bool) time.Duration {
	wait, exists := l.quickest(now)
	limit := outlierFactor * max(wait, l.pace.get(now))
	if slices.ContainsFunc(l.timed, func(e *entry) bool { return e.watch.isBlind }) {
		limit = max(limit, blindWaitMin)
	}
	// The later cases extend the limit only while there is no wait to compare with.
	switch {
	case exists:
		return limit
	case slices.ContainsFunc(l.timed, (*entry).isWitness):
		return attempt.BusyMax // the first response decides
	case hasNewcomer:
		// The others may have carried its load. It must not get all requests in turn.
		return max(limit, recoverWithin)
	}
	return limit
}

// chooseTimed sets l.timed to the servers in use that seem down. If there are any, it adds some
// witnesses. hasNewcomer reports that it has left one out because it has no queue yet.
func (l *List) chooseTimed(now time.Time) (hasNewcomer bool) {
	var late, witnesses []*entry
	hasSpare := false
	for _, e := range l.inUse(now) {
		// The case for a witness comes last, because a server that is quick only for lack of
		// requests must not become one.
		switch {
		case e.seemsDown():
			late = append(late, e)
		case !e.isWitness():
			// It is drained, and leaves the list with this update.
		case e.Tags["weight"] == "0":
			hasSpare = true // it gets no requests, so it is quick in any peak
		case now.Sub(e.addedAt) < warmUp:
			hasNewcomer = true
		case len(witnesses) < witnessesMax:
			witnesses = append(witnesses, e)
		}
	}
	// l.timed is still that of the previous update, so each of its entries has a stopwatch. No
	// entry is added twice, because mayBeNeededAgain rejects those that inUse has just returned.
	for _, e := range l.timed {
		if l.mayBeNeededAgain(now, e) {
			late = append(late, e)
		}
	}
	if len(late) == 0 {
		witnesses = nil // there is nothing to compare them with
	}
	l.setTimed(now, append(late, witnesses...))
	// A spare replaces a single server that hangs without delay.
	return hasNewcomer || (hasSpare && len(late) > 1)
}

// mayBeNeededAgain reports whether a timed server has just been removed only for being slow. Its
// removal may overload the others, and then it is no slower than they are.
func (l *List) mayBeNeededAgain(now time.Time, e *entry) bool {
	if l.Known[e.Name] != e || e.Left {
		return false
	}
	wasJustRemoved := !e.usedAt.Equal(now) && now.Sub(e.usedAt) < togetherWithin
	return wasJustRemoved && e.seemsDown() && !e.watch.hasFailed
}

// setTimed replaces l.timed. Entries that were timed before keep their stopwatches.
func (l *List) setTimed(now time.Time, timed []*entry) {
	previous := make(map[*entry]*stopwatch, len(l.timed))
	for _, e := range l.timed {
		previous[e] = e.watch
		e.watch = nil
		e.isBusy = false
	}
	l.timed = timed
	for _, e := range timed {
		e.watch = previous[e]
		if e.watch == nil {
			e.watch = &stopwatch{nextAt: now}
		}
	}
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
			// The previous update did not find it in the list.
			e.addedAt = now
		}
		e.usedAt = now
		entries = append(entries, e)
	}
	l.usedAt = now
	return entries
}
