package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"serf/agent/rpc"
	"serf/agent/shared/file"
	"serf/membership/valuetable"
)

func errNoValues() error {
	return fail(http.StatusNotFound, "unknown_path", "this agent does not support values")
}

func (s *Server) values(w http.ResponseWriter, r *http.Request) error {
	return s.sendValues(w, r, func(all map[string]rpc.Value) any { return map[string]any{"values": all} })
}

// value sends an empty text for a name that is not set, so that a client can wait for it.
func (s *Server) value(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	if err := valuetable.Check(name, ""); err != nil {
		return badRequest("%v", err)
	}
	return s.sendValues(w, r, func(all map[string]rpc.Value) any { return all[name] })
}

// sendValues sends what pick selects. With the parameter wait, it waits until that differs from the
// versions in If-None-Match.
func (s *Server) sendValues(w http.ResponseWriter, r *http.Request, pick func(map[string]rpc.Value) any) error {
	if s.cfg.Values == nil {
		return errNoValues()
	}
	wait, err := parseWait(r.URL.Query().Get("wait"))
	if err != nil {
		return err
	}
	known := clientVersions(r)
	var timeout <-chan time.Time // nil: respond now
	if wait > 0 && len(known) > 0 {
		release, err := s.waits.acquire()
		if err != nil {
			return err
		}
		defer release()
		timeout = time.After(wait - rand.N(wait/16)) // clients must not ask again together
	}
	for {
		all, changed, err := s.cfg.Values.Read(r.Context())
		if err != nil {
			return notReady(err)
		}
		body := encode(pick(all))
		version := etag(body)
		w.Header().Set("ETag", version)
		if !known.include(version) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(append(body, '\n')) // a client that is gone needs no error
			return nil
		}
		if timeout == nil {
			w.WriteHeader(http.StatusNotModified)
			return nil
		}
		select {
		case <-changed:
		case <-timeout:
			timeout = nil
		case <-r.Context().Done():
			return r.Context().Err()
		}
	}
}

func (s *Server) putValue(w http.ResponseWriter, r *http.Request) error {
	body, err := file.DecodeText(admittedOf(r).body)
	if err != nil {
		return badRequest("the body is not text: %v", err)
	}
	text := valuetable.Trim(strings.TrimSpace(string(body)))
	if text == "" { // probably an unset variable
		return badRequest("the body is empty; use DELETE to remove a value")
	}
	if isValueObject(body) {
		return badRequest(`the body is the value itself, not a JSON object with the field "value"`)
	}
	return s.writeValue(w, r, text)
}

// isValueObject reports whether body has the form that GET returns. Other JSON is a valid value.
func isValueObject(body []byte) bool {
	var v rpc.Value
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	return d.Decode(&v) == nil && v.Value != ""
}

func (s *Server) deleteValue(w http.ResponseWriter, r *http.Request) error {
	return s.writeValue(w, r, "")
}

func (s *Server) writeValue(w http.ResponseWriter, r *http.Request, text string) error {
	if s.cfg.Values == nil {
		return errNoValues()
	}
	// A client that expects compare-and-set must not overwrite a value unconditionally.
	if r.Header.Get("If-Match") != "" || r.Header.Get("If-None-Match") != "" {
		return badRequest("conditional updates of values are not supported; omit If-Match and If-None-Match")
	}
	name := r.PathValue("name")
	switch err := valuetable.Check(name, text); {
	case errors.Is(err, valuetable.ErrTooLong):
		return fail(http.StatusRequestEntityTooLarge, "too_large", "%v", err)
	case err != nil:
		return badRequest("%v", err)
	}
	result, err := s.cfg.Values.Write(r.Context(), map[string]string{name: text}, admittedOf(r).grant.Name)
	switch {
	case errors.Is(err, valuetable.ErrFull):
		return fail(http.StatusConflict, "too_many_values", "%v", err)
	case err != nil:
		return notReady(err)
	}
	s.log(r, "value %s changed", name)
	if !result.Confirmed {
		// Not 202: "curl -f" and most libraries would report success.
		p := fail(http.StatusBadGateway, "unconfirmed", "the change is in effect, but could still be lost (members that have saved it: %d)", result.Saved)
		p.Hint = "agents need snapshot_path to save values; run serf doctor"
		return p
	}
	return writeJSON(w, result)
}
