package watch

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/cmd/internal/display"
)

// state is what the view shows: the members and the latest changes.
type state struct {
	filter filter
	addr   string       // of the agent
	footer string       // last line of the view
	report func(record) // is called for each change unless it is nil

	agent    string // name of the agent
	health   string // its health score; empty if unknown
	quality  string // of its view, as agent.ViewQuality; empty if unknown
	verdict  verdict
	at       time.Time                // of the latest snapshot
	asked    time.Time                // when the next one was requested; zero before that
	members  map[string]member        // all members by name; nil before the first snapshot
	counted  *census                  // of members; whatever changes them sets it to nil
	failures map[string]agent.Failure // of the latest snapshot
	started  time.Time                // of the first snapshot
	history  []record                 // changes before the start, oldest first
	changes  []change                 // changes since the start, oldest first
	latest   []change                 // the result of latestChanges; nil after a change
	lost     string                   // why there is no connection; empty if there is one
}

// member is a member with the time since which it has its condition, or the zero time if that is
// unknown.
type member struct {
	rpc.Member
	since   time.Time
	earlier bool           // the condition may have begun before since
	failure *agent.Failure // nil unless it has failed, and the agent knows why
}

// snapshot is what the agent knows at one time.
type snapshot struct {
	at            time.Time
	members       []rpc.Member
	failures      map[string]agent.Failure
	agent, health string
	quality       string
	verdict       verdict
	isUnchanged   bool // members and failures are omitted, because they are those of the last snapshot
}

// verdict is the agent's answer to whether all is well. It is empty if the agent has none, as with
// HashiCorp Serf.
type verdict struct{ result, text, remedy string }

// member returns m with its failure. since is used if the agent does not know the time.
func (n *snapshot) member(m rpc.Member, since time.Time) member {
	if f, known := n.failures[m.Name]; known && m.Status == "failed" {
		return member{Member: m, since: f.Time.Round(time.Second), failure: &f}
	}
	if !m.AbsentSince.IsZero() {
		since = m.AbsentSince // it departed before the agent started
	}
	return member{Member: m, since: since}
}

// transition is a change of one member. before is the zero value for a new member, after for a
// removed one.
type transition struct{ before, after rpc.Member }

// latest returns the member as it was last known.
func (t *transition) latest() rpc.Member {
	if t.after.Name == "" {
		return t.before
	}
	return t.after
}

// memberKinds are the changes of members in the order in which they are shown.
var memberKinds = []string{"member-join", "member-update", "member-leaving", "member-leave", "member-failed", "member-reap"}

// statusKinds are the changes to a status. A removed member has none.
var statusKinds = map[string]string{
	"alive": "member-join", "leaving": "member-leaving", "left": "member-leave", "failed": "member-failed", "": "member-reap",
}

// kind returns the name of the change, or "" if nothing has changed.
func (t *transition) kind() string {
	switch {
	case t.before.Status != t.after.Status:
		return statusKinds[t.after.Status]
	case !t.before.Addr.Equal(t.after.Addr) || t.before.Port != t.after.Port || !maps.Equal(t.before.Tags, t.after.Tags):
		return "member-update"
	}
	return ""
}

// details returns the new address, the changes of services, the new tags, and the names of removed
// tags after a minus.
func (t *transition) details() string {
	var parts []string
	if now := display.Address(t.after); now != display.Address(t.before) {
		parts = append(parts, now)
	}
	services, before, tags := t.serviceChanges()
	if len(services) > 0 {
		parts = append(parts, strings.Join(services, ", "))
	}
	maps.DeleteFunc(tags, func(k, v string) bool {
		old, had := before[k]
		return had && old == v
	})
	if len(tags) > 0 {
		parts = append(parts, display.Tags(tags))
	}
	for _, k := range slices.Sorted(maps.Keys(before)) {
		if _, kept := t.after.Tags[k]; !kept {
			parts = append(parts, "-"+display.Printable(k))
		}
	}
	return strings.Join(parts, " ")
}

