package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/membership/valuetable"
)

// valuesKept checks the shared values. It uses none of the code that merges them.
//
//   - A write is later than everything that its writer has.
//   - A member has only texts that were written, and has all names of a change or none.
//   - A member replaces what it has, or has read from its disk, only with a later write. In
//     particular, it never revives a deleted value.
//   - A confirmed write survives a power cut of all hosts at the moment of its result: a disk has
//     it or a later one. At least as many disks do as the result says.
//   - Settled: all members have the same table.
//
// By the last three rules, all members have a confirmed write or a later one as soon as a host with
// such a disk runs again.
//
// Both exceptions need a floor, which replaces the oldest deletions after valuetable.DeletedMax:
//
//   - A write may be lost if a member that lacks it raises the floor to its stamp or beyond.
//   - If tables were also begun apart, a merge changes stamps. Only the texts and the agreement are
//     checked then.
type valuesKept struct {
	tables map[int]*valuetable.Table // by host, for the present run
	// disks has the table on the disk of each host, and wiped those of its earlier disks. A writer
	// cannot know that a disk was wiped after its host has replied.
	disks  map[int]*valuetable.Table
	wiped  map[int][]*valuetable.Table
	writes map[written]*change
	floors []*valuetable.Table // of writers that have just raised the floor
	begun  int                 // writes to an empty table
	texts  map[[2]string]bool  // name and text of each write
}

// revision orders the writes to one name.
type revision struct {
	stamp    int64
	by, text string
}

func (v revision) before(other revision) bool {
	return cmp.Or(
		cmp.Compare(v.stamp, other.stamp),
		cmp.Compare(v.by, other.by),
		cmp.Compare(v.text, other.text),
	) < 0
}

// String describes v for an error.
func (v revision) String() string {
	switch {
	case v.by == "":
		return fmt.Sprintf("no entry (floor %d)", v.stamp)
	case v.text == "":
		return fmt.Sprintf("a deletion by %s (stamp %d)", v.by, v.stamp)
	}
	return fmt.Sprintf("%q by %s (stamp %d)", v.text, v.by, v.stamp)
}

// revisionOf returns what t says about a name. Without an entry, that is a deletion at the floor.
func revisionOf(t *valuetable.Table, name string) revision {
	if e, isListed := t.Entries[name]; isListed {
		return revision{e.Stamp, e.By, e.Text}
	}
	return revision{stamp: t.Floor}
}

// written is the part of a change that concerns one name.
type written struct {
	name string
	revision
}

// change is one write of several names.
type change struct{ parts []written }

func newValuesKept() *valuesKept {
	return &valuesKept{
		tables: make(map[int]*valuetable.Table),
		disks:  make(map[int]*valuetable.Table),
		wiped:  make(map[int][]*valuetable.Table),
		writes: make(map[written]*change),
		texts:  make(map[[2]string]bool),
	}
}

func (*valuesKept) Name() string { return "values-kept" }

func (c *valuesKept) See(s *Sight) error {
	switch s.Kind {
	case SawStart:
		delete(c.tables, s.Host)
	case SawWrite:
		return c.noteWrite(s)
	case SawValues:
		was := c.tableOf(s.Host)
		c.tables[s.Host] = s.Values
		if err := c.checkStep(was, s.Values); err != nil {
			return fmt.Errorf("n%05d %w", s.Host, err)
		}
	case SawSaved:
		if was := c.disks[s.Host]; s.Values == nil && was != nil {
			c.wiped[s.Host] = append(c.wiped[s.Host], was)
		}
		c.disks[s.Host] = s.Values
	case SawResult:
		return c.checkResult(s)
	}
	return nil
}

func (c *valuesKept) tableOf(host int) *valuetable.Table {
	return cmp.Or(c.tables[host], &valuetable.Table{})
}

func (c *valuesKept) noteWrite(s *Sight) error {
	was, is := c.tableOf(s.Host), s.Values
	if was.Latest() == 0 {
		c.begun++
	}
	if is.Floor > was.Floor {
		c.floors = append(c.floors, is)
	}
	whole := new(change)
	for _, name := range slices.Sorted(maps.Keys(s.Texts)) {
		v := revisionOf(is, name)
		if v.text != s.Texts[name] || v.stamp <= was.Latest() {
			return fmt.Errorf("n%05d has %v for %s after writing %q, and had stamps up to %d",
				s.Host, v, name, s.Texts[name], was.Latest())
		}
		if v.by == "" { // the floor has replaced this deletion already
			continue
		}
		part := written{name, v}
		whole.parts = append(whole.parts, part)
		c.writes[part] = whole
		c.texts[[2]string{name, v.text}] = true
	}
	return nil
}

