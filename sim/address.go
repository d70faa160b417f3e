package sim

import (
	"fmt"
	"net/netip"
	"time"

	"serf/membership"
)

// The address of a host is in 10.0.0.0/8. The lowest addrSlotBits are its slot, the others its
// lease. The slot is the index of the host, until SwapAddrs changes it.
const (
	addrSlotBits = 17
	leaseMax     = 1<<(24-addrSlotBits) - 1
)

// addr returns the present address of the host.
func (h *host) addr() netip.AddrPort {
	n := uint32(10)<<24 | uint32(h.lease)<<addrSlotBits | uint32(h.slot)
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
	slot, lease := n&(1<<addrSlotBits-1), uint8(n>>addrSlotBits)
	if ip[0] != 10 || slot >= len(w.hosts) || (lease != w.leases[slot] && !w.options.keepsAddrs) {
		return -1
	}
	if owner, isSwapped := w.owners[slot]; isSwapped {
		return owner
	}
	return slot
}

// SwapAddrs exchanges the addresses of two hosts, as DHCP may do after a power cut. It returns an
// error if one of them is up.
func (w *World) SwapAddrs(i, k int) error {
	a, b := &w.hosts[i], &w.hosts[k]
	if a.up || b.up {
		return fmt.Errorf("sim: %s or %s is up", a.name, b.name)
	}
	a.slot, b.slot = b.slot, a.slot
	a.lease, b.lease = b.lease, a.lease
	if w.owners == nil {
		w.owners = make(map[int]int)
	}
	w.owners[int(a.slot)] = i
	w.owners[int(b.slot)] = k
	w.see(Sight{Kind: SawSwap, Host: i, Life: a.lives, Member: k})
	return nil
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
	w.leases[int(h.slot)] = h.lease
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
