// Package table stores the members that a node knows.
//
// Its state is a record for each member, their names and addresses, and immutable views of them.
// Simulated nodes share most of this memory. The table has no clock and no rule of the protocol: it
// stores the status that it is given.
package table

import (
	"errors"
	"fmt"

	"serf/swim/paged"
)

// Record is the state of one member in 8 bytes:
//
//	identity index  30 bits   0: the member is unknown
//	status           2 bits
//	incarnation     32 bits
type Record uint64

func newRecord(info, incarnation uint32, s Status) Record {
	return Record(info)<<34 | Record(s)<<32 | Record(incarnation)
}

// Known reports whether the table has the member.
func (r Record) Known() bool { return r != 0 }

func (r Record) info() uint32 { return uint32(r >> 34) }

// Status returns the status of the member.
func (r Record) Status() Status { return Status(r >> 32 & 3) }

// Incarnation returns the incarnation of the member.
func (r Record) Incarnation() uint32 { return uint32(r) }

// Table holds the record of each member by its index in the Interner. It always contains the local
// member. Check states its invariants.
type Table struct {
	records   paged.Table[Record]
	names     *Interner
	len       int
	cap       uint32
	self      uint32 // member index of the local member
	selfAlive bool
	versions  Versions // of the local member
	count     [4]int   // members by status
	retired   []uint32 // identities that the next View may still need

	sum           uint64 // see Sum
	otherVersions int    // members whose protocol versions differ from the local ones
	views         views
	isViewCommon  bool // other tables have the list of members of the last View; see ForgetView
}

// Editor is a Table whose records can be changed. Code that only reads them gets the Table.
type Editor struct{ Table }

// New returns a table that contains the local member, alive with incarnation 1.
func New(names *Interner, local Info) Editor {
	t := Table{names: names, versions: local.Versions}
	member, info := names.intern(local.Name, local.Addr, local.Meta, local.Versions)
	t.self = member
	t.set(member, newRecord(info, 1, Alive))
	return Editor{t}
}

// Get returns the record with member index i, or zero.
func (t *Table) Get(i uint32) Record {
	if r := t.records.At(i); r != nil {
		return *r
	}
	return 0
}

// Self returns the index of the local member.
func (t *Table) Self() uint32 { return t.self }

// Len returns the number of members in the table. This includes the local member and departed
// members that have not been reaped. Most formulas use it as the cluster size.
func (t *Table) Len() int { return t.len }

// Cap returns a number above all member indexes that were ever in use.
func (t *Table) Cap() uint32 { return t.cap }

// Count returns the number of members with a status.
func (t *Table) Count(s Status) int { return t.count[s] }

// Others returns the number of other members that are alive or suspect.
func (t *Table) Others() int {
	others := t.count[Alive] + t.count[Suspect]
	if t.selfAlive {
		others--
	}
	return others
}

// HasOtherVersions reports whether a member has other protocol versions than the local one.
func (t *Table) HasOtherVersions() bool { return t.otherVersions > 0 }

// Find returns the index of a name. If the Interner is shared, this table may not have the member.
func (t *Table) Find(name string) (member uint32, ok bool) { return t.names.find(name) }

// FindBytes is like Find for a name in a packet. It does not allocate.
func (t *Table) FindBytes(name []byte) (member uint32, ok bool) {
	member, ok = t.names.members[string(name)]
	return member, ok
}

// Name returns the name of a member index that is in use.
func (t *Table) Name(member uint32) string { return t.names.name(member) }

// Lookup returns the state of the named member.
func (t *Table) Lookup(name string) (MemberState, bool) {
	member, ok := t.names.find(name)
	if !ok {
		return MemberState{}, false
	}
	r := t.Get(member)
	return t.State(r), r.Known()
}

// LookupBytes returns the index and record of the named member. The record is zero if it is
// unknown.
func (t *Table) LookupBytes(name []byte) (member uint32, r Record) {
	member, ok := t.FindBytes(name)
	if !ok {
		return 0, 0
	}
	return member, t.Get(member)
}

// Info returns the Info in the record of a known member.
func (t *Table) Info(r Record) *Info { return t.names.info(r.info()) }

