package agent

import (
	"slices"
	"time"

	"serf/agent/internal/views"
	"serf/agent/journal"
)

// repairSpacing is the time between exchanges of the state with different members whose updates
// were missed. After a partition they may be many.
const repairSpacing = 100 * time.Millisecond

// stateRepairs schedules an exchange of the state with each member whose updates were missed. A
// slow application misses updates all the time, so one member gets at most one exchange in each
// stateInterval. The zero value is ready for use.
type stateRepairs struct {
	queue     []stateRepair // by time; at most one for each member
	notBefore time.Time
}

// stateRepair is an exchange that is wanted at a time, or the end of the delay after one.
type stateRepair struct {
	member string
	at     time.Time
	wanted bool
}

// add requests an exchange with a member.
func (r *stateRepairs) add(now time.Time, member string) {
	if i := slices.IndexFunc(r.queue, func(x stateRepair) bool { return x.member == member }); i >= 0 {
		r.queue[i].wanted = true
		return
	}
	i, _ := slices.BinarySearchFunc(r.queue, now, func(x stateRepair, t time.Time) int { return x.at.Compare(t) })
	r.queue = slices.Insert(r.queue, i, stateRepair{member, now, true})
}

// next returns the member of an exchange that must start now.
func (r *stateRepairs) next(now time.Time) (member string, ok bool) {
	for len(r.queue) > 0 && !now.Before(r.queue[0].at) && !now.Before(r.notBefore) {
		x := r.queue[0]
		if r.queue = r.queue[1:]; x.wanted {
			r.queue = append(r.queue, stateRepair{member: x.member, at: now.Add(stateInterval)})
			r.notBefore = now.Add(repairSpacing)
			return x.member, true
		}
	}
	return "", false
}

// deadline returns the earlier of other and the time to call next. The zero time means none.
func (r *stateRepairs) deadline(other time.Time) time.Time {
	if len(r.queue) == 0 {
		return other
	}
	at := r.queue[0].at
	if at.Before(r.notBefore) {
		at = r.notBefore
	}
	if other.IsZero() || at.Before(other) {
		return at
	}
	return other
}

// onMissed is called when updates of a member will never arrive.
func (l *loop) onMissed(member string) {
	l.agent.log.PrintfLimitedFor(member, "updates missed", journal.Warn, "agent",
		"missed updates of member %s", journal.QuoteUnprintable(member))
	if l.agent.state != nil {
		l.repairs.add(l.last, member)
	}
}

// repairState starts the exchange that is due, if any.
func (l *loop) repairState(now time.Time) {
	name, ok := l.repairs.next(now)
	if !ok {
		return
	}
	m := views.Find(l.cluster.View(), name)
	if m == nil || m.Status == StatusLeft {
		return
	}
	l.agent.state.wantFrom(m.Addr)
	if !l.cluster.PushPull(now, name) && m.Status == StatusAlive {
		l.repairs.add(now, name)
	}
	l.drain()
}
