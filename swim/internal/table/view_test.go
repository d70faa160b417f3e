package table

import (
	"fmt"
	"testing"
)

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
