package render

import (
	"os"
	"syscall"
	"testing"

	"serf/sim/testutil"
)

func TestFailingReloadMakesTheFileStale(t *testing.T) {
	s, awaitReport := newWatchedSite(t)
	s.setReload("test -e mended")
	s.start()
	awaitReport("cannot reload")
	testutil.WriteFile(t, s.path("mended"), "")
	awaitReport("")
}

// hangReaders replaces a file with a pipe. Readers hang as on a failed disk until release.
func (s *site) hangReaders(path string) (release func()) {
	testutil.Require(s.t, syscall.Mkfifo(s.path("pipe"), 0o600))
	testutil.Require(s.t, os.Link(s.path("pipe"), s.path("link")))
	testutil.Require(s.t, os.Rename(s.path("link"), path))
	return func() {
		pipe, err := os.OpenFile(s.path("pipe"), os.O_RDWR, 0)
		testutil.Require(s.t, err)
		testutil.Require(s.t, os.Remove(path))
		testutil.Require(s.t, pipe.Close())
	}
}

func TestHungDiskIsReported(t *testing.T) {
	s, awaitReport := newWatchedSite(t)
	s.timing.hung = 20 * moment
	s.start()
	s.awaitFile("out", "a b c ")
	defer s.hangReaders(s.options.Out)()
	awaitReport("no progress")
	s.awaitStatus("no progress")
	s.awaitLog("may be hung (for ")
}

func TestListContinuesWhileTheTemplateCannotBeRead(t *testing.T) {
	s := newSite(t)
	s.start()
	s.awaitFile("out", "a b c ")
	defer s.hangReaders(s.options.Template)()
	s.reread <- syscall.SIGHUP
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b c ")
	_, err := readWithin(t.Context(), s.options.Template, moment)
	wantError(t, err, "within 10ms")
}
