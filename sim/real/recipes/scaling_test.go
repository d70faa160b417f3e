//go:build real

package recipes

import (
	"fmt"
	"strings"
)

// scalingSite is a site that follows "Autoscaling". Its provider is the file /root/hosts of each
// load balancer.
type scalingSite struct {
	*wholeSite
	job string // of cron, with its errors on the standard output
}

func testAutoscaling(s *site) {
	w := scalingSite{s.startWholeSite(), s.cronJob(s.heading) + " 2>&1"}
	for _, lb := range w.balancers {
		s.install(s.heading, lb.host)
		lb.write("/usr/local/bin/list-hosts", "#!/bin/sh\ncat /root/hosts\n")
	}
	w.runJob(withoutWaits(releaseJob+"2"), 0)
	web4 := w.launch("web4")
	w.awaitRelease("v2", allServers+" web4")
	w.drain(web4)
	w.awaitServers(allServers)
	w.stopClients()
	web4.destroy()

	w.checkExistingHostsStay()
	w.checkReleaseDelaysPruning()
	w.loseHosts(20)
	w.prune(allServers)
	w.awaitMembers(allServers)
	w.prune(allServers) // as cron does, in case a web server has missed a prune
	w.ci.await("serf release -list -service=http -format=json | jq -r .servers[].member | xargs", "^"+allServers+"\n$")

	w.runJob(withoutWaits(releaseJob+"3"), 0, "Released v3 on 3 of 3 servers")
	w.ci.await("serf members -tag port_http=80 -columns=name | xargs", "^"+allServers+"\n$")
	w.runJob("serf run -service=http health", 0, "3 ok")
	w.runJob("serf keygen >new.key; serf keys -rotate=- -key-file=new.key", 0)
	w.checkSocketAndToken()
}

// launch starts a host from the image.
func (w scalingSite) launch(name string) *host {
	w.Helper()
	h := w.newServer(name)
	h.sh("rm -r /srv/current /srv/releases")
	h.shWithAgentUnit(w.printed(w.heading, "echo"))
	h.MustStart(w)
	return h
}

// drain runs the lifecycle hook, without its wait.
func (w scalingSite) drain(h *host) {
	w.Helper()
	h.sh(strings.Replace(w.printed(w.heading, "serf tags"), "sleep 30", "sleep 0", 1))
}

// prune runs the job on all load balancers concurrently, while the provider has these hosts.
// Each job must succeed without output.
func (w scalingSite) prune(existing string) {
	w.Helper()
	for _, lb := range w.balancers {
		lb.write("/root/hosts", strings.ReplaceAll(existing, " ", "\n")+"\n")
		lb.sh("rm -f mail; (set +e; " + w.job + "; echo status $?) >mail 2>&1 &")
	}
	for _, lb := range w.balancers {
		lb.await("cat mail", `status \d+\n$`)
		lb.expect("cat mail", 0, "^status 0\n$")
	}
}

// awaitMembers waits until the load balancers and CI list exactly these web servers, in any status.
func (w scalingSite) awaitMembers(names string) {
	w.Helper()
	w.awaitStatus("'.*'", names)
	w.ci.await("serf members -tag role=web -columns=name | xargs", "^"+names+"\n$")
}

// checkExistingHostsStay prunes web4 while web2 is cut off, and web3 has lost only its agent.
func (w scalingSite) checkExistingHostsStay() {
	web2, web3 := w.webs[1], w.webs[2]
	web2.Host.SetCarrier(false)
	web3.Kill()
	w.awaitStatus("failed", "web2 web3 web4")
	w.prune(allServers)
	w.awaitMembers(allServers)
	web2.Host.SetCarrier(true)
	web3.MustStart(w)
	w.awaitStatus("alive", allServers)
}

// checkReleaseDelaysPruning removes a host after its install. The release must fail.
func (w scalingSite) checkReleaseDelaysPruning() {
	const servers = "web0 " + allServers
	web0, web1 := w.launch("web0"), w.webs[0]
	w.ci.await("serf members -status=alive -tag port_http=80 -columns=name | xargs", "^"+servers+"\n$")
	w.awaitLists(append([]*host{web0}, w.webs...)...)
	// The install on web1 waits for this lock, so that the release stays in progress.
	web1.sh("mkfifo resume; flock /var/lib/serf/http.lock sh -c 'touch locked; cat resume' >/dev/null 2>&1 &")
	web1.await("ls", "locked")
	w.startJob(withoutWaits(releaseJob + "3"))
	// Until the script on web1 has started, the loss of web0 would end the release immediately.
	w.ci.await("serf release -list -service=http", `web0 +v3 +serving.*\nweb1 +unfinished +installing`)
	web0.destroy()
	w.awaitStatus("failed", "web0")
	w.prune(allServers)
	w.awaitMembers(servers)
	web1.sh("echo >resume")
	w.awaitJob(2, "web0")
}

// loseHosts starts n hosts, which then go with or without the hook, and with or without a shutdown.
func (w scalingSite) loseHosts(n int) {
	const groupSize = 10
	for first := 0; first < n; first += groupSize {
		var group []*host
		for i := range min(groupSize, n-first) {
			group = append(group, w.launch(fmt.Sprint("web", 10+first+i)))
		}
		for _, h := range group {
			w.ci.await("serf members -tag port_http=80 -name="+h.Node, "alive")
		}
		for i, h := range group {
			if i%2 == 0 {
				w.drain(h)
			}
			if i%3 != 0 {
				h.leave()
			}
			h.destroy()
		}
	}
	w.awaitStatus("'alive|leaving'", allServers)
	w.ci.await("serf release -list -service=http -format=json | jq .in_progress", "^null\n$")
}

// checkSocketAndToken moves the agent of a load balancer to a socket, and gives it a token.
// web3 fails meanwhile, so that only the servers name it.
func (w scalingSite) checkSocketAndToken() {
	lb := w.balancers[0]
	lb.leave()
	lb.expect(w.job, 1, "prune-hosts: Error connecting")
	w.webs[2].destroy()
	for _, h := range []*host{w.ci, w.webs[0], w.webs[1]} {
		h.await("serf members -name=web3", "failed")
	}
	const variables = "SERF_RPC_ADDR=unix:///run/serf.sock SERF_RPC_AUTH_FILE=/root/token "
	lb.sh("umask 077; serf keygen >token; serf agent -config-dir=/etc/serf -node=" + lb.Node +
		" -rpc-addr=unix:///run/serf.sock -rpc-auth-file=token >agent.log 2>&1 &")
	lb.await(variables+"serf members -strict -status=alive -tag role=web -columns=name | xargs", "^web1 web2\n$")
	lb.write("/root/hosts", "web1\nweb2\n")
	lb.expect(strings.Replace(w.job, "PATH=", variables+"PATH=", 1), 0, "^$")
	w.ci.await("serf members -name=web3", `^\s*$`)
}
