package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestUsesAreFoundByDeclaration(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":               {Data: []byte("module m\ngo 1.26\n")},
		"p/p.go":               {Data: []byte("package p\ntype T int\ntype Frozen interface{ Old() }\nconst New = Former\n")},
		"p/deprecated.go":      {Data: []byte("package p\nconst Former, Older = 1, Former\nfunc (T) Old() {}\n")},
		"p/deprecated_test.go": {Data: []byte("package p\nconst _ = Former\nfunc ExampleT_Old() {\n/* Output: */\n}\n")},
		"q/q.go":               {Data: []byte("package q\nimport \"m/p\"\nvar _ = p.T.Old\nvar _ = p.Frozen.Old\n")},
		"q/tagged.go":          {Data: []byte("//go:build x\npackage q\nimport \"m/p\"\nconst Older = p.Older\nconst _ = Older\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	uses, err := findUses(dir, []string{"-tags=x"})
	for i, use := range uses {
		use, _, _ = strings.Cut(use, " is deprecated")
		uses[i] = filepath.Base(use)
	}
	if want := []string{"p.go:4:13: Former", "q.go:3:13: Old", "tagged.go:4:17: Older"}; err != nil || !slices.Equal(uses, want) {
		t.Errorf("got %q, %v, want %q", uses, err, want)
	}
}
