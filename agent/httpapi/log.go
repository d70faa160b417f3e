package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"serf/agent/journal"
)

// logLinesMax is the number of new log lines that are buffered for each client.
const logLinesMax = 512

// followLog sends the log as server-sent events: first the recent lines, then new ones.
func (s *Server) followLog(w http.ResponseWriter, r *http.Request) error {
	level, err := journal.ParseLevel(cmp.Or(r.URL.Query().Get("level"), "info"))
	if err != nil {
		return badRequest("%v", err)
	}
	if r.Method == http.MethodHead { // the stream would not end
		newEventWriter(w)
		return nil
	}
	release, err := s.logs.acquire()
	if err != nil {
		return err
	}
	defer release()
	lines := s.cfg.Log.Subscribe(level, logLinesMax)
	defer lines.Close()

	out := newEventWriter(w)
	out.flush()
	for out.err == nil {
		ctx, cancel := context.WithTimeout(r.Context(), keepAlive)
		line, lost, err := lines.Next(ctx)
		cancel()
		switch {
		case r.Context().Err() != nil:
			return nil
		case err != nil:
			out.raw(": \n\n")
		default:
			if lost > 0 {
				text := fmt.Sprintf("%d log lines dropped: this client is reading too slowly", lost)
				out.logLine(journal.NewLine(time.Now(), journal.Warn, "agent.http", text))
			}
			out.logLine(line)
		}
		out.flush()
	}
	return nil
}

func (e *eventWriter) logLine(l journal.Line) {
	e.message("", encode(map[string]string{"log": l.Text}))
}
