package roster

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"serf/broadcast"
	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/snapshot"
	"serf/swim"
)

// This file has the remembered members: those that had departed when this run began. They come from
// the snapshot, or from a peer: see handover.go. Each is failed or left, like a departed member of
// the table, and the same intents and timeouts apply.
//
// They are outside the table, because memory is not news, and causes no event.

// memoryGrace is the least time after the start for which a failed member of the snapshot is
// contacted. After a long power cut, all departures are old, and the hosts must still find each other.
const memoryGrace = int64(time.Hour)

// memory holds the remembered members.
//
// Invariant: no name is that of a member of the table.
type memory struct {
	byName    map[string]*remembered
	byAddr    map[netip.AddrPort][]string // may have names that were removed since
	sorted    []*remembered               // nil after an addition; may have removed ones
	absent    *Absent                     // result of Table.Absent; nil after a change
	records   []snapshot.Record           // not taken yet
	version   uint64
	failedSum uint64 // of those that are not private, as in tableSums

	watch watch
	asked uint64 // the last watch whose list this member has asked for
	// isCurrent reports that a peer has been heard. Before that, all members of the snapshot are
	// remembered, and none is known to be absent.
	isCurrent bool
}

type remembered struct {
	member  *eventbus.Member // without versions
	hasTags bool             // its tags are known
	since   int64            // when it departed; negative before the start
	seen    int64            // when it was last known to be a member, or longAgo
	ltime   uint64           // of the last intent
	// isPresumed reports that nobody has seen it fail: it was alive in a snapshot, and is absent.
	isPresumed bool
	// isPrivate reports that the cluster does not list it, but may only have forgotten it. It is
	// in no view. It is still contacted, and blocks a change of the keys.
	isPrivate  bool
	isOwn      bool // it is from the local snapshot
	isRecorded bool // the snapshot has since
}

// recall fills the memory from the snapshot. A member that was alive counts as having failed at
// the start.
func (t *Table) recall(r *snapshot.Recovered) {
	if len(r.Alive) > 0 && !r.KnownAt.IsZero() {
		t.memory.watch.before = min(t.env.At(r.KnownAt), 0)
	}
	start := t.env.Time(0).Unix()
	add := func(targets []snapshot.JoinTarget, like remembered, status eventbus.Status) {
		for _, target := range targets {
			// The snapshot lists the local member, too, possibly under a former name.
			isLocal := target.Name == t.local || swim.SameAddr(target.Addr, t.env.Addr())
			if isLocal || !target.Addr.IsValid() || t.memory.byName[target.Name] != nil {
				continue
			}
			x, about := like, r.About[target.Name]
			x.member = &eventbus.Member{Name: target.Name, Addr: env.Unmap(target.Addr), Status: status}
			x.hasTags = about.Tags != nil
			if len(about.Tags) > 0 {
				x.member.Tags = about.Tags
			}
			if about.Since > 0 && about.Since <= start { // otherwise it is unknown, or a clock is wrong
				x.since = (about.Since - start) * int64(time.Second)
				x.seen, x.isRecorded = x.since, true
			}
			x.isOwn, x.isPrivate = true, target.Name == "" || t.hasExpired(0, &x)
			t.remember(&x)
		}
	}
	add(r.Alive, remembered{seen: t.memory.watch.before, isPresumed: true}, eventbus.StatusFailed)
	add(r.Failed, remembered{seen: longAgo}, eventbus.StatusFailed)
	add(r.Gone, remembered{seen: longAgo, ltime: r.Clock}, eventbus.StatusLeft)
}

// remember adds x, or replaces the member of that name.
func (t *Table) remember(x *remembered) {
	m := &t.memory
	t.unremember(x.member.Name)
	if m.byName == nil {
		m.byName, m.byAddr = make(map[string]*remembered), make(map[netip.AddrPort][]string)
	}
	m.byName[x.member.Name], m.sorted = x, nil
	if x.isOwn || x.isPresumed {
		m.byAddr[x.member.Addr] = append(m.byAddr[x.member.Addr], x.member.Name)
	}
	t.countMemory(x, 1)
}

func (t *Table) unremember(name string) *remembered {
	m := &t.memory
	x := m.byName[name]
	if x == nil {
		return nil
	}
	delete(m.byName, name)
	t.countMemory(x, -1)
	if len(m.byName) == 0 {
		m.byName, m.byAddr, m.sorted = nil, nil, nil
	}
	return x
}

