//go:build real

package recipes

import (
	"slices"
	"strings"
)

// A request to the version "broken" would fail, so the clients show that its script runs on no
// listed server.
func testMissedDrains(s *site) {
	w := s.startWholeSite()
	program := strings.ToLower(strings.Fields(s.heading)[0])
	lb := w.balancers[slices.IndexFunc(w.balancers, func(b *balancer) bool { return b.unit == "serf-render@"+program })]
	setReload := func(first string) { lb.write("/root/first", "#!/bin/sh\n"+first+"\n") }
	setReload("true")
	lb.sh(`sed -i "s|-reload='|&/root/first \&\& |" /etc/serf/render/` + program + ".conf; systemctl restart " + lb.unit)
	w.release("-drain=1s v1.2.2", 0)
	w.release("-drain=1s v2", 0)
	w.awaitRelease("v2", allServers)
	pids := func() (all []string) {
		for _, h := range w.webs {
			all = append(all, h.read("/run/nginx.pid"))
		}
		return all
	}
	before := pids()
	wantRefusal := func(flags, cause string) {
		s.Helper()
		w.release(flags+" broken", 1, "skipped +web1 .*the load balancer "+lb.Node+" did not confirm the drain: .*"+cause)
		if !slices.Equal(pids(), before) {
			s.Fatal("a script has run")
		}
		w.awaitServers(allServers)
	}

	lb.sh("systemctl stop " + lb.unit)
	lb.await(quickDoctor+" || true", "cannot confirm drains")
	wantRefusal("-dry-run", "has exited")
	wantRefusal("", "has exited")
	lb.sh("systemctl start " + lb.unit)

	// The tag outlasts the agent.
	lb.leave()
	wantRefusal("", "is not responding")
	lb.MustStart(s, "-join="+w.ci.Bind)
	lb.await(quickDoctor+" || true", canConfirm)

	setReload("false")
	wantRefusal("", `is stale \(cannot reload\)`)

	// The list of the program changes long after the drain would have ended.
	setReload("sleep 8")
	lb.await(quickDoctor+" || true", canConfirm)
	w.release("-drain=1s broken", 2, `unhealthy +web1 .*reverted to v2`)
	w.awaitRelease("v2", allServers)
	w.release("-drain=1s v3", 0)
	w.awaitRelease("v3", allServers)

	// Both ways past a load balancer work, at the price of its requests.
	w.stopClients()
	lb.sh("systemctl stop " + lb.unit)
	w.release("-drain=1s v2", 0)
	lb.sh("serf tags -delete lists_http")
	w.release("-drain=1s v1.2.3", 0)
}
