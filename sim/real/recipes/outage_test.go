//go:build real

package recipes

import (
	"strings"
	"time"
)

// wantListsWithin checks how long all files take to have exactly these servers after a change.
func (w *wholeSite) wantListsWithin(limit time.Duration, change string, webs ...*host) {
	w.Helper()
	start := time.Now()
	w.awaitLists(webs...)
	took := time.Since(start).Round(time.Millisecond)
	w.Logf("%s: all lists have followed after %v", change, took)
	if took > limit {
		w.Errorf("want at most %v", limit)
	}
}

// awaitKept waits until all load balancers use all servers because of their own checks. reason is
// a pattern for what the agents of the load balancers know.
func (w *wholeSite) awaitKept(reason string) {
	w.Helper()
	for _, lb := range w.balancers {
		for _, h := range w.webs {
			lb.awaitRenderLog(h.Node + ` \S+ is listed: (` + reason + `).* the server's check is passing`)
		}
	}
	w.awaitLists(w.webs...)
	w.awaitServers(allServers)
}

// wantNoRemovals checks that no server has left a list since serf render started, even briefly.
func (w *wholeSite) wantNoRemovals() {
	w.Helper()
	for _, lb := range w.balancers {
		if strings.Contains(lb.read(lb.logPath()), "is not listed") {
			w.Errorf("%s has removed a server", lb.Node)
		}
	}
}

func testGossipIsCut(s *site) {
	w := s.startWholeSite()
	web1, web2, web3 := w.webs[0], w.webs[1], w.webs[2]

	// Two load balancers still reach each other, and trust their views. The third is alone.
	for _, lb := range w.balancers {
		lb.cutGossip(w.ci, web1, web2, web3)
	}
	w.balancers[2].cutGossip(w.balancers[0].host, w.balancers[1].host)
	w.awaitKept("the member has failed")
	w.balancers[0].await("serf info", "state = joined")
	w.balancers[2].awaitRenderLog("doubtful")

	for _, lb := range w.balancers {
		lb.Kill()
		lb.MustStart(s)
	}
	// An agent that is alone lists no departed members. The other two get them from each other.
	const isAbsent = "the member has failed|the member is not in the agent's list"
	w.awaitKept(isAbsent)
	w.wantNoRemovals()
	for _, lb := range w.balancers {
		lb.sh("systemctl restart " + lb.unit)
		lb.awaitRenderLog("render: reloaded")
	}
	w.awaitKept(isAbsent)
	w.wantNoRemovals()

	web2.setHealthy(false)
	w.wantListsWithin(10*time.Second, "a server gets sick during the cut", web1, web3)
	w.awaitServers("web1 web3")
	web2.setHealthy(true)
	w.awaitServers(allServers)

	// A drain takes effect when the cut ends.
	web1.sh("serf tags -set drain_http=disk")
	for _, lb := range w.balancers {
		lb.Host.Heal()
	}
	w.awaitServers("web2 web3")
}

func testAllAgentsExit(s *site) {
	w := s.startWholeSite()
	for _, h := range w.webs {
		h.Kill()
	}
	w.awaitKept("the member has failed")
	for _, h := range s.hosts {
		h.Kill()
	}
	w.awaitKept("the local agent is not responding")
	for _, h := range s.hosts {
		h.MustStart(s)
	}
	w.awaitStatus("alive", allServers)
	for _, lb := range w.balancers {
		lb.awaitRenderLog(`(?s)is not responding(.*is listed: announced){3}`)
	}
	w.wantNoRemovals()

	// One agent that leaves takes its server out. If most do, the last server must not get all
	// requests.
	w.webs[0].leave()
	w.awaitServers("web2 web3")
	w.webs[1].leave()
	w.webs[2].leave()
	w.awaitKept("the member has left")
	w.ci.leave()
	for _, lb := range w.balancers {
		lb.leave()
		lb.awaitRenderLog("(?s)has left.*cannot get the members")
	}
	w.awaitLists(w.webs...)
	w.awaitServers(allServers)
}

func testAllServersAreReplaced(s *site) {
	w := s.startWholeSite()
	web4, web5 := w.newServer("web4"), w.newServer("web5")
	w.add(web4)
	w.add(web5)
	w.awaitLists(append(w.webs, web4, web5)...)
	w.stopClients()
	for _, h := range w.webs {
		h.destroy()
	}
	w.wantListsWithin(15*time.Second, "the old hosts lose power", web4, web5)
	w.startClients("web4 web5")

	// A drain takes a server out, unless it is the last.
	web4.sh("serf tags -set drain_http=disk")
	w.awaitServers("web5")
	web4.sh("service nginx stop")
	web5.sh("serf tags -set drain_http=disk")
	for _, lb := range w.balancers {
		lb.awaitRenderLog("its previous list is kept")
	}
	w.awaitLists(web5)
	w.awaitServers("web5")
}