// countMemory adds x to what is derived from the memory. With sign −1, it removes x.
func (t *Table) countMemory(x *remembered, sign int) {
	if x.member.Status == eventbus.StatusFailed && !x.isPrivate {
		t.memory.failedSum += uint64(sign) * broadcast.Mix(broadcast.Hash(x.member.Name))
	}
	t.memory.absent = nil
	t.statuses = nil
	t.memory.version++
	t.generation++
}

func (t *Table) setPrivate(x *remembered, isPrivate bool) {
	if x.isPrivate != isPrivate {
		t.countMemory(x, -1)
		x.isPrivate = isPrivate
		t.countMemory(x, 1)
	}
}

// meet replaces the memory of m with m.
func (t *Table) meet(m *eventbus.Member) {
	t.unremember(m.Name)
	for _, name := range t.memory.byAddr[m.Addr] {
		t.Displace(name)
	}
}

// Displace notes that another agent has the address of a remembered member. Unless the cluster has
// seen that member fail, it is forgotten: its host has a new name, or is gone.
func (t *Table) Displace(name string) {
	if x := t.memory.byName[name]; t.IsLost(name) && (x.isPresumed || x.isPrivate || x.seen == longAgo) {
		t.forget(name)
	}
}

// forget removes a remembered member, also from the snapshot.
func (t *Table) forget(name string) {
	if x := t.unremember(name); x != nil {
		t.memory.records = append(t.memory.records, snapshot.Record{Kind: snapshot.RecordGone, Name: x.member.Name})
	}
}

// correctMemory applies an intent about a member that is not in the table. After a join intent the
// member counts as failed, because it has returned and may have crashed since.
func (t *Table) correctMemory(now int64, name string, i intent, prune bool) {
	x, status := t.memory.byName[name], eventbus.StatusFailed
	if i.leave {
		status = eventbus.StatusLeft
	}
	switch {
	case x == nil || i.ltime < x.ltime || (i.ltime == x.ltime && !prune):
		return
	case prune:
		t.prunes.remember(x.member.Name, donePrune{i.ltime, now + pruneRepeatInterval})
		t.forget(name)
		return
	}
	x.ltime = i.ltime
	if x.member.Status == status {
		return
	}
	t.countMemory(x, -1)
	x.member = &eventbus.Member{Name: x.member.Name, Addr: x.member.Addr, Tags: x.member.Tags, Status: status}
	t.countMemory(x, 1)
	t.recordMemory(x)
}

func (t *Table) hasExpired(now int64, x *remembered) bool {
	if x.member.Status == eventbus.StatusLeft {
		return now-x.since > int64(t.cfg.TombstoneTimeout)
	}
	return now-x.since > int64(t.cfg.ReconnectTimeout)
}

// reapMemory forgets the members that departed too long ago. A lone member still contacts them,
// because they may be its only way back into the cluster.
func (t *Table) reapMemory(now int64) {
	for _, x := range t.rememberedList() {
		isAlone, isEarly := !t.OthersAlive(true), now < min(memoryGrace, int64(t.cfg.ReconnectTimeout))
		switch isExpired := t.hasExpired(now, x); {
		case isExpired && x.isOwn && t.IsLost(x.member.Name) && (isAlone || isEarly):
			t.setPrivate(x, true)
		case isExpired:
			t.forget(x.member.Name)
		case !x.isRecorded && !isAlone: // or an agent that restarts each night would never forget
			t.recordMemory(x)
		}
	}
}

func (t *Table) recordMemory(x *remembered) {
	x.isRecorded = true
	tags := x.member.Tags
	if x.hasTags && tags == nil {
		tags = map[string]string{}
	}
	t.memory.records = append(t.memory.records, snapshot.Departure(x.member, tags, t.env.Time(x.since))...)
}

// rememberedList returns all remembered members sorted by name. It is valid until the next call.
func (t *Table) rememberedList() []*remembered {
	m := &t.memory
	if m.sorted == nil {
		m.sorted = slices.SortedFunc(maps.Values(m.byName), func(a, b *remembered) int { return cmp.Compare(a.member.Name, b.member.Name) })
	} else if len(m.sorted) > len(m.byName) {
		m.sorted = slices.DeleteFunc(m.sorted, func(x *remembered) bool { return m.byName[x.member.Name] == nil })
	}
	return m.sorted
}

// TakeRecords returns the records for the snapshot that no member event implies.
func (t *Table) TakeRecords() []snapshot.Record {
	records := t.memory.records
	t.memory.records = nil
	return records
}
