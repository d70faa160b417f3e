package doctor

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

const (
	// lookUpTimeout limits the lookup of a join address.
	lookUpTimeout = 4 * time.Second
	// seedAddrsMax is the number of addresses of one join address that are contacted. Those without
	// a member come first.
	seedAddrsMax = 32
	// seedMembersMax is the number of addresses of untested members among them.
	seedMembersMax = 3
)

// addSeeds looks up join addresses in the background, and adds their addresses to the targets. They
// are tested only over TCP: the ack of a packet contains gossip, which could make this agent a
// member of another cluster. The result is complete when the survey has ended.
func (s *survey) addSeeds(texts []string, members []*membership.Member) []seed {
	seeds := make([]seed, len(texts))
	s.lookups = len(texts)
	for i, text := range texts {
		s.running.Go(func() {
			var addrs []netip.AddrPort
			seeds[i], addrs = s.lookUp(text)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.lookups--
			seeds[i].peers = s.addAddrs(addrs, members)
		})
	}
	return seeds
}

// lookUp returns a seed without peers, and its addresses except those of this agent.
func (s *survey) lookUp(text string) (seed, []netip.AddrPort) {
	if strings.HasPrefix(text, "exec:") {
		return seed{text: text, skipped: true}, nil
	}
	limit := lookUpTimeout
	if s.local.quick {
		limit = quickTimeout / 2
	}
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	addrs, err := agent.ResolveJoinAddr(ctx, text, s.local.bind.Port())
	if len(addrs) == 0 {
		return seed{text: text, slow: ctx.Err() != nil, err: err}, nil
	}
	result := seed{text: text}
	for _, addr := range addrs {
		result.addrs = append(result.addrs, addr.Addr())
	}
	addrs = slices.DeleteFunc(addrs, s.local.isOwn)
	result.others = len(addrs)
	return result, addrs
}

// isOwn reports whether addr is an address of this agent.
func (l *local) isOwn(addr netip.AddrPort) bool {
	listens := l.bind.Addr().IsUnspecified() && (addr.Addr().IsLoopback() || slices.Contains(l.hostAddrs, addr.Addr()))
	return addr == l.advertised || addr == l.bind || listens && addr.Port() == l.bind.Port()
}

// addAddrs returns the peers at some of the addresses, and adds those that are not targets yet.
func (s *survey) addAddrs(addrs []netip.AddrPort, members []*membership.Member) (peers []*peer) {
	status := make(map[netip.AddrPort]eventbus.Status)
	for _, m := range members {
		if status[m.Addr] != eventbus.StatusAlive && m.Status != eventbus.StatusLeft {
			status[m.Addr] = m.Status
		}
	}
	ofMembers, ofOthers := 0, 0
	for _, addr := range addrs {
		i := slices.IndexFunc(s.targets, func(t *target) bool { return swim.SameAddr(t.addr, addr) })
		switch isMember := status[addr] != eventbus.StatusNone; {
		case i >= 0:
			peers = append(peers, s.targets[i].peer)
			continue
		case isMember && ofMembers < seedMembersMax:
			ofMembers++
		case !isMember && ofOthers < seedAddrsMax-seedMembersMax:
			ofOthers++
		default:
			continue
		}
		t := &target{peer: &peer{addr: addr, status: status[addr]}}
		t.inspect = s.access != nil && t.status == eventbus.StatusNone && ofOthers <= seedMembersMax
		s.targets, peers = append(s.targets, t), append(peers, t.peer)
	}
	return peers
}
