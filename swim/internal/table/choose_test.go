package table

import (
	"math/rand/v2"
	"slices"
	"testing"

	"serf/sim/testutil"
)

func TestChoiceIsLimited(t *testing.T) {
	got := newTable(2*ChooseMax).Choose(nil, 2*ChooseMax, rand.New(rand.NewPCG(1, 2)), func(uint32, Record) bool { return true })
	testutil.Want(t, "chosen", len(got), ChooseMax)
}

func TestRareMembersAreChosenOnceInAnyOrder(t *testing.T) {
	table, rng, seen := newTable(100), rand.New(rand.NewPCG(1, 2)), map[[2]uint32]int{}
	for range 100 {
		chosen := table.Choose(nil, 2, rng, func(member uint32, _ Record) bool { return member < 2 })
		if len(chosen) != 2 {
			t.Fatalf("got %v, want two members", chosen)
		}
		seen[[2]uint32(chosen)]++
	}
	if len(seen) != 2 || seen[[2]uint32{0, 1}] < 30 || seen[[2]uint32{1, 0}] < 30 {
		t.Errorf("got %v, want both orders about equally often", seen)
	}
}

func TestSuccessorsAreLiveAndAppearOnce(t *testing.T) {
	table := newTable(5)
	table.Remove(1)
	table.Put(info(7), Alive, 1) // takes the free index
	table.SetStatus(2, Dead, 1)
	skip := func(member uint32) bool { return member == 3 }
	testutil.WantList(t, "all", slices.Sorted(slices.Values(table.Successors(nil, 9, skip))), 1, 4)
	testutil.Want(t, "limited", len(table.Successors(nil, 1, skip)), 1)
}