// InfoOf returns the Info of a known member.
func (t *Table) InfoOf(member uint32) *Info { return t.names.info(t.Get(member).info()) }

// State returns r as a MemberState.
func (t *Table) State(r Record) MemberState {
	if !r.Known() {
		return MemberState{}
	}
	return MemberState{Info: t.names.info(r.info()), Incarnation: r.Incarnation(), Status: r.Status()}
}

// IsAt reports whether the member with this index still has the name and address of info. An index
// is reused after its member was removed, and a member may return at another address while a ping
// to the old one is open.
func (t *Table) IsAt(member uint32, info *Info) bool {
	r := t.Get(member)
	if !r.Known() {
		return false
	}
	is := t.names.info(r.info())
	return is == info || (is.Name == info.Name && SameAddr(is.Addr, info.Addr))
}

// Put adds or replaces a member. It returns its index and the previous record. It copies new bytes.
func (t *Editor) Put(i *Info, s Status, incarnation uint32) (member uint32, old Record) {
	member, info := t.names.intern(i.Name, i.Addr, i.Meta, i.Versions)
	old = t.Get(member)
	if info == old.info() {
		t.names.release(info)
	}
	t.set(member, newRecord(info, incarnation, s))
	return member, old
}

// SetStatus changes the status and incarnation of a known member, and returns the previous record.
func (t *Editor) SetStatus(member uint32, s Status, incarnation uint32) (old Record) {
	return t.set(member, newRecord(t.Get(member).info(), incarnation, s))
}

// Remove removes another member, and returns its record. Its index may be assigned again.
func (t *Editor) Remove(member uint32) (old Record) { return t.set(member, 0) }

// set stores the record of a member and releases the identity of the old one. The new identity must
// already be counted as used by the table.
func (t *Table) set(member uint32, r Record) (old Record) {
	old = t.Get(member)
	t.otherVersions += t.speaksOther(r) - t.speaksOther(old)
	t.sum += t.names.hash(r) - t.names.hash(old)
	if old.Known() && old.info() != r.info() {
		t.retire(old.info())
	}
	if member == t.self {
		t.selfAlive = r.Known() && r.Status() == Alive
	}
	t.setRecord(member, r)
	t.views.generation++
	return old
}

// setRecord stores r at member index i. A zero r removes the member.
func (t *Table) setRecord(i uint32, r Record) {
	old := t.Get(i)
	if old == r {
		return
	}
	if old != 0 {
		t.len--
		t.count[old.Status()]--
	}
	if r != 0 {
		t.len++
		t.count[r.Status()]++
	}
	t.cap = max(t.cap, i+1)
	*t.records.Edit(i) = r
}

// speaksOther returns 1 if r is a member with other protocol versions than the local one, and 0 if
// not.
func (t *Table) speaksOther(r Record) int {
	if r.Known() && t.names.info(r.info()).Versions != t.versions {
		return 1
	}
	return 0
}

// Check returns an error if a counter differs from the records, or if names are not released.
func (t *Table) Check() error {
	var want Table
	for member := range t.cap {
		r := t.Get(member)
		if !r.Known() {
			continue
		}
		if m, ok := t.Find(t.Info(r).Name); !ok || m != member {
			return fmt.Errorf("%q is member %d in the interner, %d in the table", t.Info(r).Name, m, member)
		}
		want.len++
		want.count[r.Status()]++
		want.sum += t.names.hash(r)
		want.otherVersions += t.speaksOther(r)
	}
	names := len(t.names.members)
	leaksNames := !t.IsShared() && names > t.len+len(t.retired)
	switch {
	case !t.Get(t.self).Known():
		return errors.New("the local member is not in the table")
	case want.len != t.len || want.count != t.count || want.sum != t.sum || want.otherVersions != t.otherVersions:
		return fmt.Errorf("%d members, %v by status, sum %x and %d with other versions are counted as %d, %v, %x and %d",
			want.len, want.count, want.sum, want.otherVersions, t.len, t.count, t.sum, t.otherVersions)
	case len(t.retired) > retiredMax || leaksNames:
		return fmt.Errorf("%d names and %d retired identities for %d members", names, len(t.retired), t.len)
	}
	return nil
}