// checkResult returns an error unless the disks have what the result of a write promises.
func (c *valuesKept) checkResult(s *Sight) error {
	if c.stampsMayChange() {
		return nil
	}
	hasChange := func(t *valuetable.Table) bool {
		if t == nil {
			return false
		}
		for name := range s.Texts { //order-free: any missing name will do
			if !c.hasOrReplaced(t, written{name, revisionOf(s.Values, name)}) {
				return false
			}
		}
		return true
	}
	disks := 0
	for host, t := range c.disks { //order-free: counts
		if hasChange(t) || slices.ContainsFunc(c.wiped[host], hasChange) {
			disks++
		}
	}
	switch stamp := s.Values.Latest(); {
	case s.Result.Confirmed && disks == 0:
		return fmt.Errorf("n%05d has confirmed a change that a power cut would lose (stamp %d)",
			s.Host, stamp)
	case disks < s.Result.Saved:
		return fmt.Errorf("n%05d reports a change on %d disks, "+
			"but a power cut would leave it on %d (stamp %d)", s.Host, s.Result.Saved, disks, stamp)
	}
	return nil
}

func (c *valuesKept) stampsMayChange() bool { return c.begun > 1 && len(c.floors) > 0 }

// checkStep returns an error unless a member may go from one table to the other.
func (c *valuesKept) checkStep(was, is *valuetable.Table) error {
	names := slices.Collect(maps.Keys(was.Entries))
	names = slices.AppendSeq(names, maps.Keys(is.Entries))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		old, now := revisionOf(was, name), revisionOf(is, name)
		if now.by != "" && !c.texts[[2]string{name, now.text}] {
			return fmt.Errorf("has %v for %s, which was never written", now, name)
		}
		if old == now || c.stampsMayChange() {
			continue
		}
		if !c.hasOrReplaced(is, written{name, old}) {
			return fmt.Errorf("has gone back from %v to %v for %s", old, now, name)
		}
		if err := c.checkWhole(is, written{name, now}); err != nil {
			return err
		}
	}
	return nil
}

// checkWhole returns an error unless t has the other names of the change that w belongs to.
func (c *valuesKept) checkWhole(t *valuetable.Table, w written) error {
	if w.by == "" {
		return nil
	}
	whole := c.writes[w]
	if whole == nil {
		return fmt.Errorf("has %v for %s, which was written with another stamp", w.revision, w.name)
	}
	for _, part := range whole.parts {
		if !c.hasOrReplaced(t, part) {
			return fmt.Errorf("has %v for %s, but lacks %s of the same change",
				w.revision, w.name, part.name)
		}
	}
	return nil
}

// hasOrReplaced reports whether t has w, or something that may replace it.
func (c *valuesKept) hasOrReplaced(t *valuetable.Table, w written) bool {
	v := revisionOf(t, w.name)
	switch {
	case v.by != "" && w.by == "":
		return v.stamp > w.stamp // the floor stands for deletions with its own stamp, too
	case v.by != "":
		return !v.before(w.revision)
	case v.stamp < w.stamp:
		return false
	case w.text == "":
		return true
	}
	// A floor has replaced a text, so a member must have raised it without having that text.
	return slices.ContainsFunc(c.floors, func(writer *valuetable.Table) bool {
		return writer.Floor >= w.stamp && revisionOf(writer, w.name) != w.revision
	})
}

func (c *valuesKept) Settled(cluster Cluster, _ time.Duration) error {
	first := -1
	for i := range cluster.Hosts() {
		if !cluster.Host(i).stays() {
			continue
		}
		if first < 0 {
			first = i
		}
		if a, b := c.tableOf(first), c.tableOf(i); !a.Equal(*b) {
			return fmt.Errorf("n%05d and n%05d have different values: %s",
				first, i, difference(a, b))
		}
	}
	return nil
}

// difference describes the first difference between two tables.
func difference(a, b *valuetable.Table) string {
	for _, t := range []*valuetable.Table{a, b} {
		for _, name := range slices.Sorted(maps.Keys(t.Entries)) {
			if a.Entries[name] != b.Entries[name] {
				return fmt.Sprintf("%v and %v for %s",
					revisionOf(a, name), revisionOf(b, name), name)
			}
		}
	}
	return fmt.Sprintf("floors %d and %d, first stamps %d and %d, origins %v and %v",
		a.Floor, b.Floor, a.Born, b.Born, a.Origin, b.Origin)
}
