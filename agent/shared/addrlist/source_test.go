//go:build unix

package addrlist

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

func TestParseSource(t *testing.T) {
	for text, want := range map[string]string{
		"file:/a b": "/a b", "file:a": "a", "exec:/a  b c": "[/a b c]", "file:": "invalid", "exec: ": "invalid",
		"file:7946": "host", "exec:7946": "host", "file": "host", "10.0.0.1:5": "host", "[::1]": "host",
	} {
		s, ok := ParseSource(text)
		got := s.file
		switch {
		case !ok:
			got = "host"
		case s.Validate() != nil:
			got = "invalid"
		case s.IsProgram():
			got = fmt.Sprint(s.program)
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "members")
	many := strings.Repeat("ip-10-0-7-249.eu-west-1.compute.internal:7946\n", 20_000)
	for _, tt := range []struct {
		name, content string
		want          int
		err           string
	}{
		{"comments and names", "# members\n10.0.0.1\r\n\n n2/web2:7000 # new\n", 2, ""},
		{"without the last line break", "10.0.0.1\n10.0.0.2", 2, ""},
		{"with thousands of addresses", many, 20_000, ""},
		{"UTF-16", "\xff\xfe1\x000\x00.\x000\x00.\x000\x00.\x001\x00", 1, ""},
		{"empty", "", 0, "PATH contains no addresses; list one per line"},
		{"only comments", "#10.0.0.1", 0, "PATH contains no addresses; list one per line"},
		{"too large", many + many, 0, "PATH is larger than 1048576 bytes"},
		{"binary", "10.0.0.1\n\x00\x00", 0, "PATH: line 2, column 1: a zero byte, as in binary files and in UTF-16 without " +
			"a byte order mark; delete it, or save the file as UTF-8"},
	} {
		testutil.WriteFile(t, path, tt.content)
		got, err := Source{file: path}.Read(t.Context())
		if text := errorText(err, path); len(got) != tt.want || text != tt.err {
			t.Errorf("a file %s: got %d addresses, %q, want %d, %q", tt.name, len(got), text, tt.want, tt.err)
		}
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	_, err := Source{file: path}.Read(t.Context())
	if got, want := errorText(err, path), "open PATH: no such file or directory"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestProgram(t *testing.T) {
	const other = " of the program's output contains something other than IP addresses; " +
		"want IP or IP:PORT, separated by spaces or newlines"
	for _, tt := range []struct{ script, want, err string }{
		{"echo 10.0.0.1 10.0.0.2:7000; echo fd00::1 '[fd00::2]:1'", "10.0.0.1 10.0.0.2:7000 fd00::1 [fd00::2]:1", ""},
		{"echo 10.0.0.1; echo slow >&2", "10.0.0.1", ""},
		// UTF-16, as from PowerShell
		{`printf '\377\3761\0.\0002\0.\0003\0.\0004\0\r\0\n\0'`, "1.2.3.4", ""},
		{"echo 10.0.0.1; sleep 3 &", "10.0.0.1", ""}, // a background process keeps the output open
		{"read x; echo 10.0.0.$?", "10.0.0.1", ""},   // there is no input
		{"echo 10.0.0.1; echo no quota >&2; exit 3", "", "exit status 3: no quota"},
		{"exit 3", "", "exit status 3"},
		{"printf 'a\\nb\\033[2J\\n' >&2; exit 3", "", `exit status 3: "b\x1b[2J"`},
		{"", "", "the program printed no addresses"},
		{"echo no instances >&2", "", "the program printed no addresses: no instances"},
		{`printf '10.0.0.1\tNone\nnull\n<none>\n10.0.0.2\n'`, "10.0.0.1 10.0.0.2", ""},
		{"echo None null", "", "the program printed no addresses"},
		{"echo 10.0.0.1; echo None found", "", "line 2" + other},
		{"echo; echo 10.0.0.1 secret", "", "line 2" + other},
		{"yes 10.0.0.1", "", "the program printed more than 1048576 bytes; print only some of the addresses"},
		{"yes error | head -c 240000 >&2; exit 1", "", "exit status 1: error"},
	} {
		entries, err := program("sh", "-c", tt.script).run(t.Context(), time.Minute)
		var got []string
		for _, e := range entries {
			got = append(got, e.Addr)
		}
		if text := errorText(err, "\x00"); strings.Join(got, " ") != tt.want || text != tt.err {
			t.Errorf("%s\ngot  %q, %q\nwant %q, %q", tt.script, got, text, tt.want, tt.err)
		}
	}
	_, err := program("/no/program").run(t.Context(), time.Minute)
	if got, want := errorText(err, "\x00"), "fork/exec /no/program: no such file or directory"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	_, err = program("sleep", "1000").run(t.Context(), time.Millisecond)
	if got, want := errorText(err, "\x00"), "no result after 1ms; the program was killed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The FIFO is at its end when the last process that writes to it has ended.
func TestHungProgramIsKilledWithItsChildren(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := unix.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := program("sh", "-c", "exec 3>"+fifo+"; sleep 1000 & echo >&3; sleep 1000").run(ctx, time.Minute)
		ended <- err
	}()
	f, err := os.Open(fifo)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	cancel()
	if n, err := f.Read(make([]byte, 1)); n != 0 || err == nil {
		t.Errorf("read %d bytes, %v, want the end", n, err)
	}
	if err := <-ended; err == nil {
		t.Error("want an error")
	}
}

func TestCheckFindsMissingFilesAndPrograms(t *testing.T) {
	path := filepath.Join(t.TempDir(), "members")
	for text, want := range map[string]string{
		"file:" + path: "stat PATH: no such file or directory", "file:/dev/null": "",
		"exec:" + path: `exec: "PATH": stat PATH: no such file or directory`, "exec:sh -c x": "",
	} {
		s, _ := ParseSource(text)
		if got := errorText(s.Check(), path); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// errorText returns the text of err with PATH for path.
func errorText(err error, path string) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), path, "PATH")
}

func TestProgramCanListAllHostsOfALargeCluster(t *testing.T) {
	const script = "yes '[fd00:1111:2222:3333:4444:5555:6666:7777]:7946' | head -n 20000"
	entries, err := program("sh", "-c", script).run(t.Context(), testutil.HangTimeout)
	testutil.Require(t, err)
	testutil.Want(t, "addresses", len(entries), 20_000)
}

func TestOutputKeepsItsEnd(t *testing.T) {
	o := &output{}
	for i := range 100_000 {
		fmt.Fprintln(o, i)
	}
	if got := o.lastLine(); got != "99999" || len(o.text) != tailBytesMax || slices.Contains(o.text, 0) {
		t.Errorf("got %q in %d bytes", got, len(o.text))
	}
}

func program(words ...string) Source { return Source{program: words, busy: make(chan struct{}, 1)} }

func TestWordsOfAProgramCanBeQuoted(t *testing.T) {
	s, _ := ParseSource(`exec:sh -c "echo 10.0.0.1 | tr 1 2"`)
	if entries, err := s.Read(t.Context()); err != nil || len(entries) != 1 || entries[0].Addr != "20.0.0.2" || s.mistake() != "" {
		t.Errorf("got %v, %v and the mistake %q", entries, err, s.mistake())
	}
}
