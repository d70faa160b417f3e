package roster

import (
	"slices"
	"strings"
)

// removalsMax is the number of names that Removals keeps. A client that polls needs only those
// since its last poll.
const removalsMax = 4096

// removalNameBytesMax limits their memory, because an intent can name anything.
const removalNameBytesMax = 1024

// Removals are the names of the latest members whose removal no view shows: they are pruned, or a
// leave intent has named them while they were not in the table. A member that returns loses its
// entry, which would otherwise apply to its next absence.
//
// A client may know a member that its restarted agent does not. It must be able to tell a member
// that an operator has removed from one that is only cut off.
//
// A Removals is immutable, and nil has no names.
type Removals struct {
	count uint64
	names []string
}

// Count returns how often the names have changed.
func (r *Removals) Count() uint64 {
	if r == nil {
		return 0
	}
	return r.count
}

// Names returns the names, oldest first. The caller must not modify them.
func (r *Removals) Names() []string {
	if r == nil {
		return []string{}
	}
	return slices.Clip(r.names)
}

// removalLog changes the current Removals.
//
// Invariant: has contains exactly the names of current. A search of the list for each name would
// take a tenth of a second when thousands of members are removed.
type removalLog struct {
	current *Removals
	has     map[string]bool
}

// add adds name. It only appends to the array that the earlier Removals share.
func (l *removalLog) add(name string) {
	if len(name) > removalNameBytesMax || l.has[name] {
		return
	}
	if l.current == nil {
		l.current = new(Removals)
		l.has = make(map[string]bool)
	}
	names := l.current.names
	if len(names) == removalsMax {
		delete(l.has, names[0])
		names = names[1:]
	}
	name = strings.Clone(name)
	l.has[name] = true
	l.current = &Removals{l.current.count + 1, append(names, name)}
}

// drop removes name.
func (l *removalLog) drop(name string) {
	if !l.has[name] {
		return
	}
	delete(l.has, name)
	names := l.current.names
	i := slices.Index(names, name)
	l.current = &Removals{l.current.count + 1, slices.Concat(names[:i], names[i+1:])}
}

// Removals returns the current removals.
func (t *Table) Removals() *Removals { return t.removals.current }
