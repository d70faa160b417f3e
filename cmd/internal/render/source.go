package render

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/render/serverlist"
	"serf/cmd/internal/run/wire"
)

// pollsApart is the least ratio of the interval of quick polls to their duration.
const pollsApart = 10

// source reads the views of the agent. It selects members itself, because a member that is not
// selected can still take over the address of a server.
type source struct {
	connect     func(context.Context) (*rpc.Client, error)
	filters     map[string]func(string) bool // by tag
	client      *rpc.Client                  // nil: not connected
	connections int                          // so far; see serverlist.View.Connection

	// read replaces these four together, and only after its last request has succeeded. Until then,
	// readSummary, readRemoved and markForced rely on the values of the previous poll. A poll that
	// finds no change advances only askedAt.
	last          reading   // of the last poll that has succeeded
	askedAt       time.Time // when that poll began
	before, after summary   // the members of last were read between them
}

// reading is the result of one poll.
type reading struct {
	view serverlist.View
	at   time.Time
	err  error // why the view is not trusted
	// isRefused reports that the first agent that the command meets belongs to another user. That is
	// probably how the host is set up, so the list would never follow the cluster again. Once the
	// right agent has responded, such a server is an impostor, and goes when that agent returns.
	isRefused bool
	// isRated reports that the agent rates its view. HashiCorp Serf does not, and logs an error for
	// each command that it lacks.
	isRated   bool
	isAwaited bool // see isAwaited
	// version is the same for two readings only if they have the same content. It is 0 without a view.
	version int
}

// hasContentOf decides whether a reading keeps its version. It must compare all that the rule uses,
// because the keeper skips the decision for an unchanged version.
func (r reading) hasContentOf(other reading) bool {
	a, b := r.view, other.view
	a.Members, b.Members = nil, nil
	return reflect.DeepEqual(a, b) && fmt.Sprint(r.err) == fmt.Sprint(other.err) &&
		slices.EqualFunc(r.view.Members, other.view.Members, serverlist.Member.Equal)
}

func newSource(o Options) (*source, error) {
	s := &source{connect: o.Connect, filters: map[string]func(string) bool{}}
	for key, expr := range o.Tags {
		matches, err := wire.CompileFilter(expr)
		if err != nil {
			return nil, fmt.Errorf("invalid -tag %q: %w", key+"="+expr, err)
		}
		s.filters[key] = matches
	}
	return s, nil
}

// follow polls until ctx ends. readings has room for one value, and always gets the latest: the
// polls must go on while a slow disk blocks their receiver.
//
// The command polls each second, and more often during a release that waits for it.
func (s *source) follow(ctx context.Context, t timing, readings chan reading) {
	var deployAt time.Time
	for last, interval := time.Now(), t.poll; sleep(ctx, interval-time.Since(last)); {
		last = time.Now()
		r := s.poll(ctx)
		if r.isAwaited {
			deployAt = last
		}
		interval = t.poll
		if last.Sub(deployAt) < t.deploy {
			// The next server of the release will wait until this command has seen its drain.
			// A poll of thousands of members takes long, and must not keep the agent busy.
			interval = min(t.poll, max(t.deployPoll, pollsApart*time.Since(last)))
		}
		if ctx.Err() != nil {
			return // the poll was interrupted
		}
		replace(readings, r)
		if r.isRefused {
			return
		}
	}
}

// isAwaited reports whether a member is in the deploy of a service whose drains this host confirms.
func isAwaited(v serverlist.View) bool {
	self := slices.IndexFunc(v.Members, func(m serverlist.Member) bool { return m.Name == v.Self })
	if self < 0 {
		return false
	}
	return slices.ContainsFunc(servicetag.Tags(v.Members[self].Tags).Lists(), func(service string) bool {
		return slices.ContainsFunc(v.Members, func(m serverlist.Member) bool {
			return m.Status == "alive" && servicetag.Tags(m.Tags).Service(service).InDeploy
		})
	})
}

func (s *source) poll(ctx context.Context) reading {
	r, err := s.read(ctx)
	if err != nil {
		s.close()
		r = reading{err: requestError(err, "members")}
		r.isRefused = s.connections == 0 && errors.Is(err, rpc.ErrOtherUser)
	}
	r.at = time.Now()
	return r
}

// requestError describes a failed request for what, or returns nil if err is nil.
func requestError(err error, what string) error {
	if errors.Is(err, rpc.ErrClosed) {
		// The text of that error is HashiCorp Serf's, and seems to blame this program.
		err = errors.New("the connection was closed")
	}
	return wrap(err, "cannot get the %s from the agent", what)
}

func (s *source) read(ctx context.Context) (r reading, err error) {
	if s.client == nil {
		s.client, err = s.connect(ctx)
		if err != nil {
			return r, err
		}
		s.connections++
	}
	askedAt := time.Now()
	before, err := s.readSummary(ctx)
	if err != nil {
		return r, err
	}
	if s.isCurrent(before) {
		s.askedAt = askedAt
		return s.last, nil
	}
	members, err := s.client.Known(ctx, rpc.Selection{})
	if err != nil {
		return r, err
	}
	// The agent can join or lose its cluster between two requests, so the view is rated twice.
	after, err := s.readSummary(ctx)
	if err != nil {
		return r, err
	}
	r = s.newReading(before, members, after)
	if r.view.Removed, err = s.readRemoved(ctx, after); err != nil {
		return r, err
	}
	if r.isRated {
		if err := s.markForced(ctx, r.view.Members); err != nil {
			return r, err
		}
	}
	r.version = s.last.version
	if !r.hasContentOf(s.last) {
		r.version++
	}
	s.last = r
	s.before = before
	s.after = after
	s.askedAt = askedAt
	return r, nil
}

