package agent

import (
	"slices"
	"sync"
	"time"
)

// recentChangesMax limits RecentChanges. A view folds the changes of many members into one line.
const recentChangesMax = 512

// RecentChange is a change of one member, with the time at which this agent saw it.
type RecentChange struct {
	Time   time.Time
	Type   EventType // one of the member events, such as MemberFailed
	Member string
}

// RecentChanges returns the latest 512 changes of members, oldest first. Unlike events, they are
// never coalesced.
func (a *Agent) RecentChanges() []RecentChange { return a.events.changes.list() }

// recentChanges is a ring buffer of changes. The zero value is empty.
type recentChanges struct {
	mu   sync.Mutex
	ring []RecentChange
	// oldest is the index of the oldest change. It is 0 until ring has recentChangesMax changes.
	oldest int
}

func (r *recentChanges) add(c RecentChange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.ring) < recentChangesMax {
		r.ring = append(r.ring, c)
		return
	}
	r.ring[r.oldest] = c
	r.oldest = (r.oldest + 1) % recentChangesMax
}

func (r *recentChanges) list() []RecentChange {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Concat(r.ring[r.oldest:], r.ring[:r.oldest])
}
