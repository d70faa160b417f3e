package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/cmd/internal/daemon/config"
)

func TestColumns(t *testing.T) {
	got := columns([][]string{{"a", "bbb", ""}, {"äää", "b", "c"}, {"x", "y", ""}})
	if want := "a    bbb  \näää  b    c\nx    y"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := columns(nil); got != "" {
		t.Errorf("no rows give %q, want nothing", got)
	}
}

func TestPrintable(t *testing.T) {
	for in, want := range map[string]string{
		"plain ünïcode": "plain ünïcode", "a\nb": `a\nb`, "\x1b[2J": `\x1b[2J`, "a\"\t": `a"\t`, "\xff": `\xff`, "a|b": "a|b",
	} {
		if got := printable(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}

func TestEveryAgentFlagHasHelp(t *testing.T) {
	for _, f := range config.Flags() {
		if f.Help == "" || (f.Value == "") != (f.Type == config.FlagBool) {
			t.Errorf("-%s: help %q with value %q does not suit it", f.Name, f.Help, f.Value)
		}
	}
}

func TestHelpLinesAreNotTooLong(t *testing.T) {
	p := &program{}
	for _, c := range p.commands() {
		for line := range strings.Lines(p.help(c)) {
			if len(line) > helpColumns+1 {
				t.Errorf("%s: %d columns: %s", c.Name, len(line)-1, line)
			}
		}
	}
}

func TestCommandsAreSortedAndDescribed(t *testing.T) {
	var before string
	for _, c := range (&program{}).commands() {
		if c.Name <= before {
			t.Errorf("%s is listed after %s", c.Name, before)
		}
		if c.Usage == "" || c.Action == nil {
			t.Errorf("%s has no synopsis or no action", c.Name)
		}
		before = c.Name
	}
}

// fullDisk is a writer that always fails.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// withFormat returns the parsed command line of serf members with a format.
func withFormat(t testing.TB, format string) *cli.Context {
	c, err := parse(t.Context(), new(program).membersCommand(), []string{"-format=" + format})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestLostOutputIsAFailure(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		if err := (&program{stdout: fullDisk{}}).show(withFormat(t, format), "done", map[string]any{"done": true}); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: got %v, want %v", format, err, syscall.ENOSPC)
		}
	}
	for _, args := range [][]string{{"keygen"}, {"keygen", "-format=json"}} {
		if got := (&program{stdout: fullDisk{}, stderr: io.Discard}).run(t.Context(), args); got != exitFailure {
			t.Errorf("%v: status %d, want %d", args, got, exitFailure)
		}
	}
}

func TestExpressionMatchesItsName(t *testing.T) {
	for _, name := range []string{"web-1", "a.b|c", "café", "caf\xe9", "\xff\xfe(", ""} {
		e, err := regexp.Compile("^(?:" + expressionFor(name) + ")$")
		if err != nil || !e.MatchString(name) {
			t.Errorf("the expression for %q is %v, %v; want one that matches", name, e, err)
		}
	}
}

func TestVersionComesFromTagOrCommit(t *testing.T) {
	for recorded, want := range map[string]string{
		"":                                   "1.0.0-dev",
		"(devel)":                            "1.0.0-dev",
		"v0.0.0-20250520103000-abcdef012345": "1.0.0-dev.20250520103000-abcdef012345",
		"v0.12.0":                            "0.12.0",
		"v0.12.1-0.20250520103000-abcdef012345+dirty": "0.12.1-0.20250520103000-abcdef012345+dirty",
	} {
		if got := moduleVersion(recorded); got != want {
			t.Errorf("version for %q: got %q, want %q", recorded, got, want)
		}
	}
}

func TestInputsAreBounded(t *testing.T) {
	for _, size := range []int{inputBytesMax, inputBytesMax + 1} {
		path := filepath.Join(t.TempDir(), "payload")
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		p := program{stdin: bytes.NewReader(make([]byte, size))}
		for _, from := range []string{path, "-"} {
			b, err := p.input(from)
			if tooMuch := size > inputBytesMax; (err != nil) != tooMuch || (tooMuch && !strings.Contains(err.Error(), "is larger than 65536 bytes")) {
				t.Errorf("%d bytes from %s: got %d, %v", size, from, len(b), err)
			}
		}
	}
}
