package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// firstReaders is a file in the first format, which each later release must open.
const firstReaders = `{"serf_renders":1,"node":"lb1","files":{"/db":{"names":["host"],"trust":2}}}` + "\n"

// readersFile is the file of the member lb1.
type readersFile struct {
	t        *testing.T
	snapshot string
	log      *journal.Journal
}

// withReadersFile runs test on virtual time, because valueReaders.close waits for a slow disk only
// for file.Patience.
func withReadersFile(t *testing.T, test func(t *testing.T, r readersFile)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, readersFile{t, filepath.Join(t.TempDir(), "snapshot"), journal.New(journal.Options{})})
	})
}

func (r readersFile) open() *renderedFiles {
	f := new(renderedFiles)
	f.readers.open(r.snapshot, "lb1", r.log)
	r.t.Cleanup(f.readers.close)
	return f
}

func (r readersFile) read() string {
	content, err := os.ReadFile(r.snapshot + readersSuffix)
	testutil.Require(r.t, err)
	return string(content)
}

// reportLoaded reports a file that has loaded the text "on" for the names.
func (r readersFile) reportLoaded(f *renderedFiles, from rpc.RenderClient, file string, names ...string) {
	report := rpc.RenderReport{File: file, HasValues: true, Values: map[string]rpc.RenderedValue{}}
	for _, name := range names {
		report.Values[name] = rpc.RenderedValue{Text: "on", IsLoaded: true}
	}
	testutil.Require(r.t, f.take(r.t.Context(), from, report))
}

func stateOfUse(f *renderedFiles, name string) valuetable.UseState {
	uses := map[string]valuetable.Use{}
	f.addValueUses(uses, func(string) string { return "on" })
	return uses[name].State
}

func TestOnlyAFileThatReadsValuesIsStored(t *testing.T) {
	withReadersFile(t, func(t *testing.T, r readersFile) {
		f := r.open()
		r.reportLoaded(f, asOperator, "/list")
		f.readers.close()
		if _, err := os.Stat(r.snapshot + readersSuffix); err == nil {
			t.Error("a list without values has created the file")
		}
		f = r.open()
		r.reportLoaded(f, asOperator, "/db", "host")
		f.readers.close()
		testutil.Want(t, "the file", r.read(), firstReaders)

		f = r.open()
		r.reportLoaded(f, asOperator, "/db") // after an edit of the template
		f.readers.close()
		testutil.Want(t, "the state after a restart", stateOfUse(r.open(), "host"), "")
	})
}

func TestReaderCannotSilenceAStoredFile(t *testing.T) {
	withReadersFile(t, func(t *testing.T, r readersFile) {
		testutil.WriteFile(t, r.snapshot+readersSuffix, firstReaders)
		f := r.open()
		r.reportLoaded(f, asReader, "/db")
		r.reportLoaded(f, asReader, "/db", "host")
		testutil.Want(t, "the state after a reader's report", stateOfUse(f, "host"), valuetable.UseFailed)
		r.reportLoaded(f, rpc.RenderClient{IsOwner: true}, "/db", "host")
		testutil.Want(t, "the state after the owner's report", stateOfUse(f, "host"), valuetable.UseApplied)
	})
}

func TestStoredFilesOfReadersMakeRoomForOthers(t *testing.T) {
	withReadersFile(t, func(t *testing.T, r readersFile) {
		f := r.open()
		for i := range renderReportsMax {
			r.reportLoaded(f, asReader, fmt.Sprint("/", i), "flag")
		}
		r.reportLoaded(f, asOperator, "/db", "host")
		f.readers.close()
		f = r.open()
		r.reportLoaded(f, asReader, "/another", "flag")
		testutil.Want(t, "stored files", len(f.readers.Names), renderReportsMax)
		for _, name := range []string{"flag", "host"} {
			testutil.Want(t, "the state of "+name, stateOfUse(f, name), valuetable.UseFailed)
		}
	})
}

func TestUnusableFileOfReadersIsLogged(t *testing.T) {
	for _, c := range []struct {
		content, warning string
		isReplaced       bool
	}{
		{firstReaders[:30], "is damaged", true},
		{"", "is damaged", true},
		{strings.Replace(firstReaders, "lb1", "image", 1), `belongs to member "image"`, true},
		{strings.Replace(firstReaders, ":1,", ":2,", 1), "is not a file of this version", false},
		{"notes", "is not a file of this version", false},
	} {
		withReadersFile(t, func(t *testing.T, r readersFile) {
			testutil.WriteFile(t, r.snapshot+readersSuffix, c.content)
			f := r.open()
			testutil.Want(t, "the state with "+c.content, stateOfUse(f, "host"), "")
			if lines := r.log.Tail(); len(lines) != 1 || !strings.Contains(lines[0].Text, c.warning) {
				t.Errorf("%q: got the log %v, want %q", c.content, lines, c.warning)
			}
			r.reportLoaded(f, asOperator, "/db", "host")
			f.readers.close()
			testutil.Want(t, "replaced "+c.content, r.read() != c.content, c.isReplaced)
		})
	}
}

func TestRenderWithoutUsableValuesIsUnknown(t *testing.T) {
	oversized := map[string]rpc.RenderedValue{"x": {Text: strings.Repeat("a", renderTextBytesMax)}}
	for _, report := range []rpc.RenderReport{{File: "/db"}, {File: "/db", HasValues: true, Values: oversized}} {
		var f renderedFiles
		testutil.Require(t, f.take(t.Context(), asReader, report))
		testutil.Want(t, "the state", stateOfUse(&f, valuetable.AnyName), valuetable.UseUnknown)
	}
}
