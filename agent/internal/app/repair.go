package app

import (
	"slices"
	"time"
)

// repairSpacing is the time between exchanges of the state with different members whose updates
// were missed. After a partition they may be many.
const repairSpacing = 100 * time.Millisecond

// Repairs schedules an exchange of the state with each member whose updates were missed. A
// slow application misses updates all the time, so one member gets at most one exchange in each
// stateInterval. The zero value is ready for use.
type Repairs struct {
	queue     []repair // by time; at most one for each member
	notBefore time.Time
}

// repair is an exchange that is wanted at a time, or the end of the delay after one.
type repair struct {
	member string
	at     time.Time
	wanted bool
}

// Add requests an exchange with a member.
func (r *Repairs) Add(now time.Time, member string) {
	if i := slices.IndexFunc(r.queue, func(x repair) bool { return x.member == member }); i >= 0 {
		r.queue[i].wanted = true
		return
	}
	i, _ := slices.BinarySearchFunc(r.queue, now, func(x repair, t time.Time) int { return x.at.Compare(t) })
	r.queue = slices.Insert(r.queue, i, repair{member, now, true})
}

// Next returns the member of an exchange that must start now.
func (r *Repairs) Next(now time.Time) (member string, ok bool) {
	for len(r.queue) > 0 && !now.Before(r.queue[0].at) && !now.Before(r.notBefore) {
		x := r.queue[0]
		r.queue = r.queue[1:]
		if x.wanted {
			r.queue = append(r.queue, repair{member: x.member, at: now.Add(stateInterval)})
			r.notBefore = now.Add(repairSpacing)
			return x.member, true
		}
	}
	return "", false
}

// Deadline returns the earlier of other and the time to call Next. The zero time means none.
func (r *Repairs) Deadline(other time.Time) time.Time {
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
