package doctor

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/membership"
	"serf/transport"
)

// recentlyMax is the maximum age of an incident that is reported. A host with a wrong key tries to
// join every 30 s.
const recentlyMax = time.Minute

// collect runs all tests that use the network, and returns what they have observed.
func (r *run) collect() *evidence {
	e := &evidence{local: r.local()}
	s := newSurvey(r.ctx, r.access, &e.local)
	var members []*membership.Member
	var background sync.WaitGroup
	if r.Agent != nil {
		members = r.Agent.Members()
		e.local.noteMembers(members)
		if w := r.Agent.WrongKey(); r.isRecent(w.At, recentlyMax) {
			e.foreignKey = w.From.Addr().Unmap()
		}
	}
	if r.Agent != nil && !r.options.Quick {
		e.untested = s.addMembers(members, r.options, e.foreignKey)
		background.Go(func() { e.conflicts = r.testConflicts() })
		if r.Agent.Keyring().Len() > 0 && !e.local.alone {
			background.Go(func() { e.keyrings = r.access.Keyrings(r.ctx) })
		}
	}
	e.seeds = s.addSeeds(r.Seeds, members)
	dropped := r.packetsDropped()
	s.run()
	s.finish(e)
	for _, p := range e.members {
		p.failure, _ = r.Agent.LastFailure(p.name)
		p.failedFor = max(r.started.Sub(p.failure.Time), 0)
	}
	e.local.dropped = max(r.packetsDropped(), dropped) - dropped
	background.Wait()
	return e
}

func (r *run) isRecent(at time.Time, age time.Duration) bool {
	return !at.IsZero() && r.started.Sub(at) <= age
}

func (r *run) local() local {
	l := local{
		name: r.Node, running: r.Agent != nil, quick: r.options.Quick, named: r.options.Member, discovers: r.Discover,
		bind: r.Bind, advertised: r.advertised(), configured: r.Advertise.IsValid(), usable: "ADDRESS", alone: true,
	}
	links := hostLinks()
	l.unknown, l.link, l.hostAddrs = r.Running, links[l.advertised.Addr().Unmap()], slices.Collect(maps.Keys(links))
	if addr, err := transport.AdvertiseAddr(netip.AddrPortFrom(netip.IPv4Unspecified(), r.Bind.Port())); err == nil {
		l.usable = addr.String()
	}
	if r.Agent != nil {
		l.name, l.bind, l.Facts = r.Agent.Name(), r.Agent.LocalAddr(), r.access.Facts()
	}
	return l
}

func (l *local) noteMembers(members []*membership.Member) {
	for _, m := range members {
		if m.Name != l.name {
			l.alone = l.alone && m.Status != eventbus.StatusAlive
			l.hasRemote = l.hasRemote || !m.Addr.Addr().IsLoopback()
		}
	}
}

func (r *run) packetsDropped() uint64 {
	if r.Agent == nil {
		return 0
	}
	m, _ := r.Agent.Metrics(r.ctx) // checkBuffer reports the error
	return m.Transport.PacketsDropped
}

// testConflicts contacts both addresses of each name conflict.
func (r *run) testConflicts() []conflict {
	ctx, cancel := context.WithTimeout(r.ctx, testTime)
	defer cancel()
	responds := func(name string, addr netip.AddrPort) bool {
		_, err := r.Agent.TestPath(ctx, agent.PathTest{Name: name, To: addr, Stream: true, Timeout: streamTimeout})
		return err == nil
	}
	claims := r.Agent.NameConflicts()
	conflicts := make([]conflict, len(claims))
	var wg sync.WaitGroup
	for i, claim := range claims {
		wg.Go(func() {
			if claim.Name != r.Agent.Name() && !responds(claim.Name, claim.Addr) {
				return
			}
			c := conflict{NameConflict: claim, age: max(r.started.Sub(claim.At), 0), current: responds(claim.Name, claim.Claimant)}
			c.replaced = !c.current && responds("", claim.Claimant)
			_, c.hasFailed = r.Agent.LastFailure(claim.Name)
			conflicts[i] = c
		})
	}
	wg.Wait()
	return slices.DeleteFunc(conflicts, func(c conflict) bool { return c.Name == "" })
}

// openAccess returns the access to a, or nil if a is nil.
func openAccess(a *agent.Agent) diag.Access {
	if a == nil {
		return nil
	}
	return diag.Open(a)
}
