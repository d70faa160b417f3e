package release

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sort"
	"time"

	"serf/agent/shared/servicetag"
	"serf/cmd/internal/daemon/check/attempt"
	"serf/cmd/internal/render/serverlist"
)

// This file simulates a site on virtual time: its network, its gossip and its load balancer.

const (
	tick = 250 * time.Millisecond
	// detectionTime is how long gossip takes to find that a member has failed.
	detectionTime = 5 * time.Second
	// silenceTime is how long a question waits for its reply.
	silenceTime = 5 * time.Second
)

var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// site has servers, the host on which commands run, and a load balancer.
type site struct {
	random *rand.Rand
	now    time.Time
	events []event // in the order of their times
	trace  func(format string, args ...any)

	hosts    []*host
	ci       observer
	skew     time.Duration // of the clock of new commands
	calls    []*call
	balancer balancer
	// confirmers are further load balancers, which have the tag lists_http.
	confirmers []*confirmer

	lifetimes     map[string]time.Duration // of versions that die; 0: it does not start
	harms         map[string]time.Duration // until a version exhausts the database
	downloadsFail bool
	// needed is the number of servers that the requests need. With fewer, their checks fail.
	needed int

	judge judge
}

type event struct {
	at time.Time
	do func()
}

// newSite returns a site whose n servers serve v0, and have no record.
func newSite(seed uint64, n int) *site {
	s := &site{random: rand.New(rand.NewPCG(seed, 57)), now: epoch, lifetimes: map[string]time.Duration{}, harms: map[string]time.Duration{}}
	s.judge = judge{site: s, seen: map[string]int{}}
	s.balancer.site, s.balancer.list.Service = s, "http"
	for range n {
		s.addHost(true)
	}
	s.every(time.Second, s.gossip)
	s.every(tick, func() {
		s.exhaustDatabase()
		for _, h := range s.hosts {
			h.tick()
		}
		for _, c := range s.calls {
			c.step(func() {})
		}
	})
	return s
}

// exhaustDatabase makes all services fail for as long as a harmful version runs on any host.
func (s *site) exhaustDatabase() {
	isHarmful := func(h *host) bool {
		delay, harms := s.harms[h.version]
		return harms && s.now.Before(h.worksUntil) && s.now.Sub(h.history.startedAt) >= delay
	}
	if len(s.harms) == 0 || !slices.ContainsFunc(s.hosts, isHarmful) {
		return
	}
	for _, h := range s.hosts {
		h.hiccup(max(2*tick, h.pausedTill.Sub(s.now)))
	}
}

func (s *site) logf(format string, args ...any) {
	if s.trace != nil {
		s.trace("%8.2f %s", s.now.Sub(epoch).Seconds(), fmt.Sprintf(format, args...))
	}
}

func (s *site) after(d time.Duration, do func()) {
	at := s.now.Add(d)
	i := sort.Search(len(s.events), func(i int) bool { return s.events[i].at.After(at) })
	s.events = slices.Insert(s.events, i, event{at, do})
}

func (s *site) every(d time.Duration, do func()) {
	s.after(d, func() {
		do()
		s.every(d, do)
	})
}

func (s *site) run(d time.Duration) {
	end := s.now.Add(d)
	for !s.events[0].at.After(end) {
		e := s.events[0]
		s.events = slices.Delete(s.events, 0, 1)
		s.now = e.at
		e.do()
	}
	s.now = end
}

// runUntil reports whether the condition has become true within the limit.
func (s *site) runUntil(limit time.Duration, condition func() bool) bool {
	for end := s.now.Add(limit); !condition(); s.run(tick) {
		if s.now.After(end) {
			return false
		}
	}
	return true
}

func (s *site) upTo(d time.Duration) time.Duration {
	return 1 + time.Duration(s.random.Int64N(int64(d)))
}
func (s *site) latency() time.Duration  { return s.upTo(200 * time.Millisecond) }
func (s *site) chance(percent int) bool { return s.random.IntN(100) < percent }

func pick[T any](s *site, choices ...T) T { return choices[s.random.IntN(len(choices))] }

func (s *site) host(name string) *host {
	return s.hosts[slices.IndexFunc(s.hosts, func(h *host) bool { return h.name == name })]
}

