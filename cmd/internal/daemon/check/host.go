package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// This file finds the addresses of this host. An agent checks no other.

var loopbacks = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}

// hostAddrs returns the addresses at which to look for a service. name is the host in the URL of
// its check, if any. It is never resolved, because it may stand for all servers of the service.
func hostAddrs(name string, advertised netip.Addr) []netip.Addr {
	if strings.EqualFold(name, "localhost") {
		return loopbacks
	}
	if addr, err := netip.ParseAddr(name); err == nil && isLocal(addr) {
		return []netip.Addr{addr}
	}
	if isLocal(advertised) {
		return []netip.Addr{advertised}
	}
	// Behind NAT, clients arrive at the address from which this host would send to the advertised
	// one. To connect a UDP socket sends nothing.
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(advertised, 1)))
	if err != nil {
		return loopbacks
	}
	defer conn.Close()
	return []netip.Addr{conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()}
}

// isLocal reports whether addr belongs to this host.
func isLocal(addr netip.Addr) bool {
	if addr.IsLoopback() {
		return true
	}
	own, err := net.InterfaceAddrs()
	if err != nil { // a sandbox can forbid the list
		// To bind is less exact, because a host can allow that for all addresses.
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)))
		return err == nil && conn.Close() == nil
	}
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(addr.AsSlice())
	})
}

// dial connects to the first of addrs that accepts. The error is that of the first address.
func (c Check) dial(ctx context.Context, addrs []netip.Addr, port uint16) (_ net.Conn, first error) {
	for _, addr := range addrs {
		to := netip.AddrPortFrom(addr, port)
		conn, err := c.Network().Dial(ctx, to)
		if err == nil {
			return conn, nil
		}
		if cause, ok := errors.AsType[*os.SyscallError](err); ok {
			err = shortened{fmt.Sprintf("%v: %v", to, cause.Err), err}
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// shortened is an error with a shorter text than its cause.
type shortened struct {
	text  string
	cause error
}

func (s shortened) Error() string { return s.text }
func (s shortened) Unwrap() error { return s.cause }
