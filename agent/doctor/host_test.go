package doctor

import (
	"net"
	"net/netip"
	"strings"
	"testing"
)

func TestTakenTCPPortOfDNSIsReported(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	cfg := Config{Bind: netip.MustParseAddrPort("127.0.0.1:0"), DNSAddr: taken.Addr().String()}
	checks := make(chan Check, hostFindingsMax)
	(&run{Config: cfg, caller: t.Context(), checks: checks}).checkPorts()
	if c := <-checks; c.Result != Fail || !strings.Contains(c.Remedy, "-dns-addr") {
		t.Errorf("got %+v, want a failure that names -dns-addr", c)
	}
}