// ask carries a question to a server, and its reply back. commit may be nil.
func (s *site) ask(from *observer, q Question, commit *Record, replied func(Reply)) {
	h := s.host(q.Server)
	s.after(s.latency(), func() {
		r, delay := Reply{Refusal: Result{Outcome: Unreachable, Detail: "timeout"}}, silenceTime
		if from.reaches(h) {
			r, delay = h.answer(q, commit), s.latency()
		}
		s.after(delay, func() { replied(r) })
	})
}

// listing is an entry of a member list, with the tags that only the load balancer reads.
type listing struct {
	Member
	Deploying, Held bool
}

// observer is the member list of an agent. A partition concerns only the port of serf.
type observer struct {
	side    int
	members map[string]listing
	heard   map[string]time.Time
}

func (o *observer) reaches(h *host) bool { return h.machine != nil && h.side == o.side }

func (o *observer) forget() { o.members, o.heard = map[string]listing{}, map[string]time.Time{} }

// update reports whether the list has changed.
func (o *observer) update(s *site) (changed bool) {
	if o.members == nil {
		o.forget()
	}
	for _, h := range s.hosts {
		m := o.members[h.name]
		switch {
		case o == &h.observer:
			// A host does not list itself.
		case o.reaches(h):
			m, o.heard[h.name] = h.tags(), s.now
		case m.Presence == Alive && h.farewell != nil && h.side == o.side:
			m = *h.farewell
		case m.Presence == Alive && s.now.Sub(o.heard[h.name]) >= detectionTime:
			m.Presence = HasFailed
		}
		if m != o.members[h.name] {
			o.members[h.name], changed = m, true
		}
	}
	return changed
}

func (o *observer) sorted() (members []Member) {
	for _, name := range slices.Sorted(maps.Keys(o.members)) {
		members = append(members, o.members[name].Member)
	}
	return members
}

func (s *site) gossip() {
	for _, h := range s.hosts {
		if h.machine != nil && h.update(s) {
			h.step(func() { h.machine.SetMembers(h.sorted()) })
		}
	}
	if s.ci.update(s) {
		for _, c := range s.calls {
			c.step(func() { c.machine.SetMembers(s.ci.sorted()) })
		}
	}
	s.balancer.poll(s)
}

// balancer is a load balancer with the rule of "serf render".
type balancer struct {
	observer
	site     *site
	list     serverlist.List
	view     serverlist.View
	checking []serverlist.Server
	awaits   bool // the list has servers that time alone will remove
}

func (b *balancer) poll(s *site) {
	if b.update(s) {
		b.view = b.newView(s)
	} else if len(b.checking) == 0 && !b.awaits && s.now.Second() != 0 {
		return
	}
	for _, server := range b.checking {
		var result attempt.Result
		if !s.host(server.Name).works() {
			result = attempt.Result{Kind: attempt.Failed, Err: errors.ErrUnsupported}
		}
		b.list.Record(s.now, server.Name, server.Addr, result)
	}
	result := b.list.Update(s.now, b.view)
	b.checking, b.awaits = result.Check, len(result.Awaited) > 0
}

func (b *balancer) newView(s *site) serverlist.View {
	v := serverlist.View{Connection: 1, Trusted: b.side == s.ci.side}
	for i, h := range s.hosts {
		m, isKnown := b.members[h.name]
		if !isKnown {
			continue
		}
		tags := map[string]string{}
		for key, isSet := range map[string]bool{"port_http": m.Up, "down_http": !m.Up, "drain_http": m.Maintenance, "deploying_http": m.Deploying} {
			if isSet {
				tags[key] = "80"
			}
		}
		if m.Deploying && m.Held {
			tags["deploying_http"] = servicetag.HeldInstallHandler
		}
		v.Trusted = v.Trusted || m.Presence == Alive
		v.Members = append(v.Members, serverlist.Member{
			Name: m.Name, Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, byte(i)}), 7946), Tags: tags,
			Status: [...]string{Alive: "alive", HasFailed: "failed", HasLeft: "left"}[m.Presence],
		})
	}
	return v
}

// carrying returns the number of servers that get requests, and work.
func (b *balancer) carrying() int {
	return b.site.judge.count(func(h *host) bool { return h.works() && b.lists(h) })
}

func (b *balancer) lists(h *host) bool {
	return slices.ContainsFunc(b.list.Last, func(server serverlist.Server) bool { return server.Name == h.name })
}
