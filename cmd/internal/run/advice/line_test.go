package advice

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// A command that is only text has no purpose, so no test would have to run it.
func TestNoHintHasACommandAsText(t *testing.T) {
	// These name a command, and do not ask the user to run a line.
	mentions := strings.NewReplacer("that serf members lists", "", "or use serf query", "", "does not support serf ", "")
	command := regexp.MustCompile(`\bserf (release|run|tags|force-leave|doctor|members|leave|info|join|query)\b`)
	var paths []string
	for _, pattern := range []string{"*.go", "../../../serf/release*.go", "../../../serf/run*.go"} {
		matches, _ := filepath.Glob(pattern) // the pattern is valid
		testutil.Want(t, pattern+" has files", len(matches) > 0, true)
		paths = append(paths, slices.DeleteFunc(matches, func(path string) bool { return strings.HasSuffix(path, "_test.go") })...)
	}
	for _, path := range paths {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		testutil.Require(t, err)
		ast.Inspect(f, func(n ast.Node) bool {
			if text, ok := n.(*ast.BasicLit); ok && command.MatchString(mentions.Replace(text.Value)) {
				t.Errorf("%s: make a Command of the command in %s", path, text.Value)
			}
			field, isField := n.(*ast.KeyValueExpr)
			isHelp := isField && slices.Contains([]string{"UsageText", "Description"}, fmt.Sprint(field.Key))
			return !isHelp
		})
	}
}

func TestNamesOfOtherHostsStayText(t *testing.T) {
	r := Release{Results: []runcmd.Result{{Member: "a%s\x1b;b", Outcome: wire.Unreachable, Cause: wire.Cause{MemberFailed: true}}}}
	testutil.Want(t, "the hint", r.Hints()[0].String(), `if a%s\x1b;b is gone for good, run serf force-leave -prune "$(printf 'a\045s\033\073b')"`)
}

func TestManyMembersGetFewHints(t *testing.T) {
	var r Release
	for i := range 5000 {
		r.Results = append(r.Results, runcmd.Result{Member: fmt.Sprintf("n%04d", i), Outcome: wire.Unreachable, Cause: wire.Cause{MemberFailed: true}})
	}
	hints := r.prune()
	testutil.Want(t, "the number of hints", len(hints), 2)
	testutil.Want(t, "the command has the first names", strings.HasSuffix(hints[0].String(), " n0098 n0099"), true)
	testutil.Want(t, "the last one counts all", strings.Contains(hints[1].String(), "first 100 of 5000"), true)
}

func TestOneCommandPrunesAllFailedMembers(t *testing.T) {
	var r Run
	r.AbsentSince = map[string]string{"a b": "2027-01-02 10:00:00 UTC", "c": "2027-01-01 11:00:00 UTC"}
	for _, name := range []string{"a b", "-x", "c"} {
		r.Results = append(r.Results, runcmd.Result{Member: name, Outcome: wire.Unreachable, Cause: wire.Cause{MemberFailed: true}})
	}
	const absent = "a b, c have not been seen since 2027-01-02 10:00:00 UTC or earlier; the member list shows them only with -remembered"
	testutil.WantList(t, "for all members", texts(r.Hints()), absent,
		"add -status=alive, or remove the failed members with serf force-leave -prune -- -x 'a b' c")
	r.HasNodes = true
	testutil.WantList(t, "for named members", texts(r.Hints()), absent,
		"if a b, c are gone for good, run serf force-leave -prune 'a b' c")
}

// With a purpose that has a story already, a new command would need none.
func TestEachPurposeIsUsedInOnePlace(t *testing.T) {
	paths, _ := filepath.Glob("*.go") // the pattern is valid
	var purposes []string
	uses := make(map[string]int)
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		testutil.Require(t, err)
		for n := range ast.Preorder(f) {
			if spec, ok := n.(*ast.ValueSpec); ok && path == "purpose.go" {
				purposes = append(purposes, spec.Names[0].Name)
			} else if name, ok := n.(*ast.Ident); ok && path != "purpose.go" {
				uses[name.Name]++
			}
		}
	}
	for _, name := range purposes[:Purposes] {
		testutil.Want(t, "the uses of "+name, uses[name], 1)
	}
}
