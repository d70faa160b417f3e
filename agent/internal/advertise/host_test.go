package advertise

import (
	"net/netip"
	"testing"

	"serf/sim/testutil"
)

// routedHost is a host with routes, each a network and a source address. The first match wins.
type routedHost struct {
	host
	routes [][2]string
}

func (h routedHost) source(ip netip.Addr) netip.Addr {
	for _, route := range h.routes {
		if netip.MustParsePrefix(route[0]).Contains(ip) {
			return netip.MustParseAddr(route[1])
		}
	}
	return netip.Addr{}
}

func TestDefaultSourceIsThatOfTheSameFamily(t *testing.T) {
	h := routedHost{routes: [][2]string{
		{"172.17.0.0/16", "172.17.0.1"}, {"fd17::/64", "fd17::1"}, {"0.0.0.0/0", "10.0.0.1"}, {"::/0", "fd00::1"},
	}}
	for ip, want := range map[string]bool{"10.0.0.2": true, "fd00::2": true, "172.17.0.2": false, "fd17::2": false} {
		testutil.Want(t, ip, usesDefaultSource(h, netip.MustParseAddr(ip)), want)
		testutil.Want(t, ip+" without routes", usesDefaultSource(routedHost{}, netip.MustParseAddr(ip)), false)
	}
}

func TestLoopbackAddressIsASourceButIsNotTracked(t *testing.T) {
	h, loopback := realHost{anyAddr}, withPort("127.0.0.1")
	testutil.Want(t, "source", h.source(loopback.Addr()), loopback.Addr())
	testutil.Want(t, "tracked", h.track(loopback) != nil, false)
}
