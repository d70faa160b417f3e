package table

import (
	"testing"

	"serf/sim/testutil"
)

func TestPopulationIsTheFirstView(t *testing.T) {
	names, newer := NewInterner(true), info(1)
	newer.Versions = Versions{1, 5, 2}
	population := names.NewPopulation([]Info{*info(2), *newer, *info(0)})
	table := New(names, *info(0))
	before := table.View().Generation
	table.AddPopulation(population)
	table.ForgetView()
	testutil.Want(t, "first member", population.Members()[0].Info.Name, "m0")
	testutil.Want(t, "the list is shared",
		sameList(table.View().Members, population.Members()), true)
	testutil.Want(t, "the generation has grown", table.Generation() > before, true)
	testutil.Want(t, "other versions", table.HasOtherVersions(), true)
	testutil.Want(t, "error", table.Check(), nil)
	table.Put(info(1), Alive, 2)
	testutil.Want(t, "other versions after the update", table.HasOtherVersions(), false)
}

func TestOnlyTheCurrentSharedListIsIdentical(t *testing.T) {
	names := NewInterner(true)
	a, b := New(names, *info(1)), New(names, *info(0))
	type result struct {
		self      int
		notAlive  []int
		identical bool
	}
	check := func(what string, table *Editor, list []MemberState, want result) {
		t.Helper()
		self, notAlive, identical := table.Identical(list)
		testutil.Want(t, what+": identical", identical, want.identical)
		testutil.Want(t, what+": position of the local member", self, want.self)
		testutil.WantList(t, what+": not alive", notAlive, want.notAlive...)
	}
	a.Put(info(0), Alive, 1)
	b.Put(info(1), Alive, 1)
	a.Put(info(2), Suspect, 1)
	check("without a view", &a, b.View().Members, result{})
	a.View()
	check("other list", &a, b.View().Members, result{})
	b.Put(info(2), Suspect, 1)
	check("equal list", &a, b.View().Members, result{self: 1, notAlive: []int{2}, identical: true})
	a.SetStatus(2, Dead, 1)
	check("after a change", &a, b.View().Members, result{})
	single := newTable(2)
	check("table that shares nothing", single, single.View().Members, result{})
}

func TestWalkFindsOnlyEqualAliveMembers(t *testing.T) {
	table := New(NewInterner(true), *info(0))
	table.Put(info(2), Alive, 1)
	table.Put(info(3), Alive, 1)
	table.Put(info(4), Suspect, 1)
	known := table.View().Members
	w := table.Walk()
	for i, m := range []MemberState{known[0], {Info: info(1)}, known[1], {Info: known[2].Info, Incarnation: 2}, known[3]} {
		testutil.Want(t, m.Info.Name, w.Unchanged(&m), i == 2)
	}
}

func TestIdentityOfAPopulationOutlastsItsRemoval(t *testing.T) {
	names := NewInterner(true)
	population := names.NewPopulation([]Info{*info(0), *info(1), *info(2), *info(3)})
	var tables []Editor
	for _, local := range []*Info{info(0), info(1), info(2)} {
		table := New(names, *local)
		table.AddPopulation(population)
		tables = append(tables, table)
	}
	member, _ := tables[0].Find("m3")
	tables[0].Remove(member)
	tables[1].Remove(member)
	_, known := tables[2].Lookup("m3")
	testutil.Want(t, "known in the third table", known, true)
}
