package httpapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"serf/eventbus"
)

// memberCore has the fields that event handlers get with handler_stdin=json.
type memberCore struct {
	Name    string            `json:"name"`
	Address string            `json:"address"`
	Port    uint16            `json:"port"`
	Status  string            `json:"status"`
	Tags    map[string]string `json:"tags"`
}

func coreOf(m *eventbus.Member) memberCore {
	return memberCore{validUTF8(m.Name), m.Addr.Addr().String(), m.Addr.Port(), m.Status.String(), validTags(m.Tags)}
}

// memberJSON is a member in a list.
type memberJSON struct {
	memberCore
	Self      bool                 `json:"self,omitempty"`
	Since     *time.Time           `json:"since,omitempty"`      // start of this status, if known
	DownSince map[string]time.Time `json:"down_since,omitempty"` // by service, if known
	Failure   *failureJSON         `json:"last_failure,omitempty"`
	Protocol  protocolJSON         `json:"protocol"`
}

type protocolJSON struct {
	Min     uint8 `json:"min"`
	Max     uint8 `json:"max"`
	Version uint8 `json:"version"`
}

// newMemberJSON returns the fields that are equal on all agents.
func newMemberJSON(m *eventbus.Member) memberJSON {
	return memberJSON{memberCore: coreOf(m), Protocol: protocolJSON{m.Versions[3], m.Versions[4], m.Versions[5]}}
}

// validTags returns tags with invalid UTF-8 replaced, and an empty map instead of nil.
func validTags(tags map[string]string) map[string]string {
	isValid := tags != nil
	for key, value := range tags {
		isValid = isValid && utf8.ValidString(key) && utf8.ValidString(value)
	}
	if isValid {
		return tags
	}
	valid := make(map[string]string, len(tags))
	for key, value := range tags {
		valid[validUTF8(key)] = validUTF8(value)
	}
	return valid
}

const (
	// settleTime is how long a list must be stable before a waiting client gets it.
	settleTime    = 250 * time.Millisecond
	settleTimeMax = 2 * time.Second
)

// listRequest holds the parameters of /v1/members.
type listRequest struct {
	filter memberFilter
	limit  int // 0: none
	near   string
	strict bool
	wait   time.Duration
	known  versions
}

func parseListRequest(r *http.Request) (q listRequest, err error) {
	query := r.URL.Query()
	q.near, q.known = query.Get("near"), clientVersions(r)
	if q.wait, err = parseWait(query.Get("wait")); err != nil {
		return q, err
	}
	if q.strict, err = isTrue(r, "strict"); err != nil {
		return q, err
	}
	if q.limit, err = positive(query.Get("limit"), "limit", 0); err != nil {
		return q, err
	}
	limit := q.limit
	if q.near != "" {
		if query.Has("wait") {
			return q, badRequest("near and wait cannot be combined: round-trip times change constantly")
		}
		limit = 0 // it applies after sorting
	}
	q.filter, err = parseMemberFilter(query, limit)
	return q, err
}

// members lists the members that match the filters, sorted by name. With the parameter wait, it
// waits until the list differs from the versions in If-None-Match.
func (s *Server) members(w http.ResponseWriter, r *http.Request) error {
	q, err := parseListRequest(r)
	if err != nil {
		return err
	}
	list := s.listMembers
	if q.wait > 0 && len(q.known) > 0 {
		list = s.awaitMembers
	}
	now, found, err := list(r.Context(), q)
	if err != nil {
		return err
	}
	n, item := len(found.entries), func(out io.Writer, i int) { _, _ = out.Write(found.entries[i].json()) }
	version := found.etag
	if q.near != "" {
		sorted, err := s.byDistance(r.Context(), now, found.entries, q)
		if err != nil {
			return err
		}
		n, item, version = len(sorted.list), sorted.write, sorted.etag
	}
	h := w.Header()
	h.Set("ETag", version())
	h.Set("Serf-Index", s.history.index(now.last))
	h.Set(viewHeader, now.Quality.String())
	if q.known.include(h.Get("ETag")) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	return s.sendList(w, r, `{"members":`, "}", n, item)
}

// listMembers returns the current members for a request.
func (s *Server) listMembers(ctx context.Context, q listRequest) (snapshot, selection, error) {
	now, found, err := s.selectMembers(ctx, q.filter)
	if err == nil && q.strict {
		if doubt := now.doubt(len(found.entries)); doubt != nil {
			err = s.refuse(doubt)
		}
	}
	return now, found, err
}

// refuse reports that a strict request fails because of doubt, and returns its error.
func (s *Server) refuse(doubt error) error {
	if s.cfg.OnRefusal != nil {
		s.cfg.OnRefusal()
	}
	return notReady(doubt)
}

// versions are the entity tags in If-None-Match.
type versions []string

// clientVersions returns the versions that the client has. Proxies that compress responses mark
// them as weak.
func clientVersions(r *http.Request) (list versions) {
	for _, header := range r.Header.Values("If-None-Match") {
		for tag := range strings.SplitSeq(header, ",") {
			tag = strings.TrimPrefix(strings.TrimSpace(tag), "W/")
			if tag != "" && tag != `""` {
				list = append(list, tag)
			}
		}
	}
	return list
}

func (v versions) include(tag string) bool { return slices.Contains(v, tag) || slices.Contains(v, "*") }

// awaitMembers returns the list when it has changed and is stable, or after q.wait.
func (s *Server) awaitMembers(ctx context.Context, q listRequest) (snapshot, selection, error) {
	release, err := s.waits.acquire()
	if err != nil {
		return snapshot{}, selection{}, err
	}
	defer release()
	// Clients that were notified together would otherwise ask again together.
	deadline := time.Now().Add(q.wait - rand.N(q.wait/16))
	// until is when the list is returned unless it changes again. It is never after deadline.
	until := deadline
	// changed is since when the list differs from the client's, and zero while it does not.
	changed := time.Time{}
	last := "" // the version of the previous round
	for {
		more := s.history.nextChange() // before the list, so that no change falls between the two
		view, found, err := s.listMembers(ctx, q)
		if err != nil {
			return view, found, err
		}
		now := time.Now()
		switch version := found.etag(); {
		case q.known.include(version):
			// The list has not changed, or has changed back, so the client keeps waiting.
			until, changed = deadline, time.Time{}
		case version != last:
			// Each change restarts settleTime, but constant changes must not hold the list back.
			changed = cmp.Or(changed, now)
			until = earliest(now.Add(settleTime), changed.Add(settleTimeMax), deadline)
		}
		last = found.etag()
		if !now.Before(until) {
			return view, found, nil
		}
		select {
		case <-ctx.Done():
			return view, found, ctx.Err()
		case <-more:
			time.Sleep(min(changeInterval, time.Until(until))) // further changes often follow
		case <-time.After(time.Until(until)):
		}
	}
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// etag returns the version of a response.
func etag(text []byte) string {
	hash := sha256.Sum256(text)
	return `"` + hex.EncodeToString(hash[:8]) + `"`
}

func (s *Server) member(w http.ResponseWriter, r *http.Request) error {
	strict, err := isTrue(r, "strict")
	if err != nil {
		return err
	}
	now := s.history.compare()
	e, err := now.find(r.PathValue("name"))
	if doubt := now.doubt(int(oneIf(err == nil))); strict && doubt != nil {
		return s.refuse(doubt)
	}
	if err != nil {
		return err
	}
	return writeJSON(w, json.RawMessage(e.json()))
}
