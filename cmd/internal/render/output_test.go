package render

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// pageOf returns a page with a server for each letter.
func pageOf(letters string) *page {
	p := &page{text: []byte(letters), used: map[string][]server{}}
	for _, letter := range letters {
		p.used["http"] = append(p.used["http"], server{HostPort: string(letter)})
	}
	return p
}

func TestWritesArePaced(t *testing.T) {
	o, start := output{file: &liveFile{path: filepath.Join(t.TempDir(), "out")}, timing: defaultTiming}, time.Now()
	for _, tt := range []struct {
		second     time.Duration
		list, want string
	}{
		{0, "abc", "abc"},
		{1, "bc", "abc"}, {2, "bc", "bc"}, // a removal
		{11, "abc", "bc"}, {12, "abc", "abc"}, // an addition
		{14, "bcd", "bcd"},                   // both
		{60, "bcd", "bcd"}, {60, "cd", "cd"}, // after a quiet period
		{62, "c", "c"}, {64, "bc", "c"}, {65, "abc", "abc"}, // most servers return
	} {
		old, _ := os.ReadFile(o.file.path)
		changed := o.update(start.Add(tt.second*time.Second), pageOf(tt.list))
		wantFile(t, o.file.path, tt.want)
		testutil.Want(t, "changed", changed, string(old) != tt.want)
	}
}

func TestOverwrittenFileIsRestored(t *testing.T) {
	o, p := output{file: &liveFile{path: filepath.Join(t.TempDir(), "out")}, timing: defaultTiming}, pageOf("ab")
	o.update(time.Now(), p)
	testutil.WriteFile(t, o.file.path, "other")
	testutil.Want(t, "changed", o.update(time.Now().Add(defaultTiming.addition), p), true)
	wantFile(t, o.file.path, "ab")
}

// An operator redirects the output of a single run to the file, which reloads nothing.
func TestTextWrittenByAnotherProgramNeedsAReload(t *testing.T) {
	o := output{file: &liveFile{path: filepath.Join(t.TempDir(), "out")}}
	o.update(time.Now(), pageOf("a"))
	testutil.WriteFile(t, o.file.path, "ab")
	testutil.Want(t, "changed", o.update(time.Now(), pageOf("ab")), true)
	testutil.Want(t, "changed again", o.update(time.Now(), pageOf("ab")), false)
}

func TestTextOfAnotherProgramIsNotLoggedAsWritten(t *testing.T) {
	s := newSite(t)
	s.timing.addition = time.Hour
	s.start()
	s.awaitLog("wrote")
	testutil.WriteFile(t, s.options.Out, "b c ")
	s.a.isDrained.Store(true)
	s.awaitLog("is not listed")
	s.wantLog("wrote", 1)
}

func TestSecondWriterIsReported(t *testing.T) {
	const warning = "another program changed"
	s := newSite(t)
	s.start()
	s.awaitStatus("(http: 3)")
	s.a.isDrained.Store(true)
	s.awaitStatus("(http: 2)")
	testutil.Want(t, "warnings", strings.Count(s.log.String(), warning), 0)
	testutil.WriteFile(t, s.options.Out, "other")
	s.awaitLog(warning)
}
