package render

import (
	"io"
	"strings"
	"sync"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// stalledWriter blocks while it is locked.
type stalledWriter struct {
	sync.Mutex
	io.Writer
}

func (w *stalledWriter) Write(b []byte) (int, error) {
	w.Lock()
	defer w.Unlock()
	return w.Writer.Write(b)
}

func TestListDoesNotWaitForItsLogOrStatus(t *testing.T) {
	s := newSite(t)
	log := &stalledWriter{Writer: &s.log}
	s.options.Stderr = log
	s.options.Status = func(text string) { io.WriteString(log, text) }
	log.Lock()
	s.start()
	resume := sync.OnceFunc(log.Unlock)
	defer resume()
	s.awaitFile("out", "a b c ")
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b c ")
	resume()
	s.awaitLog("is not listed: drained")
}

func TestFullLogQueueDropsAndCountsLines(t *testing.T) {
	var text process.Output
	log := &stalledWriter{Writer: &text}
	log.Lock()
	q := newLogQueue(log)
	for range 3 {
		io.WriteString(q, strings.Repeat("x", logBytesMax/2))
	}
	log.Unlock()
	testutil.Eventually(t, "the loss is logged", func() bool { return strings.Contains(text.String(), "dropped 1 lines") })
	io.WriteString(q, "last")
	q.close()
	testutil.Want(t, "bytes that were kept", strings.Count(text.String(), "x"), logBytesMax)
	testutil.Want(t, "the last line was written", strings.HasSuffix(text.String(), "last"), true)
}
