package peers

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// info returns the member that gets the index i in newTable.
func info(i int) *table.Info {
	return &table.Info{Name: fmt.Sprint("m", i), Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 1)}
}

// newTable returns a table of alive members. The local one has the index 0.
func newTable(size int) *table.Table { return &newEditor(size).Table }

func newEditor(size int) *table.Editor {
	t := table.New(table.NewInterner(false), *info(0))
	for i := 1; i < size; i++ {
		t.Put(info(i), table.Alive, 1)
	}
	return &t
}

// TestContactsAreTheLatest compares the ring buffer with a list of all contacts.
func TestContactsAreTheLatest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := NewContacts(newTable(1), time.Second, false)
		var model []contactTime
		member := rapid.OneOf(rapid.Uint32Range(0, 2*contactsMax), rapid.Uint32Range(0, 3), rapid.Uint32())
		for now := range int64(rapid.IntRange(0, 4*contactsMax).Draw(t, "contacts")) {
			m := member.Draw(t, "member")
			c.Note(m, now)
			if n := len(model); n > 0 && model[n-1].member == m {
				model = model[:n-1]
			}
			model = append(model, contactTime{now, m})
		}
		want := make(map[uint32]int64)
		for i, h := range model {
			if want[h.member] = timer.LongAgo; i >= len(model)-contactsMax {
				want[h.member] = h.at
			}
		}
		for m, at := range want {
			if got := c.Last(m); got != at {
				t.Fatalf("member %d: got %d, want %d", m, got, at)
			}
		}
	})
}

func neverSuspected(uint32) int64 { return timer.Never }

// If the interner contains many more members than the node knows, members are probed in random
// order.
func TestStalestIsChosenUnlessTheTableIsLarge(t *testing.T) {
	for capacity, probed := range map[int]uint32{5: 3, stalestCapMax: 3, stalestCapMax + 1: 1} {
		editor := newEditor(capacity)
		members := &editor.Table
		for member := 5; member < capacity; member++ {
			editor.Remove(uint32(member))
		}
		c := NewContacts(members, time.Second, true)
		for _, member := range []uint32{1, 2, 4} {
			c.Note(member, 10)
		}
		want(t, fmt.Sprint("probed with ", capacity, " indexes"), c.ChooseProbe(1, 20, neverSuspected), probed)
	}
}

func TestUnackedRestrictionsEndAfterFewAcks(t *testing.T) {
	members := newTable(100)
	s := NewSelector(members, rand.New(rand.NewPCG(1, 2)), nil, false)
	s.NoteAck(1, info(1))
	for range 10 * unackedFailuresMax {
		s.NoteFailure(2)
	}
	want(t, "restricted", s.MostlyUnacked(), true)
	want(t, "successors", fmt.Sprint(s.Successors(nil, 2)), "[1]")
	acks := 0
	for ; s.MostlyUnacked(); acks++ {
		s.NoteAck(uint32(2+acks), info(2+acks))
	}
	want(t, "acks until the restrictions end", acks, 4)
	want(t, "unacked members", s.Unacked(), 99-5)
}

func TestPortIsTestedUntilItsStateIsKnown(t *testing.T) {
	var p Ports
	tested := func() bool { _, ok := p.NextTest([]uint32{1, 2}); return ok }
	p.Reset(2)
	want(t, "new member is proven", p.IsProven(2), false)
	want(t, "tests of a new member", [2]bool{tested(), tested()}, [2]bool{true, false})
	p.NoteRefusing(2)
	want(t, "test after the first refusal", tested(), true)
	p.NoteRefusing(2)
	want(t, "test after the second refusal", tested(), false)
	p.NoteAccepted(2)
	want(t, "proven and refusing", [2]bool{p.IsProven(2), p.IsRefusing(2)}, [2]bool{true, false})
}

func TestAbsenceIsDetected(t *testing.T) {
	for name, c := range map[string]struct {
		now, due                 int64
		suspended                time.Duration
		probing, stall, outdated bool
	}{
		"late timer":     {now: 110, due: 100},
		"short stall":    {now: 111, due: 100, stall: true},
		"long stall":     {now: 151, due: 100, stall: true, outdated: true},
		"suspended host": {now: 100, due: 100, suspended: 51, stall: true, outdated: true},
		"no traffic":     {now: 100, due: 100, probing: true, outdated: true},
	} {
		a := NewAbsence(newTable(3), Limits{Stall: 10, Gap: 20, Outdated: 50})
		stall, outdated := a.Detect(c.now, c.due, c.suspended, c.probing)
		want(t, name, [2]bool{stall, outdated}, [2]bool{c.stall, c.outdated})
		stall, outdated = a.Detect(c.now, c.due, c.suspended, c.probing)
		want(t, name+" is reported again", stall || outdated, false)
		want(t, name+" leaves m1 unconfirmed", a.IsUnconfirmed("m1"), c.outdated)
	}
}

func TestMembersThatNoPeerListsAreCheckedOnce(t *testing.T) {
	a := NewAbsence(newTable(4), Limits{})
	a.Detect(100, 1, 0, false)
	want(t, "before a push/pull", len(slices.Collect(a.Unchecked)), 0)
	a.ConfirmListed([]table.MemberState{{Info: info(1), Status: table.Dead}, {Info: info(2)}})
	for range a.Unchecked {
		break // there is no room for a check
	}
	want(t, "after it", fmt.Sprint(slices.Collect(a.Unchecked)), "[1 3]")
	want(t, "later", len(slices.Collect(a.Unchecked)), 0)
}

func TestLoneMemberHasNoOutdatedTable(t *testing.T) {
	a := NewAbsence(newTable(1), Limits{})
	stall, outdated := a.Detect(100, 1, 0, false)
	want(t, "stall, outdated and unsynced", fmt.Sprint(stall, outdated, a.IsUnsynced()), "true false false")
}

func TestUnknownNameIsNotUnconfirmed(t *testing.T) {
	names := table.NewInterner(true)
	table.New(names, *info(0)) // another node takes the index 0
	members := table.New(names, *info(1))
	members.Put(info(0), table.Alive, 1)
	a := NewAbsence(&members.Table, Limits{})
	a.Detect(100, 1, 0, false)
	want(t, "m0 and m7", [2]bool{a.IsUnconfirmed("m0"), a.IsUnconfirmed("m7")}, [2]bool{true, false})
}

func TestOnlyOtherKnownMembersHaveASecondAddress(t *testing.T) {
	members := newEditor(2)
	c := NewContacts(&members.Table, time.Second, false)
	for member, has := range []bool{false, true, false} {
		c.NoteAlias(uint32(member), info(member), info(9).Addr.Addr())
		want(t, fmt.Sprint("member ", member), c.IsSentBy(uint32(member), info(member), info(9).Addr), has)
	}
	members.Remove(1)
	want(t, "valid after the removal", c.Check() == nil, false)
	c.Forget(1)
	want(t, "error after Forget", c.Check(), nil)
}

func TestAckFromAFormerAddressDoesNotCount(t *testing.T) {
	s := NewSelector(newTable(3), nil, nil, false)
	s.NoteAck(1, &table.Info{Name: "m1", Addr: info(9).Addr})
	want(t, "unacked members", s.Unacked(), 2)
}

func TestUnrestrictedSelectorSkipsNoProbe(t *testing.T) {
	for _, unrestricted := range []bool{false, true} {
		s := NewSelector(newTable(5), nil, nil, unrestricted)
		s.NoteAck(1, info(1))
		s.NoteProbe(2)
		s.NoteFailure(2)
		want(t, "skipped", s.SkipsProbe(3), !unrestricted)
	}
}
