package standin

import (
	"net/netip"
	"testing"
)

// Start runs n stand-ins without a key on one port of ip, until the test ends.
func Start(t testing.TB, ip string, n int, tags func(i int) map[string]string) (*Members, Host) {
	h, err := Listen(ip)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	m := NewWith(nil, n, func(i int) (string, netip.AddrPort, map[string]string) { return Name(i), h.Addr, tags(i) })
	h.Serve(m)
	return m, h
}
