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

// Removals are the names of the latest members that a leave intent has concerned without leaving
// them in the table: they were pruned immediately, or they were unknown. No view shows such a
// leave. A member that returns loses its entry, which would otherwise apply to its next absence.
//
// A restarted agent does not know the members that had failed before, but its clients do. They must
// be able to tell a member that an operator has removed from one that is only cut off.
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

// with returns the successor of r, which has name. It only appends to the array that they share.
func (r *Removals) with(name string) *Removals {
	if r == nil {
		r = new(Removals)
	}
	if len(name) > removalNameBytesMax || slices.Contains(r.names, name) {
		return r
	}
	kept := r.names[max(len(r.names)+1-removalsMax, 0):]
	return &Removals{r.count + 1, append(kept, strings.Clone(name))}
}

// without returns the successor of r, which lacks name.
func (r *Removals) without(name string) *Removals {
	if r == nil {
		return nil
	}
	i := slices.Index(r.names, name)
	if i < 0 {
		return r
	}
	return &Removals{r.count + 1, slices.Concat(r.names[:i], r.names[i+1:])}
}

// Removals returns the current removals.
func (t *Table) Removals() *Removals { return t.removals }
