package membership

import (
	"cmp"
	"slices"

	"serf/eventbus"
	"serf/membership/lamport"
	"serf/swim"
	"serf/swim/paged"
)

// table holds the members and the Lamport times of the last intents about them. The rules by which
// statuses change are in status.go. All times are nanoseconds since the start of the Cluster.
//
// Invariants, checked by checkTable in tests: count is the number of records; failed, left and
// leaving count them by status; no Lamport time is later than clock; the local member is never
// removed.
type table struct {
	localID    uint32 // number of the local member
	names      *nameTable
	records    paged.Table[record]
	local      string // name of the local member
	localState *LocalState
	count      int
	ltimes     paged.Table[uint64]  // of the last intent about each member
	departures map[uint32]departure // of members that have more than the zero value
	cfg        *Config
	clock      lamport.Clock
	intents    intents
	tags       tagCache

	shared  *SharedState // nil outside simulations
	failed  int
	left    int
	leaving int
	sums    tableSums

	prunes      prunes
	listed      []*Member   // last result of list, shared with views
	listedStale []uint32    // members that have changed since, possibly repeated
	statuses    *statusList // cache of encodeStatuses

	generation uint64
	changes    []memberChange // not delivered yet
	announced  []uint64       // Lamport times of join intents of the local member, not gossiped yet
	counters   *Counters
}

// departure holds additional information about a member that left, failed, or began to leave.
type departure struct {
	since int64 // when it did
	// leaveLTime is the Lamport time of the leave, if a later join intent was received but the
	// member has not returned. Otherwise it is 0.
	leaveLTime uint64
	inferred   bool // the last intent is a leave whose Lamport time was inferred
	reassigned bool // an agent of another cluster has its address now
}

// memberChange is a member event, with the member as it was immediately after it.
type memberChange struct {
	eventbus.Change
	id      uint32
	forced  bool
	verdict *swim.Verdict // of a failure, or nil
}

func newTable(cfg *Config, localState *LocalState, counters *Counters) *table {
	t := &table{
		cfg:        cfg,
		local:      cfg.Swim.Name,
		localState: localState,
		shared:     cfg.Shared,
		prunes:     prunes{deadlines: make(map[uint32]int64)},
		intents:    intents{byName: make(map[string]intent), max: cfg.IntentsMax},
		counters:   counters,
		clock:      lamport.ClockAt(1),
	}
	if t.names = newNameTable(); t.shared != nil {
		t.names = t.shared.names
	}
	return t
}

// find returns the record of the named member, or nil if it is unknown. The record must not be
// modified.
func (t *table) find(name string) *record {
	id, known := t.names.find(name)
	if !known {
		return nil
	}
	return t.at(id)
}

// at returns the record with the given number, or nil if there is none. The record must not be
// modified.
func (t *table) at(id uint32) *record {
	if r := t.records.At(id); r != nil && r.member != nil {
		return r
	}
	return nil
}

// edit returns r for modification. It is valid until the member is removed or the table is shared.
func (t *table) edit(r *record) *record { return t.records.Edit(r.id) }

// ltime returns the Lamport time of the last intent about r, or 0 if there was none.
func (t *table) ltime(r *record) uint64 {
	if ltime := t.ltimes.At(r.id); ltime != nil {
		return *ltime
	}
	return 0
}

// setLTime sets the Lamport time of the last intent about r.
func (t *table) setLTime(r *record, ltime uint64, inferred bool) {
	if old := t.ltime(r); ltime != old {
		t.sums.add(r.member, old, -1)
		t.sums.add(r.member, ltime, 1)
		*t.ltimes.Edit(r.id) = ltime
	}
	if d := t.departures[r.id]; d.inferred != inferred {
		d.inferred = inferred
		t.setDeparture(r, d)
	}
	t.statuses = nil
}

// setDeparture stores d for r. The zero value is not stored.
func (t *table) setDeparture(r *record, d departure) {
	switch {
	case d == departure{}:
		delete(t.departures, r.id)
	case t.departures == nil:
		t.departures = map[uint32]departure{r.id: d}
	default:
		t.departures[r.id] = d
	}
}

// emit adds a member event of r, which must be the result of edit.
func (t *table) emit(typ eventbus.EventType, r *record, forced bool) {
	change := eventbus.Change{Member: r.member, Type: typ, Last: r.lastEvent()}
	t.changes = append(t.changes, memberChange{Change: change, id: r.id, forced: forced})
	r.last = uint32(typ)
	switch typ {
	case eventbus.MemberJoin:
		t.counters.Joins++
	case eventbus.MemberLeave:
		if forced {
			t.counters.Forced++
		} else {
			t.counters.Leaves++
		}
	case eventbus.MemberFailed:
		t.counters.Failures++
	case eventbus.MemberUpdate:
		t.counters.Updates++
	case eventbus.MemberReap:
		t.counters.Reaps++
	}
}