// summary is what a reading takes from the statistics of the agent. It must have all that
// newReading and readRemoved use of them, because isCurrent compares only summaries.
type summary struct {
	connection   int
	generation   string // of the members; empty if the agent does not report it
	name, state  string // HashiCorp Serf has no state
	removals     int    // changes with the result of rpc.Client.Removed; 0 if the agent does not report it
	keySwitched  string // a time, or empty
	watchedSince string // a time, or empty
	isUnanswered bool
	suspects     map[string]string // never nil
}

func (s *source) readSummary(ctx context.Context) (summary, error) {
	read := s.client.Stats
	if s.after.connection == s.connections && s.after.generation != "" {
		read = s.client.ViewStats // Stats includes a verdict about all members
	}
	stats, err := read(ctx)
	score, _ := strconv.Atoi(stats["serf"]["health_score"]) // 0 if the agent has none
	removals, _ := strconv.Atoi(stats["view"]["removals"])
	return summary{
		connection: s.connections, generation: stats["view"]["generation"], name: stats["agent"]["name"], removals: removals,
		state: stats["view"]["state"], isUnanswered: score > 0, suspects: maps.Collect(maps.All(stats["suspects"])),
		keySwitched: stats["view"]["key_switched"], watchedSince: stats["view"]["watched_since"],
	}, err
}

// readRemoved returns serverlist.View.Removed. It asks the agent only if that has new names.
func (s *source) readRemoved(ctx context.Context, now summary) (map[string]bool, error) {
	if now.removals == 0 {
		return nil, nil
	}
	if now.connection == s.after.connection && now.removals == s.after.removals {
		return s.last.view.Removed, nil
	}
	names, err := s.client.Removed(ctx)
	removed := make(map[string]bool, len(names))
	for _, name := range names {
		removed[name] = true
	}
	return removed, err
}

// isCurrent reports whether s.last is still what the agent would send. A summary includes the
// connection, because an agent that has restarted uses the same generations again.
func (s *source) isCurrent(now summary) bool {
	return now.generation != "" && reflect.DeepEqual(now, s.before) && reflect.DeepEqual(now, s.after)
}

func (s *source) newReading(before summary, members []rpc.Member, after summary) (r reading) {
	for _, state := range []string{before.state, after.state} {
		if state != "" && state != agent.ViewJoined.String() {
			r.err = fmt.Errorf("the agent's view is doubtful (%s); run serf doctor", journal.QuoteUnprintable(state))
		}
	}
	r.isRated = after.state != ""
	r.view = serverlist.View{
		Trusted: r.err == nil, Unanswered: after.isUnanswered, Self: after.name, Connection: after.connection,
		Members: make([]serverlist.Member, 0, len(members)), WithoutTags: map[string]bool{},
	}
	r.view.KeySwitchedAt, _ = time.Parse(time.RFC3339, after.keySwitched) // zero if it is empty
	// If the watch has changed between the requests, members may still lack the departed ones.
	if before.watchedSince == after.watchedSince {
		r.view.WatchedSince, _ = time.Parse(time.RFC3339, after.watchedSince) // zero if it is empty
	}
	for _, m := range members {
		if m.TagsUnknown {
			r.view.WithoutTags[m.Name] = true
			continue
		}
		ip, _ := netip.AddrFromSlice(m.Addr) // the rule ignores an invalid address
		// The agent may report the failure between two requests. The check must not stop then.
		isSuspect := before.suspects[m.Name] != "" || after.suspects[m.Name] != ""
		r.view.Members = append(r.view.Members, serverlist.Member{
			Name: m.Name, Addr: netip.AddrPortFrom(ip.Unmap(), m.Port), Status: m.Status,
			Suspect: isSuspect, Tags: m.Tags, Excluded: !s.selects(m.Tags),
		})
	}
	r.isAwaited = isAwaited(r.view)
	return r
}

// markForced sets WasForced of the members. "serf force-leave" can follow a failure before the next
// poll, and the member would look like one that restarts.
func (s *source) markForced(ctx context.Context, members []serverlist.Member) error {
	hadFailed := map[string]bool{} // for the members that were not alive in the last poll
	for _, m := range s.last.view.Members {
		if m.Status != "alive" {
			hadFailed[m.Name] = m.Status == "failed" || m.WasForced
		}
	}
	newlyLeft := map[string]*serverlist.Member{}
	for i := range members {
		m := &members[i]
		if m.Status != "left" {
			continue
		}
		wasForced, isKnown := hadFailed[m.Name]
		m.WasForced = wasForced
		if !isKnown {
			newlyLeft[m.Name] = m
		}
	}
	if len(newlyLeft) == 0 || s.askedAt.IsZero() {
		return nil
	}
	failures, err := s.client.Failures(ctx)
	for _, f := range failures {
		// After an earlier failure, the member has returned, because the last poll found it alive.
		if m := newlyLeft[f.Member]; m != nil && f.Time.After(s.askedAt) {
			m.WasForced = true
		}
	}
	return err
}

func (s *source) selects(tags map[string]string) bool {
	for key, matches := range s.filters {
		if !matches(tags[key]) {
			return false
		}
	}
	return true
}

func (s *source) close() {
	if s.client != nil {
		_ = s.client.Close()
		s.client = nil
	}
}

// isRejection reports whether err means that the connection flags do not fit the agent.
func isRejection(err error) bool {
	remote, isRemote := errors.AsType[*rpc.RemoteError](err)
	_, isWrongCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	return isWrongCertificate || (isRemote && remote.IsFinal())
}
