//go:build unix

package main

import (
	"context"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func TestEachKindOfMutationIsPlanted(t *testing.T) {
	const source = `package p
func f(a, b int) int {
	const c = min(1, 2)
	if a < 0 { panic("negative") }
	if a > 1 && b > 2 || a == b { return 0 }
	if b > 3 { a = max(a, b) }
	for i := 0; i < b; i++ { d := i; a += d }
	mu.Lock(); defer mu.Unlock()
	if a > 4 { return 1 } else if a > 5 { return 2 }
	switch { case a > 6, b > 7: return 3; default: }
	switch a { case 8: return 4 }
	return a
}`
	mutations, planted, err := mutate("p.go", []byte(source), 1)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, m := range mutations {
		got = append(got, m.String())
	}
	want := []string{
		"p.go:5:5:guard never `a > 1 && b > 2 || a == b`",
		"p.go:5:5:or never `a > 1 && b > 2`",
		"p.go:5:23:or never `a == b`",
		"p.go:5:5:and always `a > 1`",
		"p.go:5:14:and always `b > 2`",
		"p.go:6:5:guard always `b > 3`",
		"p.go:6:13:statement drop `a = max(a, b)`",
		"p.go:6:17:swap exchange min and max in `max(a, b)`",
		"p.go:6:21:bound drop the argument `a`",
		"p.go:6:24:bound drop the argument `b`",
		"p.go:7:35:statement drop `a += d`",
		"p.go:9:5:branch never `a > 4`",
		"p.go:9:32:guard never `a > 5`",
		"p.go:10:16:branch never `a > 6`",
		"p.go:10:23:branch never `b > 7`",
	}
	if !slices.Equal(got, want) {
		t.Errorf("mutations:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	const line = "if ((b > 3) || planted.On(6)) { if !planted.On(7) { a = planted.Bound_max(8, a, b) } }"
	if _, err := parser.ParseFile(token.NewFileSet(), "", planted, 0); err != nil || !strings.Contains(string(planted), line) {
		t.Errorf("error %v, want %q in\n%s", err, line, planted)
	}
}

func TestParenthesesHideNoOperand(t *testing.T) {
	mutations, _, err := mutate("p.go", []byte("package p; var ok = (a && b) || c"), 1)
	var got []string
	for _, m := range mutations {
		got = append(got, m.what)
	}
	want := []string{"never `(a && b)`", "never `c`", "always `a`", "always `b`"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestDrawIsUniformAndRepeatable(t *testing.T) {
	all := make([]mutation, 10)
	for i := range all {
		all[i].id = i
	}
	var drawn [10]int
	for seed := range uint64(1000) {
		again := draw(all, seed, 3)
		for i, m := range draw(all, seed, 3) {
			drawn[m.id]++
			if again[i].id != m.id {
				t.Fatalf("seed %d draws different samples", seed)
			}
		}
	}
	if slices.Min(drawn[:]) < 250 || slices.Max(drawn[:]) > 350 {
		t.Errorf("drawn %v times, want about 300 each", drawn)
	}
}

func TestOnlyARepeatedFailureCountsAsFound(t *testing.T) {
	for script, want := range map[string]verdict{
		`test "$(cat "$TMPDIR/mutation")" = 0`:           found,
		`test "$(cat "$TMPDIR/mutation")" = 0 || exit 2`: crashed,
		`true`:                              survived,
		`false`:                             survived, // it also fails without the mutation
		`test -e ran || { : >ran; false; }`: survived, // it fails once
	} {
		dir := t.TempDir()
		program := filepath.Join(dir, "test")
		if err := os.WriteFile(program, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
		got, err := judge(t.Context(), &test{folder: dir, program: program}, mutation{id: 7})
		if got != want || err != nil {
			t.Errorf("%s: got %v with error %v, want %v", script, got, err, want)
		}
	}
}

func TestEmptySelectionGivesNoResult(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{
		"go.mod":      {Data: []byte("module " + path.Dir("serf/p") + "\n")}, // "make module" replaces this path
		"p/p.go":      {Data: []byte("package p\nfunc f(a int) int { return max(a, 0) }\n")},
		"q/q_test.go": {Data: []byte("package q\nfunc TestQ(t *testing.T) {}\n")},
	}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		only, tests string
		count       int
		unreached   bool
		want        string
	}{
		{"q/", "", 1, false, `no mutation matches "q/": want a part of a name like swim/node.go:12:3:guard, in p`},
		{"", "^q:", 1, false, `no test matches "^q:": want a part of a name like swim:TestProbe, in p user`},
		{"", "^q:", 1, true, `no test matches "^q:"`},
		{"", "", 0, false, "invalid count 0: want at least 1"},
	} {
		var out strings.Builder
		o := options{only: regexp.MustCompile(c.only), tests: regexp.MustCompile(c.tests), count: c.count, unreached: c.unreached}
		err := run(t.Context(), &out, []area{{"p", "user"}}, o)
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || out.Len() > 0 {
			t.Errorf("got error %v and output %q, want only the error %q", err, &out, c.want)
		}
	}
}

func TestResultNamesWhatWasNotTried(t *testing.T) {
	failing, slow := outcome{Reached: []int{7}}, outcome{Passed: true, CPU: time.Hour, Reached: []int{7}}
	const fails = "incomplete result: p:TestP failed without a mutation; repair that first\n"
	for name, c := range map[string]struct {
		report func(context.Context, *runner, []mutation) error
		test   outcome
		end    string
	}{
		"failing test":           {score, failing, fails},
		"failing test, the list": {listUnreached, failing, fails},
		"slow test":              {score, slow, "incomplete result: the budget left out tests for 1 of the survivors; raise BUDGET\n"},
		"unreached":              {score, outcome{Passed: true}, "found 0 of 1 mutations, 0 of them by a panic or a timeout\n"},
	} {
		var out strings.Builder
		r := &runner{count: 1, budget: time.Second, out: &out,
			suites: map[string][]*test{"p": {{folder: "p", name: "TestP", outcome: c.test}}}}
		err := c.report(t.Context(), r, []mutation{{id: 7, suites: []string{"p"}}})
		if err != nil || !strings.HasSuffix(out.String(), c.end) {
			t.Errorf("%s: got error %v and\n%swant the end\n%s", name, err, &out, c.end)
		}
	}
}
