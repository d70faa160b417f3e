package render

import (
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// awaitVerdict waits for a log line about the server of w.
func (s *site) awaitVerdict(w *web, text string) {
	s.t.Helper()
	s.awaitLog(w.member.Name + " (127.0.0.1:" + w.port + ") " + text)
}

func TestLogFollowsTheFileWhileWritesFail(t *testing.T) {
	s := newSite(t)
	s.c.isDrained.Store(true)
	s.start()
	s.awaitVerdict(&s.c, "is not listed: drained")
	free := s.fillDisk()
	s.a.isDrained.Store(true)
	s.c.isDrained.Store(false)
	s.awaitVerdict(&s.a, "stays listed because the file cannot be updated; it would otherwise be removed: drained")
	s.awaitVerdict(&s.c, "would be listed if the file could be updated: announced")
	s.wantLog("is not listed", 1)
	s.wantLog("is listed", 2)
	free()
	s.awaitVerdict(&s.a, "is not listed: drained")
	s.awaitVerdict(&s.c, "is listed: announced")
	wantFile(t, s.options.Out, "b c ")
}

func TestRemovalIsNotLoggedBeforeItsWrite(t *testing.T) {
	s := newSite(t)
	s.timing.removal = time.Hour
	s.start()
	s.awaitFile("out", "a b c ")
	s.a.isDrained.Store(true)
	s.state.Store("isolated")
	s.awaitVerdict(&s.b, "is listed: the view is doubtful; the server's check is passing")
	s.wantLog("not listed", 0)
}

func TestRecoveryKeepsTheListWhole(t *testing.T) {
	s := newSite(t)
	testutil.WriteFile(t, s.options.Template, nodes+`| {{range service "http" "optional"}}{{.Node}} {{end}}`)
	s.start()
	s.awaitFile("out", "a b c | a b c ")
	for _, w := range []*web{&s.a, &s.b, &s.c} {
		w.isDown.Store(true)
	}
	s.awaitFile("out", "a b c | ")
	s.awaitVerdict(&s.a, "stays listed because no other server works; it would otherwise be removed: announced as down")
	s.awaitStatus("has no servers left")
	s.b.isDown.Store(false)
	s.awaitFile("out", "a b c | b ")
	_, outage, _ := strings.Cut(s.log.String(), "has no servers left")
	testutil.Want(t, "removals in the log", strings.Count(outage, "is not listed"), 0)
}
