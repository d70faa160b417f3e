package httpapi

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/agent/rpc"
	"serf/eventbus"
)

// Clients share all parts of a list of members. Each member is encoded once for each of its
// changes, each filter runs once for each view, and responses are sent in chunks.

const (
	// selectionsMax limits the results of filters that are kept. Each takes 8 bytes per member.
	selectionsMax = 64
	// chunkBytes is the memory that one response needs.
	chunkBytes = 16 << 10
)

// entry is one state of a member with its encodings.
//
// Requests share an entry and its encodings are cached, so its fields must not change once the
// history has published it.
type entry struct {
	member    *eventbus.Member
	self      bool
	since     time.Time            // start of its status; zero if not known
	downSince map[string]time.Time // when services went down or were drained, if known
	failure   *failureJSON         // the latest one, or nil
	forcedOut bool                 // it went from failed to left, as by serf force-leave

	textOnce, labelsOnce sync.Once
	text, labels         []byte
	// hash is that of the parts of text that are equal on all agents. json sets it, so call json
	// before reading it.
	hash [16]byte
}

// json returns the member as in /v1/members.
func (e *entry) json() []byte {
	e.textOnce.Do(func() {
		v := newMemberJSON(e.member)
		sum := sha256.Sum256(encode(v))
		e.hash = [16]byte(sum[:])
		v.Self, v.Failure, v.DownSince = e.self, e.failure, e.downSince
		if !e.since.IsZero() {
			v.Since = new(e.since.UTC().Truncate(time.Second))
		}
		e.text = encode(v)
	})
	return e.text
}

// targetLabels returns the labels of the member in /v1/targets.
func (e *entry) targetLabels() []byte {
	e.labelsOnce.Do(func() { e.labels = encode(labelsOf(e.member, e.self)) })
	return e.labels
}

// snapshot is a view with an entry for each member.
type snapshot struct {
	agent.RatedView
	entries []*entry
	last    uint64 // number of the last event that it includes
}

// doubt is like Doubt, and names the missing members.
func (s snapshot) doubt(n int) error { return control.Doubt(s.RatedView, n) }

// find returns the entry of a member.
func (s snapshot) find(name string) (*entry, error) {
	i, found := slices.BinarySearchFunc(s.entries, name, func(e *entry, name string) int { return strings.Compare(e.member.Name, name) })
	if !found {
		p := fail(http.StatusNotFound, "unknown_member", "unknown member %q", name)
		if doubt := s.doubt(0); doubt != nil {
			p.Hint = "the member may exist; " + doubt.Error()
		}
		return nil, p
	}
	return s.entries[i], nil
}

// memberFilter holds the parameters name, status and tag=KEY=EXPRESSION, which must match whole
// values, and the maximum number of results.
type memberFilter struct {
	name, status string
	tags         map[string]string
	limit        int // 0: none
	key          string
}

func parseMemberFilter(query url.Values, limit int) (memberFilter, error) {
	f := memberFilter{name: query.Get("name"), status: query.Get("status"), limit: limit}
	f.key = url.Values{
		"n": {f.name}, "s": {f.status}, "t": query["tag"], "l": {strconv.Itoa(limit)},
	}.Encode()
	var err error
	f.tags, err = parseTags(query["tag"])
	return f, err
}

