package transport

import (
	"net/netip"
	"testing"
)

func TestPermanentAddressesArePreferred(t *testing.T) {
	at := func(addr, iface string, l lifetime) candidate {
		return candidate{addr: netip.MustParseAddr(addr), iface: iface, bits: 64, lifetime: l}
	}
	old, private, stable := at("fd00::1", "eth0", deprecated), at("fd00::2", "eth0", temporary), at("fd00::3", "eth0", permanent)
	for _, c := range []struct {
		candidates []candidate
		want       candidate
	}{
		{[]candidate{old, private, stable}, stable},
		{[]candidate{stable, private, old}, stable},
		{[]candidate{old, private}, private},
		{[]candidate{at("2600::1", "eth0", permanent), at("10.0.0.1", "eth0", permanent), old}, old},
	} {
		if got, _ := choose(netip.IPv6Unspecified(), c.candidates); got != c.want.addr {
			t.Errorf("chose %v of %v, want %v", got, c.candidates, c.want.addr)
		}
		if got := mostPermanent(old.addr, append(c.candidates, at("fd01::1", "eth1", permanent))); got != c.want.addr {
			t.Errorf("replaced %v by %v of %v, want %v", old.addr, got, c.candidates, c.want.addr)
		}
	}
}