// emitReplaced is emit for an event that may change the tags or the address. before is the former
// member.
func (t *table) emitReplaced(typ eventbus.EventType, r *record, before *Member) {
	t.emit(typ, r, false)
	t.changes[len(t.changes)-1].Before = before
}

// insert adds a member.
func (t *table) insert(m *Member) *record {
	delete(t.prunes.done, m.Name)
	id := t.names.intern(m.Name)
	if m.Name == t.local {
		t.localID = id
	}
	r := t.records.Edit(id)
	*r = record{member: m, id: id, last: uint32(eventbus.NoEvent)}
	t.count++
	t.countStatus(m.Status, 1)
	t.sums.add(m, 0, 1)
	t.statuses, t.listed, t.listedStale = nil, nil, nil
	t.generation++
	return r
}

// replace stores m, a newer state of the same member, in r, which must be the result of edit.
func (t *table) replace(r *record, m *Member) {
	t.countStatus(r.member.Status, -1)
	t.countStatus(m.Status, 1)
	if r.member.Status != m.Status {
		t.statuses = nil
		t.sums.add(r.member, t.ltime(r), -1)
		t.sums.add(m, t.ltime(r), 1)
	}
	r.member = m
	t.generation++
	if t.listed == nil {
		return
	}
	// Without calls of list, listedStale must not grow without limit.
	if t.listedStale = append(t.listedStale, r.id); len(t.listedStale) > len(t.listed) {
		t.listed, t.listedStale = nil, nil
	}
}

// setStatus changes the status of r, which must be the result of edit.
func (t *table) setStatus(r *record, s Status) {
	m := *r.member
	m.Status = s
	t.replace(r, &m)
}

func (t *table) countStatus(s Status, d int) {
	switch s {
	case eventbus.StatusFailed:
		t.failed += d
	case eventbus.StatusLeft:
		t.left += d
	case eventbus.StatusLeaving:
		t.leaving += d
	}
}

// remove removes a member and emits a member-reap event. It must not be called while each runs.
func (t *table) remove(r *record, forced bool) {
	r = t.edit(r)
	t.emit(eventbus.MemberReap, r, forced)
	t.setDeparture(r, departure{})
	t.prunes.cancel(r.id)
	t.sums.add(r.member, t.ltime(r), -1)
	if t.ltime(r) != 0 {
		*t.ltimes.Edit(r.id) = 0
	}
	t.count--
	t.countStatus(r.member.Status, -1)
	t.names.release(r.id)
	*r = record{}
	t.statuses, t.listed, t.listedStale = nil, nil, nil
	t.generation++
}

// each iterates over all records, sorted by name. They must not be modified.
func (t *table) each(yield func(*record) bool) {
	for _, id := range t.names.sorted() {
		if r := t.at(id); r != nil && !yield(r) {
			return
		}
	}
}

// list returns all members sorted by name. The slice is immutable.
func (t *table) list() []*Member {
	switch {
	case t.listed == nil:
		t.listed = make([]*Member, 0, t.count)
		for r := range t.each {
			t.listed = append(t.listed, r.member)
		}
		t.listed = t.shared.shareMembers(t.listed)
	case len(t.listedStale) > 0:
		t.listed = slices.Clone(t.listed)
		byName := func(m *Member, name string) int { return cmp.Compare(m.Name, name) }
		for _, id := range t.listedStale {
			m := t.at(id).member
			i, _ := slices.BinarySearchFunc(t.listed, m.Name, byName)
			t.listed[i] = m
		}
	}
	t.listedStale = t.listedStale[:0]
	return t.listed
}

// len returns the number of members in all statuses.
func (t *table) len() int { return t.count }

// isPresent reports whether the named member is alive or leaving.
func (t *table) isPresent(name string) bool {
	r := t.find(name)
	return r != nil && (r.member.Status == eventbus.StatusAlive || r.member.Status == eventbus.StatusLeaving)
}

// othersAlive reports whether there is an alive member besides the local one. With leaving, members
// that are leaving count too.
func (t *table) othersAlive(leaving bool) bool {
	n, local := t.count-t.failed-t.left, t.find(t.local)
	if !leaving {
		n -= t.leaving
	}
	if local != nil && (local.member.Status == eventbus.StatusAlive || leaving && local.member.Status == eventbus.StatusLeaving) {
		n--
	}
	return n > 0
}

// failedAt returns the failed member number i in the order of names.
func (t *table) failedAt(i int) *Member {
	for r := range t.each {
		if r.member.Status != eventbus.StatusFailed {
			continue
		}
		if i == 0 {
			return r.member
		}
		i--
	}
	panic("membership: failed members miscounted")
}
