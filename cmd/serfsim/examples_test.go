package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// This file compares the output in docs/internals/simulation.md with that of the program.

const simulationPath = "../../docs/internals/simulation.md"

var update = flag.Bool("update", false, "record the output of the examples and the list of figures instead of comparing them")

// A block after one with commands shows their output. Examples are skipped if the text between the
// two blocks says that they take minutes.
func TestExamplesOfTheManualPrintTheirOutput(t *testing.T) {
	testutil.Long(t)
	text, err := os.ReadFile(simulationPath)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	list, compared := blocks(lines), 0
	for i := len(list) - 2; i >= 0; i-- { // backwards, so that rewriting moves no unread lines
		commands, shown := list[i], list[i+1]
		if !commands.runs(lines) || shown.runs(lines) {
			continue
		}
		between := strings.Join(lines[commands.to+1:shown.from-1], "\n")
		switch {
		case strings.Contains(between, "minutes"):
			continue
		case between != "":
			t.Errorf("line %d: the output must follow the commands directly, or after a text that says that they take minutes", shown.from)
		}
		compared++
		t.Run(fmt.Sprintf("line %d", commands.from+1), func(t *testing.T) {
			want := lines[shown.from:shown.to]
			got := cutLike(want, play(t, lines[commands.from:commands.to]))
			if *update {
				lines = slices.Replace(lines, shown.from, shown.to, got...)
			} else if at := firstDifference(got, want); at >= 0 {
				t.Errorf("line %d of the page differs from the current output:\n%s\nIf this is intended, run make update", shown.from+at+1, strings.Join(got, "\n"))
			}
		})
	}
	if compared < 4 {
		t.Errorf("found %d examples, want at least 4: this test does not recognize the format of the page", compared)
	}
	if *update && !t.Failed() {
		if err := os.WriteFile(simulationPath, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// The Go code of the page is a part of the example of package sim, which checks its output.
func TestGoCodeOfTheManualIsATestedExample(t *testing.T) {
	page, err := os.ReadFile(simulationPath)
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("../../sim/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	_, rest, _ := strings.Cut(string(page), "```go\n")
	code, rest, _ := strings.Cut(rest, "```")
	if code == "" || !strings.Contains(words(string(example)), words(code)) {
		t.Errorf("sim/example_test.go lacks this code:\n%s", code)
	}
	printed := regexp.MustCompile(`// (\d+) false suspicions`).FindAllSubmatch(example, -1)
	if len(printed) != 2 {
		t.Fatalf("the example prints %q, want two numbers", printed)
	}
	if want := fmt.Sprintf("This prints %s false suspicions, or %s if", printed[0][1], printed[1][1]); !strings.HasPrefix(words(rest), want) {
		t.Errorf("the text after the code does not begin with %q", want)
	}
}

// block is the content of a fenced block: the index of its first line and of its closing fence.
type block struct{ from, to int }

func blocks(lines []string) (list []block) {
	open := -1
	for i, line := range lines {
		switch {
		case !strings.HasPrefix(line, "```"):
			// Only a fence opens or closes a block.
		case open < 0:
			open = i + 1
		default:
			list, open = append(list, block{open, i}), -1
		}
	}
	return list
}

var command = regexp.MustCompile(`^(bin/)?serfsim `)

// runs reports whether a block contains commands of this program.
func (b block) runs(lines []string) bool {
	return slices.ContainsFunc(lines[b.from:b.to], command.MatchString)
}

var word = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)

// play runs the commands in an empty directory and returns the lines of their output. It supports
// only the shell features that the page uses.
func play(t *testing.T, commands []string) []string {
	t.Chdir(t.TempDir())
	var printed bytes.Buffer
	for _, text := range commands {
		text, file, kept := strings.Cut(text, " > ")
		var args []string
		for _, w := range word.FindAllString(text, -1) {
			if files, err := filepath.Glob(w); err == nil && len(files) > 0 {
				args = append(args, files...)
			} else {
				args = append(args, strings.Trim(w, `'"`))
			}
		}
		var out string
		switch args[0] {
		case "echo":
			out = strings.Join(args[1:], " ") + "\n"
		case "bin/serfsim":
			status, stdout, errs := call(t, context.Background(), args[1:]...)
			if status != 0 {
				t.Fatalf("%s: status %d: %s", text, status, errs)
			}
			out = stdout
		default:
			t.Fatalf("%s: not supported by this test", text)
		}
		if !kept {
			printed.WriteString(out)
		} else if err := os.WriteFile(file, []byte(out), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return strings.Split(strings.TrimSpace(printed.String()), "\n")
}

// cutLike truncates printed like shown, if that begins or ends with "...".
func cutLike(shown, printed []string) []string {
	if len(shown) > 1 && shown[0] == "..." {
		printed = append([]string{"..."}, printed[max(0, slices.Index(printed, shown[1])):]...)
	}
	if n := len(shown) - 1; n >= 0 && shown[n] == "..." && n < len(printed) {
		return append(printed[:n:n], "...")
	}
	return printed
}

// firstDifference returns the index of the first line that differs, or -1. The number of spaces
// does not matter: the width of a column can depend on a measured time that the page does not show.
func firstDifference(got, want []string) int {
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || !slices.Equal(strings.Fields(got[i]), strings.Fields(want[i])) {
			return i
		}
	}
	return -1
}

func TestManualNamesTheCommandsWithoutFormats(t *testing.T) {
	page, err := os.ReadFile(simulationPath)
	if err != nil {
		t.Fatal(err)
	}
	_, help, _ := call(t, t.Context(), "-h")
	_, commands, _ := strings.Cut(help, "COMMANDS:")
	var without []string
	for _, m := range regexp.MustCompile(`(?m)^   ([a-z]+)  `).FindAllStringSubmatch(commands, -1) {
		if _, options, _ := call(t, t.Context(), m[1], "-h"); !strings.Contains(options, "-format") {
			without = append(without, "`"+m[1]+"`")
		}
	}
	want := "Every command except " + strings.Join(without, " and ") + " can print"
	if !strings.Contains(strings.Join(strings.Fields(string(page)), " "), want) {
		t.Errorf("the page does not say %q", want)
	}
}
