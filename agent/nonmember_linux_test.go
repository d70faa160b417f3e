package agent

import (
	"net"
	"net/netip"
	"strconv"
	"testing"

	"serf/agent/internal/link"
	"serf/sim/testutil"
)

func TestNonMembersLeaveStreamsToMembers(t *testing.T) {
	testutil.NeedLinuxLoopback(t)
	start := func(name string) *Agent {
		cfg := Config{Cluster: clusterConfig(name), Bind: netip.MustParseAddrPort("127.0.0.1:0"), StreamsMax: 8}
		cfg.Cluster.Swim.StreamTimeout = testutil.HangTimeout
		a, err := Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = a.Shutdown() })
		return a
	}
	a, b := start("n1"), start("n2")
	const streams = 8 + link.MemberStreamsMax + 4
	for i := range streams { // from two addresses, because the limit of one is lower
		outside := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(8+i%2))}}
		c, err := outside.Dial("tcp", a.LocalAddr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	if n, err := b.Join(t.Context(), []string{a.LocalAddr().String()}, false); n != 1 || err != nil {
		t.Errorf("Join while non-members use all their streams: %d, %v", n, err)
	}
	if got := a.Stats()["trouble"]["streams_of_guests_refused"]; got != strconv.Itoa(streams-8) {
		t.Errorf("streams_of_guests_refused = %q, want all but 8 of %d", got, streams)
	}
}
