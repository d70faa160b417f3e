package render

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"time"

	"serf/agent"
	"serf/agent/internal/serverlist"
	"serf/agent/internal/servicetag"
	"serf/agent/journal"
	"serf/agent/rpc"
)

// pollsApart is the least ratio of the interval of quick polls to their duration.
const pollsApart = 10

// source reads the views of the agent. It selects members itself, because a member that is not
// selected can still take over the address of a server.
type source struct {
	connect     func(context.Context) (*rpc.Client, error)
	filters     map[string]*regexp.Regexp // by tag
	client      *rpc.Client               // nil: not connected
	connections int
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
	isRated bool
}

func newSource(o Options) (*source, error) {
	s := &source{connect: o.Connect, filters: map[string]*regexp.Regexp{}}
	for key, expr := range o.Tags {
		re, err := rpc.CompileFilter(expr)
		if err != nil {
			return nil, fmt.Errorf("invalid -tag %q: %w", key+"="+expr, err)
		}
		s.filters[key] = re
	}
	return s, nil
}

// follow polls until ctx ends. readings has room for one value, and always gets the latest: the
// polls must go on while a slow disk blocks their receiver.
//
// The command reads the members each second, and more often during a release that waits for it.
func (s *source) follow(ctx context.Context, t timing, readings chan reading) {
	var deployAt time.Time
	for last, interval := time.Now(), t.poll; sleep(ctx, interval-time.Since(last)); {
		last = time.Now()
		r := s.poll(ctx)
		if isAwaited(r.view) {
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
		r = reading{err: fmt.Errorf("cannot get the members from the agent: %w", err)}
		r.isRefused = s.connections == 0 && errors.Is(err, rpc.ErrOtherUser)
	}
	r.at = time.Now()
	return r
}

func (s *source) read(ctx context.Context) (r reading, err error) {
	if s.client == nil {
		s.client, err = s.connect(ctx)
		if err != nil {
			return r, err
		}
		s.connections++
	}
	// The agent can join or lose its cluster between two requests, so the view is rated twice.
	before, err := s.client.Stats(ctx)
	if err != nil {
		return r, err
	}
	members, err := s.client.Members(ctx)
	if err != nil {
		return r, err
	}
	after, err := s.client.Stats(ctx)
	if err != nil {
		return r, err
	}
	for _, state := range []string{before["view"]["state"], after["view"]["state"]} {
		if state != "" && state != agent.ViewJoined.String() { // HashiCorp Serf has no state
			r.err = fmt.Errorf("the view of the agent is doubtful (%s); run serf doctor", journal.QuoteUnprintable(state))
		}
	}
	r.view = serverlist.View{Trusted: r.err == nil, Self: after["agent"]["name"], Connection: s.connections}
	r.isRated = after["view"]["state"] != ""
	score, _ := strconv.Atoi(after["serf"]["health_score"]) // 0 if the agent has none
	r.view.Unanswered = score > 0
	r.view.Members = make([]serverlist.Member, len(members))
	for i, m := range members {
		ip, _ := netip.AddrFromSlice(m.Addr) // the rule ignores an invalid address
		// The agent may report the failure between two requests. The check must not stop then.
		isSuspect := before["suspects"][m.Name] != "" || after["suspects"][m.Name] != ""
		r.view.Members[i] = serverlist.Member{
			Name: m.Name, Addr: netip.AddrPortFrom(ip.Unmap(), m.Port), Status: m.Status,
			Suspect: isSuspect, Tags: m.Tags, Excluded: !s.selects(m.Tags),
		}
	}
	return r, nil
}

func (s *source) selects(tags map[string]string) bool {
	for key, re := range s.filters {
		if !re.MatchString(tags[key]) {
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
