package main

import (
	"testing"
	"testing/fstest"
)

func TestTestsAreSelectedByTagsAndCalls(t *testing.T) {
	files := fstest.MapFS{
		"a/a_test.go": {Data: []byte(`package a
			func TestFast(t *testing.T) { /* testutil.Long(t) */ }
			func TestLate(t *testing.T) { t.Parallel(); testutil.Long(t) }
			func helper(t *testing.T) { testutil.Long(t) }`)},
		"b/b_test.go": {Data: []byte(`//go:build long

			package b
			func TestLarge(t *testing.T) { testutil.Long(t) }
			func TestHuge(t *testing.T) {}`)},
		"c/c_linux_test.go": {Data: []byte(`//go:build real && long

			package c
			func TestReal(t *testing.T) {}`)},
	}
	for _, c := range []struct {
		selection selection
		want      string
	}{
		{selection{call: "testutil.Long", without: "long"}, "-run ^(TestLate)$ ./a"},
		{selection{call: "testutil.Long", with: "long"}, "-run ^(TestLarge)$ ./b"},
		{selection{with: "long", without: "real"}, "-run ^(TestLarge|TestHuge)$ ./b"},
		{selection{with: "long", except: []string{"b"}}, "-run ^(TestReal)$ ./c"},
		{selection{call: "other", also: "*_linux_test.go"}, "-run ^(TestReal)$ ./c"},
		{selection{call: "other"}, ""},
	} {
		got, err := c.selection.arguments(files, ".")
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%+v: got %q, %v; want %q", c.selection, got, err, c.want)
		}
	}
}
