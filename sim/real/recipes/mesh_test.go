//go:build real

package recipes

import (
	"fmt"
	"strings"
)

func testMesh(s *site) {
	const (
		file   = "/etc/wireguard/wg0.conf"
		peers  = "wg show wg0 peers | wc -l"
		writes = "grep -c 'render: wrote' /run/serf-render@wireguard.log"
	)
	webs := s.newWebServers(3)
	s.install(s.heading, webs...)
	s.start(webs)
	for i, h := range webs {
		h.sh(strings.Replace(s.commands(s.heading), "10.99.0.1", fmt.Sprint("10.99.0.", i+1), 1))
	}
	wantTunnels := func(from *host) {
		for i, to := range webs {
			from.await(fmt.Sprintf("curl -sS -m 10 http://10.99.0.%d/", i+1), exactly("%s v1.2.2", to.Node))
		}
	}
	for _, h := range webs {
		h.await(peers, "^2\n$")
		h.expect("stat -c %a "+file, 0, "^600\n$")
	}
	wantTunnels(webs[0])

	// This only waits until each file is due for a write, so that a change would not be held back.
	for _, h := range webs {
		h.await("find "+file+" ! -newermt '10 seconds ago'", file)
	}
	before := map[*host]string{}
	for _, h := range webs {
		before[h] = h.sh(writes) + h.read(file)
	}
	for i, h := range webs {
		other := webs[(i+1)%len(webs)]
		h.leave()
		other.await("serf members -status=left", h.Node)
		h.await("cat /run/serf-render@wireguard.log", "cannot get the members")
		wantTunnels(other)
		h.MustStart(s, "-join="+other.Bind)
		for _, h := range webs {
			h.await("serf members -strict -status=alive | grep -c wg_key", "^3\n$")
		}
		h.await("cat /run/serf-render@wireguard.log", "this earlier problem is resolved: ")
	}
	for _, h := range webs {
		if after := h.sh(writes) + h.read(file); after != before[h] {
			s.Errorf("%s: the restarts have changed the writes and the file from\n%s\nto\n%s", h.Node, before[h], after)
		}
	}

	// The tunnel of a host outlasts its agent, until the member is pruned.
	webs[2].Kill()
	webs[0].await("cat "+file, "(?s)# web2\n.*# web3 has failed\n")
	wantTunnels(webs[0])
	webs[0].sh("serf force-leave -prune web3")
	webs[0].await(peers, "^1\n$")

	// A mistyped key of one host must not keep the others from loading their files.
	webs[1].sh("serf tags -set wg_key=typo")
	webs[0].await(peers, "^0\n$")
}
