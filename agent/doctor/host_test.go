package doctor

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestTakenTCPPortOfDNSIsReported(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	if c := checkDNSAddr(t, taken.Addr().String()); c.Result != Fail || !strings.Contains(c.Remedy, "-dns-addr") {
		t.Errorf("got %+v, want a failure that names -dns-addr", c)
	}
}

func TestIPv6ListenerLeavesPortOfDNSFreeForIPv4(t *testing.T) {
	var c Check
	for range 20 { // another program may have the same port with IPv4
		taken, err := net.Listen("tcp", "[::1]:0")
		testutil.NeedFeature(t, "IPv6", err)
		c = checkDNSAddr(t, strings.Replace(taken.Addr().String(), "[::1]", "0.0.0.0", 1))
		testutil.Require(t, taken.Close())
		if c.Result == OK {
			return
		}
	}
	t.Errorf("got %+v, want ok", c)
}

// checkDNSAddr returns the finding about the ports of an agent with this -dns-addr.
func checkDNSAddr(t *testing.T, addr string) Check {
	cfg := Config{Bind: netip.MustParseAddrPort("127.0.0.1:0"), DNSAddr: addr}
	checks := make(chan Check, hostFindingsMax)
	(&run{Config: cfg, caller: t.Context(), checks: checks}).checkPorts()
	return <-checks
}
