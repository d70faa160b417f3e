package discover

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/sim/testutil"
)

// A router forwards a unicast packet from the internet, but no packet to the group. RFC 6762 §11.
func TestPortOfMulticastDNSTakesNoUnicastResponse(t *testing.T) {
	const host = "ip link set lo up && ip link add eth0 type veth peer name peer && " +
		"ip addr add 10.0.0.1/24 dev eth0 && ip addr add 203.0.113.1/24 dev eth0 && " +
		"ip link set peer up && ip link set eth0 up"
	testutil.InOwnNetwork(t, host, func() {
		w := newWorld(t)
		ipv4 := families[0]
		w.cfg.Interface = "eth0"
		w.listeners = []*listener{{family: ipv4}}
		sockets := w.sendQueriesFromPort()
		if len(sockets) == 0 {
			t.Fatal("no query was sent")
		}

		respond(t, "203.0.113.1:7946", netip.MustParseAddrPort("10.0.0.1:5353"))
		respond(t, "10.0.0.2:7946", ipv4.group)
		readFor := func(d time.Duration) {
			for _, s := range sockets {
				_ = s.conn.SetReadDeadline(time.Now().Add(d))
			}
		}
		readFor(testutil.HangTimeout)
		var found []netip.AddrPort
		for a := range w.readAll(sockets) {
			for _, i := range a.instances {
				found = append(found, i.addrs...)
			}
			readFor(answerTimeout / 2) // both responses have already arrived
		}
		testutil.WantList(t, "addresses", found, netip.MustParseAddrPort("10.0.0.2:7946"))
	})
}

// respond sends the response of an agent with the address announced, from a public address.
func respond(t *testing.T, announced string, to netip.AddrPort) {
	t.Helper()
	s := testService(t, "x", "other", announced)
	query, err := question(0, s.name, dnsmessage.TypePTR)
	testutil.Require(t, err)
	response, _ := s.answer(query, port)
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("203.0.113.1:5353")))
	testutil.Require(t, err)
	defer conn.Close()
	_, err = conn.WriteToUDPAddrPort(response, to)
	testutil.Require(t, err)
}
