package table

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestChoiceIsLimited(t *testing.T) {
	got := newTable(2*ChooseMax).Choose(nil, 2*ChooseMax, rand.New(rand.NewPCG(1, 2)), func(uint32, Record) bool { return true })
	want(t, "chosen", len(got), ChooseMax)
}

func TestRareMembersAreChosenOnceInAnyOrder(t *testing.T) {
	table, rng, seen := newTable(100), rand.New(rand.NewPCG(1, 2)), map[string]int{}
	for range 100 {
		seen[fmt.Sprint(table.Choose(nil, 2, rng, func(member uint32, _ Record) bool { return member < 2 }))]++
	}
	if len(seen) != 2 || seen["[0 1]"] < 30 || seen["[1 0]"] < 30 {
		t.Errorf("got %v, want both orders about equally often", seen)
	}
}

func TestSuccessorsAreLiveAndAppearOnce(t *testing.T) {
	table := newTable(5)
	table.Remove(1)
	table.Put(info(7), Alive, 1) // takes the free index
	table.SetStatus(2, Dead, 1)
	skip := func(member uint32) bool { return member == 3 }
	want(t, "all", fmt.Sprint(slices.Sorted(slices.Values(table.Successors(nil, 9, skip)))), "[1 4]")
	want(t, "limited", len(table.Successors(nil, 1, skip)), 1)
}

func TestUpdatesOfAMemberReuseItsMemory(t *testing.T) {
	table, member := newTable(2), info(1)
	for i := range 10 {
		member.Meta = []byte{byte(i)}
		table.Put(member, Alive, 1)
		table.View()
	}
	want(t, "error", table.Check(), nil)
	want(t, "few identities", table.Get(1).info() <= 3, true)
	want(t, "the view is reused", table.View(), table.View())
}

func TestPopulationIsTheFirstView(t *testing.T) {
	names, newer := NewInterner(true), info(1)
	newer.Versions = Versions{1, 5, 2}
	population := names.NewPopulation([]Info{*info(2), *newer, *info(0)})
	table := New(names, *info(0))
	before := table.View().Generation
	table.AddPopulation(population)
	table.ForgetView()
	want(t, "first member", population.Members()[0].Info.Name, "m0")
	want(t, "the list is shared", sameList(table.View().Members, population.Members()), true)
	want(t, "the generation has grown", table.Generation() > before, true)
	want(t, "other versions", table.HasOtherVersions(), true)
	want(t, "error", table.Check(), nil)
	table.Put(info(1), Alive, 2)
	want(t, "other versions after the update", table.HasOtherVersions(), false)
}

func TestOnlyTheCurrentSharedListIsIdentical(t *testing.T) {
	names := NewInterner(true)
	a, b := New(names, *info(1)), New(names, *info(0))
	identical := func(table *Editor, list []MemberState) string { return fmt.Sprint(table.Identical(list)) }
	a.Put(info(0), Alive, 1)
	b.Put(info(1), Alive, 1)
	a.Put(info(2), Suspect, 1)
	want(t, "without a view", identical(&a, b.View().Members), "0 [] false")
	a.View()
	want(t, "other list", identical(&a, b.View().Members), "0 [] false")
	b.Put(info(2), Suspect, 1)
	want(t, "equal list", identical(&a, b.View().Members), "1 [2] true")
	a.SetStatus(2, Dead, 1)
	want(t, "after a change", identical(&a, b.View().Members), "0 [] false")
	single := newTable(2)
	want(t, "table that shares nothing", identical(single, single.View().Members), "0 [] false")
}

func TestWalkFindsOnlyEqualAliveMembers(t *testing.T) {
	table := New(NewInterner(true), *info(0))
	table.Put(info(2), Alive, 1)
	table.Put(info(3), Alive, 1)
	table.Put(info(4), Suspect, 1)
	known := table.View().Members
	w := table.Walk()
	for i, m := range []MemberState{known[0], {Info: info(1)}, known[1], {Info: known[2].Info, Incarnation: 2}, known[3]} {
		want(t, m.Info.Name, w.Unchanged(&m), i == 2)
	}
}

func TestRangesContainOnlyKnownMembers(t *testing.T) {
	table, sums := newTable(3), make([]uint64, 1)
	table.Remove(1)
	table.AddRangeSums(sums)
	want(t, "sum", sums[0], table.Sum())
	want(t, "selected", len(table.RangeMembers([]bool{true})), 2)
	want(t, "not selected", len(table.RangeMembers([]bool{false})), 0)
}
