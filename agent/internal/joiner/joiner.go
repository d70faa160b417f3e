// Package joiner turns join addresses into members to contact: it looks up names and lists, decides
// which addresses a join tries and when, and keeps the seeds current. Its state is the last answer
// for each seed. It opens no connection to a member, and does not know the event loop.
package joiner

import (
	"context"
	"net/netip"
	"slices"

	"serf/agent/internal/netaddr"
	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
	"serf/transport"
)

// DefaultPort is the port of addresses in lists that name none.
const DefaultPort = 7946

// Resolver looks up host names. Addresses with "srv+" also need the method of srvResolver.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Joiner resolves the join addresses of one agent. It is safe for concurrent use.
type Joiner struct {
	resolver Resolver
	bound    netip.AddrPort       // its port is that of single hosts without one
	lists    map[string]*joinList // those among the seeds
	views    *views.History
	log      *journal.Journal
}

// New returns the joiner of the agent that is bound to the given address.
func New(r Resolver, bound netip.AddrPort, seeds []string, v *views.History, log *journal.Journal) *Joiner {
	return &Joiner{resolver: r, bound: bound, lists: seedLists(seeds), views: v, log: log}
}

// IsSeedList reports whether addr is a seed that stands for any number of members.
func (j *Joiner) IsSeedList(addr string) bool { return j.lists[addr] != nil }

// selfAddrs returns a function that reports whether an address leads to this agent.
func (j *Joiner) selfAddrs() func(netip.AddrPort) bool {
	bound := j.bound
	own := []netip.AddrPort{bound, j.views.Latest().Local.Addr}
	if bound.Addr().IsUnspecified() {
		own = append(own, netaddr.OfHost(bound.Port())...)
	}
	return func(addr netip.AddrPort) bool {
		return slices.ContainsFunc(own, func(o netip.AddrPort) bool { return swim.SameAddr(o, addr) })
	}
}

// isUnboundOwnAddr reports whether f is the refusal of another address of this host, such as the
// IPv4 address of an agent that is bound to IPv6. A list with that address means this agent. Other
// loopback addresses of the bound family are not of this kind: they are for other agents.
func (j *Joiner) isUnboundOwnAddr(f membership.JoinFailure) bool {
	bound, addr := netaddr.Unmap(j.bound), f.Target.Addr
	if addr.Addr().IsLoopback() && addr.Addr().Is4() == bound.Addr().Is4() {
		return false
	}
	return transport.Refused(f.Err) && slices.Contains(netaddr.OfHost(bound.Port()), addr)
}
