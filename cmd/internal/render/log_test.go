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

// Each of them is logged when the command starts.
func TestLogQueueHoldsTheServersOfALargeSite(t *testing.T) {
	const servers = 3 * 5000
	var text process.Output
	stalled := &stalledWriter{Writer: &text}
	stalled.Lock()
	log, flush := queueLines(stalled)
	for range servers {
		log(levelInfo, "http: web1.example.com (10.0.0.1:80) is listed: announced")
	}
	stalled.Unlock()
	log(levelWarn, "100%")
	testutil.Eventually(t, "the last line", func() bool {
		flush()
		return strings.HasSuffix(text.String(), " [WARN] render: 100%\n")
	})
	testutil.Want(t, "lines", strings.Count(text.String(), "[INFO] render: http: web1"), servers)
}
