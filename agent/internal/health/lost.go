package health

import (
	"maps"
	"slices"
	"sync"
)

// Lost are the members that only the snapshot of the previous run knows. They are not in the
// view, but like failed members they may be alive elsewhere, and miss a change of the keys.
type Lost struct {
	mu    sync.Mutex
	names map[string]bool
}

// NewLost returns the members with these names.
func NewLost(names []string) *Lost {
	l := &Lost{names: make(map[string]bool, len(names))}
	for _, name := range names {
		l.names[name] = true
	}
	return l
}

// Remove is called for each record of the snapshot, and for a forced leave. Both show that the
// member is in the view, or that it will not return.
func (l *Lost) Remove(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.names, name)
	if len(l.names) == 0 {
		l.names = nil
	}
}

// List returns the sorted names.
func (l *Lost) List() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.names) == 0 {
		return nil // without the allocations of an iterator
	}
	return slices.Sorted(maps.Keys(l.names))
}
