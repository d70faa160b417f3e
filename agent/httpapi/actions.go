package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"time"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/agent/internal/firstjoin"
	"serf/agent/journal"
)

// log logs an action with the name and address of the client.
func (s *Server) log(r *http.Request, format string, args ...any) {
	name := cmp.Or(admittedOf(r).grant.Name, "client")
	s.cfg.Log.Printf(journal.Info, component, format+" by %s (%s)", append(args, name, r.RemoteAddr)...)
}

// agentError converts an error of the agent to a problem with the matching status.
func agentError(err error) error {
	switch control.Classify(err) {
	case control.TooLarge:
		return fail(http.StatusRequestEntityTooLarge, "too_large", "%v", err)
	case control.Invalid:
		return badRequest("%v", err)
	case control.Leaving:
		return fail(http.StatusConflict, "leaving", "%v", err)
	}
	return err // nil, or status 503
}

// withLimit adds the configuration key of the exceeded limit to an error of the agent.
func withLimit(err error, key string) error {
	var p *problem
	if err = agentError(err); errors.As(err, &p) && p.Code == "too_large" {
		p.Detail += " (" + key + ")"
	}
	return err
}

// decode reads a JSON body into v. It rejects unknown fields, repeated keys and text that is not
// UTF-8, because a tag in Latin-1 would otherwise be stored with other letters.
func decode(r *http.Request, v any) error {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if kind != "application/json" && kind != "application/merge-patch+json" {
		return fail(http.StatusUnsupportedMediaType, "wrong_type", "want Content-Type: application/json")
	}
	body := admittedOf(r).body
	if len(bytes.TrimSpace(body)) == 0 {
		return badRequest("invalid JSON: the body is empty")
	}
	err := json.Unmarshal(body, v, json.RejectUnknownMembers(true), json.MatchCaseInsensitiveNames(true))
	if err != nil {
		return badRequest("invalid JSON: %s", describeJSONError(err))
	}
	return nil
}

// describeJSONError returns the cause of err, without the names of Go types.
func describeJSONError(err error) string {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		if errors.Is(err, jsontext.ErrDuplicateName) {
			return fmt.Sprintf("repeated key %q", syntax.JSONPointer.LastToken())
		}
		return fmt.Sprintf("%v at byte %d", syntax.Err, syntax.ByteOffset)
	}
	mismatch, ok := errors.AsType[*json.SemanticError](err)
	switch {
	case !ok:
		return err.Error()
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Sprintf("unknown field %q", mismatch.JSONPointer.LastToken())
	}
	kind := cmp.Or(kindNames[mismatch.JSONKind], mismatch.JSONKind.String())
	return fmt.Sprintf("unexpected %s at byte %d", kind, mismatch.ByteOffset)
}

// kindNames has the kinds of JSON values whose own names are punctuation or a single value.
var kindNames = map[jsontext.Kind]string{'{': "object", '[': "array", 't': "bool", 'f': "bool"}

func isTrue(r *http.Request, name string) (bool, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return r.URL.Query().Has(name), nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, badRequest("invalid %s %q: want true or false", name, text)
	}
	return on, nil
}

func (s *Server) sendEvent(w http.ResponseWriter, r *http.Request) error {
	coalesce, err := isTrue(r, "coalesce")
	if err != nil {
		return err
	}
	name := r.PathValue("name")
	ctx, cancel := context.WithTimeout(r.Context(), firstjoin.WaitMax+answerTimeout)
	defer cancel()
	err = s.cfg.Backend.UserEvent(ctx, name, admittedOf(r).body, coalesce)
	if errors.Is(err, context.DeadlineExceeded) {
		return errHung
	}
	if err != nil {
		return withLimit(err, "user_event_size_limit")
	}
	s.log(r, "event %q sent", name)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Server) forceLeave(w http.ResponseWriter, r *http.Request) error {
	prune, err := isTrue(r, "prune")
	if err != nil {
		return err
	}
	name, now := r.PathValue("name"), s.history.compare()
	if _, err := now.find(name); err != nil && !slices.Contains(now.Missing, name) {
		return err
	}
	if err := s.cfg.Backend.ForceLeave(r.Context(), name, prune); err != nil {
		return agentError(err)
	}
	s.log(r, "force-leave of %q", name)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Server) tags(w http.ResponseWriter, _ *http.Request) error {
	return writeJSON(w, validTags(s.cfg.Agent.Tags()))
}

