package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"reflect"
	"strings"
	"testing"

	"serf/agent/journal"
	"serf/sim/testutil"
)

func TestLinesOfOneTextHaveOnePriority(t *testing.T) {
	for level, want := range map[journal.Level]string{
		journal.Trace: "<7>a\n<7>b", journal.Debug: "<7>a\n<7>b", journal.Info: "<6>a\n<6>b", journal.Warn: "<4>a\n<4>b",
		journal.Err: "<3>a\n<3>b", journal.NoLevel: "<6>a\n<6>b",
	} {
		if got := addPriority(level, "a\nb"); got != want {
			t.Errorf("%v: got %q, want %q", level, got, want)
		}
	}
}

func TestPartsKeepsErrorsWithTheirOwnText(t *testing.T) {
	a, b, c := errors.New("a"), errors.New("b"), errors.New("c")
	formatted := fmt.Errorf("%w and %w", a, b)
	var got []string
	for _, e := range parts(errors.Join(errors.Join(a, c), formatted, b)) {
		got = append(got, e.Error())
	}
	if want := []string{"a", "c", "a and b", "b"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// fileLike collects output, and describes itself as the file at path.
type fileLike struct {
	strings.Builder
	path string
}

func (f *fileLike) Stat() (fs.FileInfo, error) { return os.Stat(f.path) }

func TestMessagesAreEscapedOnlyForATerminal(t *testing.T) {
	const text = "Node name: 'a\x1b[2J\r\u009b'\n\t\"é\" C:\\"
	for path, want := range map[string]string{
		t.TempDir(): text,
		os.DevNull:  `Node name: 'a\x1b[2J\r\u009b'` + "\n\t\"é\" C:\\", // a character device
	} {
		out := &fileLike{path: path}
		c := Command{Stdout: out, Getenv: func(string) string { return "" }, ShortWaits: testutil.HangTimeout}.newConsole()
		c.info(text)
		c.output(text)
		c.problems(errors.New(text))
		testutil.Want(t, path, out.String(), "    "+want+"\n==> "+want+"\n==> "+want+"\n")
	}
}