// update replaces the members and records how they differ from the previous ones. The first
// snapshot changes nothing.
func (s *state) update(n snapshot) {
	hasReconnected := s.lost != ""
	if hasReconnected {
		s.lost = ""
		s.add(record{at: n.at, kind: "connected", name: s.addr})
	}
	s.at, s.agent, s.health = n.at, n.agent, n.health
	s.quality, s.verdict, s.asked = n.quality, n.verdict, time.Time{}
	if n.isUnchanged {
		return
	}
	previous := s.members
	s.failures, s.counted = n.failures, nil
	s.members = make(map[string]member, len(n.members))
	if previous == nil {
		s.started = n.at
		for _, m := range n.members {
			s.members[m.Name] = n.member(m, time.Time{})
		}
		return
	}
	changes := make(map[string][]*transition)
	compare := func(before, after rpc.Member) {
		t := transition{before, after}
		if k := t.kind(); k != "" && (s.filter.match(before) || s.filter.match(after)) {
			changes[k] = append(changes[k], &t)
		}
	}
	for _, m := range n.members {
		before := previous[m.Name]
		compare(before.Member, m)
		if before.Status != m.Status || !slices.Equal(outages(before.Member), outages(m)) {
			before.since, before.earlier = n.at, false
		}
		after := n.member(m, before.since)
		after.earlier = before.earlier
		s.members[m.Name] = after
	}
	for name, m := range previous {
		// The agent may have restarted. It then lacks members that were never reaped.
		if _, listed := s.members[name]; !listed && !hasReconnected {
			compare(m.Member, rpc.Member{})
		}
	}
	for _, kind := range memberKinds {
		s.addTransitions(n.at, kind, changes[kind])
	}
}

// addTransitions records changes of one kind, sorted by name.
func (s *state) addTransitions(at time.Time, kind string, list []*transition) {
	slices.SortFunc(list, func(a, b *transition) int { return cmp.Compare(a.latest().Name, b.latest().Name) })
	for _, t := range list {
		m := t.latest()
		r := record{at: at, kind: kind, name: m.Name, fields: []string{display.Address(m), display.Tags(m.Tags)}}
		if kind == "member-update" {
			r.text = t.details()
		}
		if f := s.members[m.Name].failure; f != nil && kind == "member-failed" {
			r.cause, r.text = f.Cause, display.Printable(f.String())
		}
		s.add(r)
	}
}

// event records a user event or a query.
func (s *state) event(at time.Time, e rpc.Event) {
	if e.Dropped > 0 {
		s.add(record{at: at, kind: "dropped", name: display.Count(e.Dropped, "event")})
	}
	payload := display.Printable(string(e.Payload))
	s.add(record{at: at, kind: display.Printable(e.Type), name: e.Name, text: payload, fields: []string{payload}})
}

// disconnected records why there is no connection.
func (s *state) disconnected(at time.Time, why string) {
	why = display.Printable(why)
	if s.lost == "" {
		s.add(record{at: at, kind: "disconnected", name: s.addr, text: why, fields: []string{why}})
	}
	s.lost = why
}

func (s *state) add(r record) {
	s.changes, s.latest = appendChange(s.changes, r), nil
	if s.report != nil {
		s.report(r)
	}
}

// remember replaces the changes before the start.
func (s *state) remember(history []record) {
	s.history, s.counted, s.latest = nil, nil, nil
	for _, r := range history {
		m, known := s.members[r.name]
		if r.ofMember() && len(s.filter) > 0 && !(known && s.filter.match(m.Member)) {
			continue
		}
		if f := s.failures[r.name]; r.kind == "member-failed" && f.Time.Sub(r.at).Abs() < 2*time.Second {
			r.text = display.Printable(f.String()) // the log has whole seconds
		}
		s.history = append(s.history, r)
		// The history does not have tags, so a service has been down at least since the last update.
		isOut := len(outages(m.Member)) > 0
		explainsCondition := r.kind == statusKinds[m.Status] || (isOut && r.kind == "member-update")
		if known && m.since.Before(r.at) && explainsCondition {
			m.since, m.earlier = r.at, isOut
			s.members[r.name] = m
		}
	}
}

// all returns the changes before and after the start, oldest first.
func (s *state) all() []change {
	var list []change
	for _, r := range s.history {
		if !s.repeats(r) {
			list = appendChange(list, r)
		}
	}
	return append(list, s.changes...)
}

// latestChanges is like all, but begins with the latest change. It reads the history only after a
// change, because that has hundreds of records in a large cluster.
func (s *state) latestChanges() []change {
	if s.latest == nil {
		s.latest = s.all()
		slices.Reverse(s.latest)
	}
	return s.latest
}

// repeats reports whether r is also in s.changes. A log has whole seconds, so that the changes in
// the second of the start may belong to either side.
func (s *state) repeats(r record) bool {
	return s.started.Sub(r.at) < time.Second && slices.ContainsFunc(s.changes, func(c change) bool {
		return c.kind == r.kind && c.at.Sub(r.at) < mergeTime && slices.Contains(c.names, r.name)
	})
}