// decodeTags reads a JSON object with strings and null.
func decodeTags(r *http.Request) (map[string]*string, error) {
	var tags map[string]*string
	if err := decode(r, &tags); err != nil {
		return nil, err
	}
	if tags == nil {
		return nil, badRequest(`want an object with tags, for example {"role":"web"}`)
	}
	return tags, nil
}

// patchTags sets tags, and deletes those whose value is null.
func (s *Server) patchTags(w http.ResponseWriter, r *http.Request) error {
	patch, err := decodeTags(r)
	if err != nil {
		return err
	}
	set, remove := make(map[string]string), []string(nil)
	for key, value := range patch {
		if value == nil {
			remove = append(remove, key)
		} else {
			set[key] = *value
		}
	}
	if err := s.cfg.Backend.UpdateTags(r.Context(), set, remove); err != nil {
		return agentError(err)
	}
	s.log(r, "tags changed")
	return s.tags(w, r)
}

// putTags replaces all tags.
func (s *Server) putTags(w http.ResponseWriter, r *http.Request) error {
	values, err := decodeTags(r)
	if err != nil {
		return err
	}
	tags := make(map[string]string, len(values))
	for key, value := range values {
		if value == nil {
			return badRequest("the tag %q has no value; use PATCH to delete tags", key)
		}
		tags[key] = *value
	}
	old := slices.Collect(maps.Keys(s.cfg.Agent.Tags()))
	if err := s.cfg.Backend.UpdateTags(r.Context(), tags, old); err != nil {
		return agentError(err)
	}
	s.log(r, "tags replaced")
	return s.tags(w, r)
}

func (s *Server) join(w http.ResponseWriter, r *http.Request) error {
	var request struct {
		Addresses []string `json:"addresses"`
		Replay    bool     `json:"replay"`
	}
	if err := decode(r, &request); err != nil {
		return err
	}
	if len(request.Addresses) == 0 {
		return badRequest(`no addresses: want {"addresses":["10.0.0.2"]}`)
	}
	s.log(r, "join of %d addresses requested", len(request.Addresses))
	n, failures, err := s.cfg.Agent.JoinEach(r.Context(), request.Addresses, request.Replay)
	if failed, ok := errors.AsType[*agent.JoinError](err); ok {
		p := fail(http.StatusBadGateway, "join_failed", "none of the addresses responded")
		p.Failures = errorTexts(failed.Failures)
		return p
	}
	if err != nil {
		return agentError(err)
	}
	return writeJSON(w, map[string]any{"joined": n, "failures": errorTexts(failures)})
}

func errorTexts(errs []error) []string {
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = err.Error()
	}
	return texts
}

// leave responds after the agent has left the cluster. The process then exits.
func (s *Server) leave(w http.ResponseWriter, r *http.Request) error {
	s.log(r, "leave requested")
	if err := s.cfg.Backend.Leave(context.WithoutCancel(r.Context())); err != nil {
		return agentError(err)
	}
	w.Header().Set("Connection", "close")
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Server) info(w http.ResponseWriter, r *http.Request) error {
	return writeJSON(w, admittedOf(r).grant.VisibleStats(s.cfg.Backend.Stats()))
}

// rtt estimates the round-trip time between two members.
func (s *Server) rtt(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	from, to := query.Get("from"), query.Get("to")
	if from == "" && to == "" {
		return badRequest("want from=NAME or to=NAME; the one you omit defaults to this agent")
	}
	from, to = cmp.Or(from, s.cfg.Agent.Name()), cmp.Or(to, s.cfg.Agent.Name())
	for _, name := range []string{from, to} {
		if _, err := s.history.compare().find(name); err != nil {
			return err
		}
	}
	if err := s.responds(r.Context()); err != nil {
		return agentError(err)
	}
	a, knownA := s.cfg.Backend.Coordinate(from)
	b, knownB := s.cfg.Backend.Coordinate(to)
	if !knownA || !knownB {
		return fail(http.StatusNotFound, "unknown_coordinate", "one of the coordinates is not known yet")
	}
	return writeJSON(w, map[string]any{"from": from, "to": to, "rtt_ms": milliseconds(a.DistanceTo(&b))})
}

// milliseconds rounds d to microseconds.
func milliseconds(d time.Duration) float64 {
	return float64(d.Round(time.Microsecond).Microseconds()) / 1000
}
