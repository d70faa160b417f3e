package agent

import (
	"maps"
	"slices"
	"sync"
)

// lostMembers are the members that only the snapshot of the previous run knows. They are not in the
// view, but like failed members they may be alive elsewhere, and miss a change of the keys.
type lostMembers struct {
	mu    sync.Mutex
	names map[string]bool
}

func (l *lostMembers) open(names []string) {
	l.names = make(map[string]bool, len(names))
	for _, name := range names {
		l.names[name] = true
	}
}

// remove is called for each record of the snapshot, and for a forced leave. Both show that the
// member is in the view, or that it will not return.
func (l *lostMembers) remove(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if delete(l.names, name); len(l.names) == 0 {
		l.names = nil
	}
}

// list returns the sorted names.
func (l *lostMembers) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.names))
}
