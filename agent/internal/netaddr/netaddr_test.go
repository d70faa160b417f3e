package netaddr

import (
	"net/netip"
	"slices"
	"testing"
)

func TestAddressesOfTheHostHaveTheShortForm(t *testing.T) {
	want := Unmap(netip.MustParseAddrPort("[::ffff:127.0.0.1]:7946"))
	if got := OfHost(7946); want.String() != "127.0.0.1:7946" || !slices.Contains(got, want) {
		t.Errorf("got %v, want %v among them", got, want)
	}
}
