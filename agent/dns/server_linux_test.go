package dns

import (
	"net"
	"testing"

	"serf/sim/testutil"
)

// Clients ignore responses from other addresses than the one that they have asked. Only Linux has
// more than one loopback address.
func TestResponsesComeFromTheRequestedAddress(t *testing.T) {
	testutil.NeedLinuxLoopback(t)
	for _, host := range []string{"0.0.0.0", ""} {
		_, port, err := net.SplitHostPort(start(t, host, viewOf(0, testMembers...)).Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if got, err := lookup(t, "udp", "127.0.0.88:"+port, "web1.node.serf.internal."); err != nil {
			t.Errorf("listening on %q, asked at 127.0.0.88: got %v, %v, want an answer", host, got, err)
		}
	}
}
