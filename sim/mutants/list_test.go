package main

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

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

func TestEachNamedTestExists(t *testing.T) {
	for _, m := range mutants {
		if m.test == "" {
			continue
		}
		files, err := filepath.Glob(filepath.Join("../..", m.testFolder(), "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(files, func(file string) bool {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			return bytes.Contains(source, []byte("\nfunc "+m.test+"("))
		}) {
			t.Errorf("%s: %s is not a test in %s", m.what, m.test, m.testFolder())
		}
	}
}
