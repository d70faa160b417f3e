package httpapi

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"serf/agent/doctor"
)

// doctor runs the checks of package doctor and responds with all findings.
func (s *Server) doctor(w http.ResponseWriter, r *http.Request) error {
	quick, err := isTrue(r, "quick")
	if err != nil {
		return err
	}
	o := doctor.Options{Quick: quick, Member: r.URL.Query().Get("member")}
	if text := r.URL.Query().Get("peers"); text != "" {
		if o.Peers, err = strconv.Atoi(text); err != nil || o.Peers < 1 {
			return badRequest("invalid peers %q: want 1 to %d", text, doctor.PeersMax)
		}
	}
	if err := o.Validate(); err != nil {
		return badRequest("%v", err)
	}
	r, stop := whileConnected(r)
	defer stop()
	started := time.Now()
	checks, err := s.cfg.Doctor.Start(r.Context(), o)
	if errors.Is(err, doctor.ErrRunning) {
		return fail(http.StatusTooManyRequests, "too_many", "%v", err).retryIn(10 * time.Second)
	}
	if err != nil {
		return err
	}
	s.log(r, "doctor started")
	report := doctor.Report{Checks: []doctor.Check{}}
	for c := range checks {
		report.Add(c)
	}
	if err := r.Context().Err(); err != nil { // the report is incomplete
		return err
	}
	report.Seconds = time.Since(started).Seconds()
	return writeJSON(w, report)
}