// apply returns the entries that match.
func (f memberFilter) apply(ctx context.Context, from snapshot) ([]*entry, error) {
	if err := checkStatus(ctx, f.status); err != nil {
		return nil, err
	}
	var a anchorer
	tags, err := a.anchorTags(f.tags)
	name := f.name
	if err == nil && name != "" {
		name, err = a.anchor(name)
	}
	if err != nil {
		return nil, err
	}
	members, err := rpc.MatchMembers(ctx, from.Known(), name, f.status, tags)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, control.ErrSlowFilter):
		return nil, fail(http.StatusServiceUnavailable, "busy", "%v: simplify the filter, or try again", err)
	case err != nil:
		return nil, badRequest("%v", err)
	}
	if f.limit > 0 {
		members = members[:min(f.limit, len(members))]
	}
	entries := make([]*entry, 0, len(members))
	for _, e := range from.entries { // both have the same order
		if len(entries) < len(members) && e.member == members[len(entries)] {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// checkStatus rejects an expression that matches no status. Otherwise, the response to a typing
// error such as status=faild would look like that of a healthy cluster.
func checkStatus(ctx context.Context, expression string) error {
	var all []*eventbus.Member
	for _, status := range statuses {
		all = append(all, &eventbus.Member{Status: status})
	}
	matching, err := rpc.MatchMembers(ctx, all, "", expression, nil)
	if err == nil && len(matching) == 0 {
		return badRequest("unknown status %q: want alive, leaving, left or failed", expression)
	}
	return nil // apply reports invalid expressions
}

var statuses = []eventbus.Status{
	eventbus.StatusAlive, eventbus.StatusLeaving, eventbus.StatusLeft, eventbus.StatusFailed,
}

// selection is the result of a filter.
type selection struct {
	entries []*entry
	// etag returns its version. It is the same on all agents with the same members, so that a
	// client can wait for a change behind a load balancer.
	etag func() string
}

func newSelection(entries []*entry) selection {
	return selection{entries, sync.OnceValue(func() string {
		hash := sha256.New()
		for _, e := range entries {
			e.json() // sets e.hash
			hash.Write(e.hash[:])
		}
		return `"` + hex.EncodeToString(hash.Sum(nil)[:8]) + `"`
	})}
}

// selections holds the results of filters for the latest view.
type selections struct {
	mu         sync.Mutex
	generation uint64
	byKey      map[string]selection
}

func (c *selections) get(generation uint64, key string) (selection, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	result, ok := c.byKey[key]
	return result, ok && generation == c.generation
}

func (c *selections) put(generation uint64, key string, result selection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if generation != c.generation || c.byKey == nil || len(c.byKey) == selectionsMax {
		c.generation, c.byKey = generation, make(map[string]selection)
	}
	c.byKey[key] = result
}

// selectMembers returns the current members that match f.
func (s *Server) selectMembers(ctx context.Context, f memberFilter) (snapshot, selection, error) {
	now := s.history.compare()
	if result, ok := s.selections.get(now.Generation, f.key); ok {
		return now, result, nil
	}
	done, err := s.load.Filter(ctx, f.name, f.status, f.tags)
	if err != nil {
		return now, selection{}, err
	}
	defer done()
	now = s.history.compare() // the view may have changed during the wait
	// An earlier request in the queue may have had the same filter.
	result, ok := s.selections.get(now.Generation, f.key)
	if !ok {
		entries, err := f.apply(ctx, now)
		if err != nil {
			return now, result, err
		}
		result = newSelection(entries)
		s.selections.put(now.Generation, f.key, result)
	}
	return now, result, nil
}

var chunks = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, chunkBytes) }}

// sendList sends a JSON array of n items between head and tail, without building it in memory.
func (s *Server) sendList(w http.ResponseWriter, r *http.Request, head, tail string, n int, item func(out io.Writer, i int)) error {
	done, err := s.load.Send(r.Context())
	if err != nil {
		return err
	}
	defer done()
	w.Header().Set("Content-Type", "application/json")
	out := chunks.Get().(*bufio.Writer)
	defer chunks.Put(out)
	out.Reset(w)
	defer out.Reset(nil)
	_, _ = out.WriteString(head + "[") // a client that is gone needs no error
	for i := range n {
		if i > 0 && out.WriteByte(',') != nil {
			return nil
		}
		item(out, i)
	}
	_, _ = out.WriteString("]" + tail + "\n")
	_ = out.Flush()
	return nil
}

// sendTexts is sendList for items that are encoded already.
func (s *Server) sendTexts(w http.ResponseWriter, r *http.Request, head, tail string, texts [][]byte) error {
	return s.sendList(w, r, head, tail, len(texts), func(out io.Writer, i int) { _, _ = out.Write(texts[i]) })
}
