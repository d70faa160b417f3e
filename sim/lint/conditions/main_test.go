package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// checkFiles runs the check in a new folder with these files.
func checkFiles(t *testing.T, files map[string]string, folders ...string) ([]string, error) {
	t.Helper()
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", tree); err != nil {
		t.Fatal(err)
	}
	return checkFolders(folders)
}

func TestMixedOperatorsAndEmptyCasesAreFound(t *testing.T) {
	mixed := func(at string) string { return "p.go:" + at + ": " + mixedOperators }
	empty := func(at string) string { return "p.go:" + at + ": " + emptyCase }
	// The body begins in line 2.
	for body, want := range map[string][]string{
		"_ = a && b || c":            {mixed("2:5")},
		"_ = a || b && c || d && e":  {mixed("2:20"), mixed("2:10")},
		"_ = !(a || f(b && c || d))": {mixed("2:14")},
		"_ = (a && b) || c":          nil,
		"_ = a && b && (c || d)":     nil,
		"_ = a == b || !(c && d)":    nil,

		"switch {\ncase a:\ncase b:\n\tf()\n}":                  {empty("3:1")},
		"switch a {\ncase 1:\n\tf()\ndefault:\n}":               {empty("5:1")},
		"switch a.(type) {\ncase nil:\n}":                       {empty("3:1")},
		"switch {\ncase a:\n// About b.\ncase b:\n\tf()\n}":     {empty("3:1")},
		"switch {\ncase a:\ncase b:\n\t// Why.\n}":              {empty("3:1")},
		"switch {\ncase a: // Why.\ncase b:\n} // After it.":    {empty("4:1")},
		"switch {\ncase a, // About a.\n\tb:\n}":                {empty("3:1")},
		"switch {\ncase a:\n\t// Why.\ncase b:\n\tf()\n}":       nil,
		"select {\ncase <-a:\ncase b <- struct{}{}:\ndefault:}": nil,
	} {
		got, err := checkFiles(t, map[string]string{"p.go": "package p; func f() {\n" + body + "\n}"}, ".")
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s\ngot %q, %v, want %q", body, got, err, want)
		}
	}
}

func TestAllGoFilesOutsideTestdataAreRead(t *testing.T) {
	const source = "package p; var _ = a && b || c"
	got, err := checkFiles(t, map[string]string{
		"a/deep/p_test.go": source,
		"a/notes.txt":      source,
		"a/testdata/p.go":  source,
		"b/p_plan9.go":     "//go:build x\n\n" + source,
		"c/p.go":           source,
	}, "a", "b")
	for i, finding := range got {
		got[i], _, _ = strings.Cut(strings.ReplaceAll(finding, `\`, "/"), ":")
	}
	if want := []string{"a/deep/p_test.go", "b/p_plan9.go"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestUnreadableInputIsAnError(t *testing.T) {
	for _, name := range []string{"broken.go", "missing"} {
		_, err := checkFiles(t, map[string]string{"broken.go": "package p; func"}, name)
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("got %v, want an error that names %s", err, name)
		}
	}
}
