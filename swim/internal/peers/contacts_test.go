package peers

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"

	"serf/sim/testutil"
	"serf/swim/internal/table"
	"serf/swim/internal/timer"
)

func TestSuspectIsProbedOncePerRound(t *testing.T) {
	const second = int64(time.Second)
	for _, tt := range []struct {
		suspectedAt, now int64
		probed           uint32
	}{{timer.Never, 11, 1}, {9, 11, 2}, {11, 11, 1}, {9, 12, 1}} {
		for first := uint32(1); first <= 2; first++ {
			c := NewContacts(newTable(3), time.Second, true)
			c.ChooseProbe(1, 10*second, neverSuspected)
			c.Note(2, 11*second)
			got := c.ChooseProbe(first, tt.now*second, func(member uint32) int64 {
				if member != 1 || tt.suspectedAt == timer.Never {
					return timer.Never
				}
				return tt.suspectedAt * second
			})
			testutil.Want(t, fmt.Sprint(tt, " beginning with ", first), got, tt.probed)
		}
	}
}

func TestTalkativeMemberIsProbedToo(t *testing.T) {
	editor := newEditor(5)
	editor.Remove(3)
	editor.SetStatus(4, table.Dead, 1)
	c := NewContacts(&editor.Table, time.Second, true)
	var probed []uint32
	for i := range int64(8) {
		now := (10 + i) * int64(time.Second)
		c.Note(1, now-int64(time.Second))
		c.Note(2, now-int64(time.Second)/10)
		probed = append(probed, c.ChooseProbe(1, now, neverSuspected))
	}
	testutil.WantList(t, "probes", probed, 1, 1, 1, 1, 1, 2, 1, 1)
}

func TestLargeClusterIsProbedInTheGivenOrder(t *testing.T) {
	c := NewContacts(newTable(stalestMax+2), time.Second, true)
	c.Note(1, 10)
	for now := range int64(2) {
		testutil.Want(t, "probed", c.ChooseProbe(1, 20+now, neverSuspected), 1)
	}
}

func TestHostIsTheSameInAnyForm(t *testing.T) {
	for _, tt := range []struct {
		host, from string
		same       bool
	}{
		{"::ffff:10.0.0.1", "10.0.0.1:1", true}, {"10.0.0.1", "10.0.0.2:1", false},
		{"fe80::1", "[fe80::1%eth0]:1", true}, {"fe80::1%eth0", "[fe80::1%eth0]:1", true},
	} {
		testutil.Want(t, fmt.Sprint(tt),
			SameHost(netip.MustParseAddr(tt.host), netip.MustParseAddrPort(tt.from)), tt.same)
	}
}

func TestEachMemberKeepsItsSecondAddress(t *testing.T) {
	c := NewContacts(newTable(4), time.Second, false)
	c.NoteAlias(1, info(1), info(8).Addr.Addr())
	c.NoteAlias(2, info(2), info(9).Addr.Addr())
	for host, own := range map[int]bool{1: true, 8: true, 9: false} {
		testutil.Want(t, fmt.Sprint("host ", host), c.IsSentBy(1, info(1), info(host).Addr), own)
	}
	testutil.Want(t, "without any address", c.IsSentBy(3, info(3), netip.AddrPort{}), false)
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
			want[h.member] = timer.LongAgo
			if i >= len(model)-contactsMax {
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
		testutil.Want(t, fmt.Sprint("probed with ", capacity, " indexes"),
			c.ChooseProbe(1, 20, neverSuspected), probed)
	}
}

func TestOnlyOtherKnownMembersHaveASecondAddress(t *testing.T) {
	members := newEditor(2)
	c := NewContacts(&members.Table, time.Second, false)
	for member, has := range []bool{false, true, false} {
		c.NoteAlias(uint32(member), info(member), info(9).Addr.Addr())
		testutil.Want(t, fmt.Sprint("member ", member),
			c.IsSentBy(uint32(member), info(member), info(9).Addr), has)
	}
	members.Remove(1)
	testutil.Want(t, "valid after the removal", c.Check() == nil, false)
	c.Forget(1)
	testutil.Want(t, "error after Forget", c.Check(), nil)
}

// A larger cluster still needs the contact times for IsOverdue.
func TestStalestIsChosenOnlyAmongNineMembers(t *testing.T) {
	for members, probed := range map[int]uint32{9: 3, 10: 1} {
		c := NewContacts(newTable(members), time.Second, true)
		now := int64(time.Minute)
		for member := range uint32(members) {
			if member != 3 {
				c.Note(member, now)
			}
		}
		testutil.Want(t, fmt.Sprint("probed among ", members), c.ChooseProbe(1, now, neverSuspected), probed)
		testutil.Want(t, fmt.Sprint("overdue among ", members), c.IsOverdue(3, now), true)
	}
}
