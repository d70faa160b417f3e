package main

import "testing"

// TestEachMutantMatchesTheSource finds mutants that no longer match the code. "make sim-mutants"
// would report them only later.
func TestEachMutantMatchesTheSource(t *testing.T) {
	if _, err := plant("../..", t.TempDir(), mutants); err != nil {
		t.Error(err)
	}
	if len(mutants) < 25 {
		t.Errorf("%d mutants, want at least 25", len(mutants))
	}
}

func TestMutantWithoutMatchIsReported(t *testing.T) {
	for _, m := range []mutant{
		{what: "missing", file: "swim/node.go", old: "no such code", new: "x"},
		{what: "not in a function", file: "swim/node.go", old: "package swim", new: "package other"},
	} {
		if _, err := plant("../..", t.TempDir(), []mutant{m}); err == nil {
			t.Errorf("%s: no error", m.what)
		}
	}
}
