//go:build real

package recipes

import "time"

// After a power cut, all web servers get the address of docker0 before their DHCP leases. Their
// configuration names no network, and eth0 is their only other interface.
func testLateLeases(s *site) {
	lb, webs := s.newBalancer("lb", nginxRecipe), s.newWebServers(4)
	s.start(webs)
	lb.enable()
	lb.awaitList(webs...)
	for _, h := range webs {
		h.Host.IP("addr flush dev eth0", "link del public0")
		h.sh("sed -i /advertise/d /etc/serf/serf.json")
		h.Kill()
	}
	for _, h := range webs {
		h.MustStart(s, "-bind=0.0.0.0:7946", "-retry-join="+lb.Bind)
		h.await("serf members", h.Node+" +172.17.0.1:7946 +alive")
	}
	lb.await("serf members -status=failed | wc -l", "^4\n")

	leasedAt := time.Now()
	for _, h := range webs {
		h.Host.IP("addr add "+h.Host.Addr+"/16 dev eth0", "route add default via "+s.network.Switch.Addr)
	}
	for _, h := range webs {
		lb.await("serf members", h.Node+" +"+h.Bind+" +alive")
	}
	announced := time.Since(leasedAt)
	lb.awaitList(webs...)
	s.Logf("the members are right %.1f s after the leases, and the file %.1f s", announced.Seconds(), time.Since(leasedAt).Seconds())
	s.startTraffic(lb.host, "web1 web2 web3 web4")
}
