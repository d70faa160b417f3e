package sim

import (
	"net/netip"
	"time"

	"serf/membership"
)

// The address of a host is in 10.0.0.0/8. The lowest indexBits are its index, the others its lease.
const (
	indexBits = 17
	leaseMax  = 1<<(24-indexBits) - 1
)

// addr returns the present address of the host.
func (h *host) addr() netip.AddrPort {
	n := uint32(10)<<24 | uint32(h.lease)<<indexBits | uint32(h.index)
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}), gossipPort)
}

// hostAt returns the index of the host with the given address, or -1. It does not read the host's
// data, which is slow in large clusters.
func (w *World) hostAt(a netip.AddrPort) int {
	if !a.Addr().Is4() || a.Port() != gossipPort {
		return -1
	}
	ip := a.Addr().As4()
	n := int(ip[1])<<16 | int(ip[2])<<8 | int(ip[3])
	i, lease := n&(1<<indexBits-1), uint8(n>>indexBits)
	if ip[0] == 10 && i < len(w.hosts) && (lease == w.leases[i] || w.options.keepsAddrs) {
		return i
	}
	return -1
}

const (
	// addrNoticeTime is how long an agent takes to notice a new address of its host.
	addrNoticeTime = 500 * time.Millisecond
	// addrCheckInterval is how often an agent checks the address of its host.
	addrCheckInterval = 10 * time.Second
)

// Move gives host i another address, which its member announces soon after. Packets to the former
// address are lost immediately. A frozen host announces the address later.
func (w *World) Move(i int) {
	h := &w.hosts[i]
	h.lease = h.lease%leaseMax + 1
	if w.leases == nil {
		w.leases = make(map[int]uint8)
	}
	w.leases[i] = h.lease
	h.later(w.clock.now+int64(addrNoticeTime), h.announceAddr)
}

// announceAddr sets the member's advertised address. It tries again if the host is frozen.
func (h *host) announceAddr() {
	if !h.up || h.leaving {
		return // the next run starts with the new address
	}
	err := h.command(func(c *membership.Cluster, now time.Time) error { return c.SetAddr(now, h.addr()) })
	if err != nil {
		h.later(h.world.clock.now+int64(addrCheckInterval), h.announceAddr)
	}
}
