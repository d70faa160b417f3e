package agent

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"serf/transport"
)

// errNoBind is returned for the zero Config.Bind. Package net returns that value for ":0", but so
// does a failed netip.ParseAddrPort, and no member would find the agent at a random port.
var errNoBind = errors.New(`agent: no bind address: set Config.Bind, ` +
	`for example to netip.MustParseAddrPort("0.0.0.0:0") for a free port of all interfaces`)

// bindAddr returns the address to bind for Config.Bind. Package net gives ":8401" no IP address,
// and means all interfaces.
func bindAddr(bind netip.AddrPort) netip.AddrPort {
	if !bind.IsValid() && bind.Port() != 0 {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), bind.Port())
	}
	return bind
}

// namesHost reports whether addr has the IP address of one host, unlike 0.0.0.0 and ::.
func namesHost(addr netip.AddrPort) bool {
	return addr.IsValid() && !addr.Addr().Unmap().IsUnspecified()
}

// advertisedAddr returns the address to announce. configured is that of the Config.
func advertisedAddr(configured, bound netip.AddrPort) (netip.AddrPort, error) {
	if !configured.IsValid() {
		addr, err := transport.AdvertiseAddr(bound)
		if err != nil {
			return addr, err
		}
		return chosenForm(bound, addr), nil
	}
	ip := configured.Addr()
	if !namesHost(configured) {
		// A program advertises what it binds. Members that send to 0.0.0.0 reach their own host.
		ip = chosenForm(bound, anyHostAddr(bound)).Addr()
	}
	return netip.AddrPortFrom(ip, cmp.Or(configured.Port(), bound.Port())), nil
}

// anyHostAddr is like transport.AdvertiseAddr, but cannot fail. Members of one host can reach each
// other at 0.0.0.0 without any network, and must still start.
func anyHostAddr(bound netip.AddrPort) netip.AddrPort {
	eitherFamily := netip.AddrPortFrom(netip.IPv4Unspecified(), bound.Port())
	for _, b := range []netip.AddrPort{bound, eitherFamily} {
		if addr, err := transport.AdvertiseAddr(b); err == nil {
			return addr
		}
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), bound.Port())
}

// chosenForm returns addr in the form in which HashiCorp Serf announces it: an IPv4 address that it
// has chosen itself has 16 bytes. Its members compare the bytes, so that the other form would be a
// name conflict when the program on a host is replaced.
func chosenForm(bound, addr netip.AddrPort) netip.AddrPort {
	if bound.Addr() != netip.IPv4Unspecified() {
		return addr
	}
	return netip.AddrPortFrom(netip.AddrFrom16(addr.Addr().As16()), addr.Port())
}

// withAddressRemedy adds the fields to set if err says that the host has no address to advertise.
func withAddressRemedy(err error) error {
	switch {
	case errors.Is(err, transport.ErrNoAdvertise):
		return fmt.Errorf("%w: set Config.Cluster.Swim.Advertise, or Config.Bind to 127.0.0.1 for a cluster on one host", err)
	case errors.Is(err, transport.ErrNoAdvertiseIPv6):
		return fmt.Errorf("%w: set Config.Cluster.Swim.Advertise, or Config.Bind to 0.0.0.0 instead of ::", err)
	}
	return err
}
