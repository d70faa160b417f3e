package roster

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestOnlyALeaveThatNoViewShowsIsARemoval(t *testing.T) {
	m := leavingToBePruned(t)
	for _, name := range []string{"left", "pruned"} {
		m.join(name)
		m.table.OnDeparture(0, name, false, nil)
	}
	m.table.OnJoinIntent(1, 50, "returned")
	for i, name := range []string{"a", "left", "pruned", "pruned", "unknown", "returned"} {
		m.table.OnLeaveIntent(1, uint64(20+i), name, name == "pruned")
	}
	testutil.WantList(t, "names", m.table.Removals().Names(), "a", "pruned", "unknown")
	testutil.Want(t, "count", m.table.Removals().Count(), 3)
}

func TestRemovalsAreLimitedAndImmutable(t *testing.T) {
	var log removalLog
	for i := range removalsMax {
		log.add(fmt.Sprint(i))
	}
	r := log.current
	log.add("new")
	next := log.current
	testutil.Want(t, "indexed names", len(log.has), removalsMax)
	testutil.Want(t, "count", next.Count(), removalsMax+1)
	testutil.Want(t, "names", len(next.Names()), removalsMax)
	testutil.Want(t, "oldest", next.Names()[0], "1")
	testutil.Want(t, "newest", next.Names()[removalsMax-1], "new")
	testutil.Want(t, "oldest of the predecessor", r.Names()[0], "0")
}

func TestMemberThatReturnsIsNoLongerRemoved(t *testing.T) {
	m := leavingToBePruned(t)
	for _, name := range []string{"joins", "announces", "is announced late", strings.Repeat("x", removalNameBytesMax+1)} {
		m.table.OnLeaveIntent(1, 20, name, true)
	}
	before := m.table.Removals()
	m.join("joins")
	m.table.OnJoinIntent(2, 21, "announces")
	m.table.OnJoinIntent(2, 19, "is announced late")
	testutil.WantList(t, "names", m.table.Removals().Names(), "a", "is announced late")
	testutil.Want(t, "count", m.table.Removals().Count(), before.Count()+2)
	testutil.WantList(t, "earlier names", before.Names(), "a", "joins", "announces", "is announced late")
}

func TestRefutedPruneIsNotARemoval(t *testing.T) {
	m := leavingToBePruned(t)
	testutil.WantList(t, "while it is pending", m.table.Removals().Names(), "a")
	m.table.OnJoinIntent(1, 50, "a")
	testutil.WantList(t, "after the refutation", m.table.Removals().Names())
}
