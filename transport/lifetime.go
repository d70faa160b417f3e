package transport

import (
	"net/netip"
	"slices"
)

// lifetime says how long an IPv6 address will stay on its interface. Lower values are better.
type lifetime uint8

const (
	permanent  lifetime = iota // including all IPv4 addresses
	temporary                  // a privacy address, which is replaced every day
	deprecated                 // about to expire, or used by another host
)

// PermanentAddr returns addr, unless it is a temporary or deprecated IPv6 address of this host and
// its interface has a better one of the same kind, private or public. Only Linux reveals this.
func PermanentAddr(addr netip.Addr) netip.Addr {
	if !addr.Is6() || !addr.IsGlobalUnicast() {
		return addr
	}
	candidates, _ := interfaceAddrs() // without them, addr is the best one
	return mostPermanent(addr, candidates)
}

func mostPermanent(addr netip.Addr, candidates []candidate) netip.Addr {
	i := slices.IndexFunc(candidates, func(c candidate) bool { return c.addr == addr })
	if i < 0 {
		return addr
	}
	best := candidates[i]
	for _, c := range candidates {
		if c.addr.Is6() && c.iface == best.iface && c.private() == best.private() && c.lifetime < best.lifetime {
			best = c
		}
	}
	return best.addr
}
