//go:build real

package recipes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// scalingSite is a site with web servers and workers that follows "Autoscaling". Its provider is
// the file /root/hosts of each load balancer.
type scalingSite struct {
	*wholeSite
	job       string  // of cron, with its errors on the standard output
	permanent []*host // otherHosts and allServers
}

// otherHosts are the hosts that exist throughout, besides web servers.
const otherHosts = "ci lb1 lb2 lb3 worker1 "

func testAutoscaling(s *site) {
	w := scalingSite{wholeSite: s.startWholeSite(), job: s.cronJob(s.heading) + " 2>&1"}
	for _, lb := range w.balancers {
		s.install(s.heading, lb.host)
		lb.write("/usr/local/bin/list-hosts", "#!/bin/sh\ncat /root/hosts\n")
	}
	worker1 := w.launchWorker("worker1")
	w.permanent = slices.Clone(s.hosts)
	w.prune(allServers, "") // before the first release
	w.runJob(withoutWaits(releaseJob+"2"), 0)
	web4 := w.launch("web4")
	w.awaitRelease("v2", allServers+" web4")
	w.drain(web4)
	w.awaitServers(allServers)
	w.stopClients()
	web4.destroy()

	w.checkExistingHostsStay()
	w.checkHostThatWasOff(worker1)
	w.checkReleaseDelaysPruning()
	w.checkListedHostStays()
	w.loseHosts(20)
	w.loseWorkers()
	const goneHosts = `((web0|web[12]\d|worker[23])\n)*`
	w.prune(allServers, goneHosts)
	w.awaitMembers(allServers)
	w.ci.await("serf members -tag role=worker -columns=name | xargs", "^worker1\n$")
	w.prune(allServers, goneHosts) // as cron does, in case an agent has missed a prune
	w.ci.await("serf release -list -service=http -format=json | jq -r .servers[].member | xargs", "^"+allServers+"\n$")

	w.runJob(withoutWaits(releaseJob+"3"), 0, "Released v3 on 3 of 3 servers")
	w.ci.await("serf members -tag port_http=80 -columns=name | xargs", "^"+allServers+"\n$")
	w.runJob("serf run -service=http health", 0, "3 ok")
	w.runJob("serf run -all health", 0, "8 ok")
	w.runJob("serf keygen >new.key; serf keys -rotate=- -key-file=new.key", 0)
	w.checkSocketAndToken()
}

func testGroupOfOneServer(s *site) {
	w := scalingSite{wholeSite: &wholeSite{site: s}}
	lb := s.newBalancer("lb1", nginxRecipe)
	w.balancers = []*balancer{lb}
	w.ci = s.newHost("ci")
	w.signer = w.ci.sh(s.printed(deployRecipe, "ssh-keygen"))
	w.serveArchives()
	w.publishReleases()
	w.ci.sh("cp /srv/v2.tar.gz /srv/v1.2.3.tar.gz")
	web1 := w.newServer("web1")
	s.start([]*host{web1})
	lb.enable()
	lb.awaitList(web1)
	web1.sh("rm -r /srv/releases/v1.2.3") // its archive has other files
	job := withoutWaits(s.printed(s.heading, "serf release -identity"))
	w.runJob(job, 0)
	w.ci.await("serf members -tag release_http=v1.2.3", "web1")

	web1.destroy()
	web2 := w.launch("web2")
	list := s.block(s.heading, "serf release -list")
	w.ci.await("exec 2>&1; "+list.text, "^"+regexp.QuoteMeta(list.output)+"$")
	doctor := "serf doctor 2>&1 || true"
	web2.await(doctor, `(?s)no server knows the wanted version of http \(web1 last had v1.2.3\).*serf release -service=http -min-up=0 VERSION`)
	if output := web2.sh(doctor); strings.Contains(output, "fix the service or its check") {
		s.Errorf("doctor blames the check:\n%s", output)
	}

	w.runJob(job, 3, "web1")
	lb.await("curl -sS 127.0.0.1", `^web2 .*/v1.2.3$`)
	web2.await(doctor, "the wanted version v1.2.3 is installed")

	w.ci.sh("serf force-leave -prune web1")
	for _, h := range []*host{w.ci, web2} {
		h.await("serf members -remembered -name=web1 | wc -w", "^0\n")
	}
	w.runJob(job, 0)
}

// launch starts a host from the image.
func (w scalingSite) launch(name string) *host {
	w.Helper()
	h := w.newServer(name)
	h.sh("rm -r /srv/current /srv/releases")
	h.shWithAgentUnit(w.printed(scalingRecipe, "echo"))
	h.MustStart(w)
	return h
}

// launchWorker starts a host from an image with another role, and without a service.
func (w scalingSite) launchWorker(name string) *host {
	w.Helper()
	h := w.newHost(name)
	w.install(monitorRecipe, h)
	h.shWithAgentUnit(strings.Replace(w.printed(w.heading, "echo"), `"web", "port_http": "80"`, `"worker"`, 1))
	h.MustStart(w)
	for _, lb := range w.balancers {
		lb.await("serf members -tag role=worker -name="+name, "alive")
	}
	return h
}

// loseWorkers starts two workers, which then go with and without a shutdown.
func (w scalingSite) loseWorkers() {
	worker2, worker3 := w.launchWorker("worker2"), w.launchWorker("worker3")
	worker2.leave()
	worker2.destroy()
	worker3.destroy()
	for _, lb := range w.balancers {
		lb.await("serf members -tag role=worker -status='failed|left' -columns=name | xargs", "^worker2 worker3\n$")
	}
}

// drain runs the lifecycle hook, without its wait.
func (w scalingSite) drain(h *host) {
	w.Helper()
	h.sh(strings.Replace(w.printed(w.heading, "serf tags"), "sleep 30", "sleep 0", 1))
}

// setWebServers makes the provider list these web servers, and the other hosts.
func (w scalingSite) setWebServers(existing string) {
	w.Helper()
	for _, lb := range w.balancers {
		lb.write("/root/hosts", strings.ReplaceAll(otherHosts+existing, " ", "\n")+"\n")
	}
}

// prune runs the job on all load balancers concurrently, while the provider has these web servers.
// Each job must succeed, with output that matches a pattern.
func (w scalingSite) prune(existing, pattern string) {
	w.Helper()
	w.setWebServers(existing)
	for _, lb := range w.balancers {
		lb.sh("rm -f mail; (set +e; " + w.job + "; echo status $?) >mail 2>&1 &")
	}
	for _, lb := range w.balancers {
		lb.await("cat mail", `status \d+\n$`)
		lb.expect("cat mail", 0, "^"+pattern+"status 0\n$")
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
	w.balancers[0].expect(w.printed(w.heading, "serf prune"), 0, "^web4\n$")
	w.awaitStatus("failed", "web2 web3 web4")
	w.prune(allServers, `(web4\n)?`)
	w.awaitMembers(allServers)
	web2.Host.SetCarrier(true)
	web3.MustStart(w)
	w.awaitStatus("alive", allServers)
	w.pruneUntilForgotten("web4")
}

// checkHostThatWasOff prunes worker4 while an agent is down, whose snapshot then keeps that name.
func (w scalingSite) checkHostThatWasOff(off *host) {
	worker4 := w.launchWorker("worker4")
	for _, h := range w.permanent {
		h.await("serf members -name=worker4", "alive")
	}
	off.await("grep -rl worker4 /var/lib/serf", "snapshot")
	off.Kill()
	worker4.leave()
	worker4.destroy()
	running := slices.DeleteFunc(slices.Clone(w.permanent), func(h *host) bool { return h == off })
	for _, h := range running {
		h.await("serf members -tag role=worker -status='failed|left' -columns=name | xargs", "^"+off.Node+" worker4\n$")
	}
	// No peer may still list worker4 or gossip its prune, so that only the handover removes it.
	for _, h := range running {
		h.sh("serf force-leave -prune worker4")
	}
	for _, h := range running {
		h.await("serf info", `intent_queue = 0\n`)
	}
	off.MustStart(w)
	off.await("serf members -strict -remembered -name=worker4 && echo trusted", `^\s*trusted\n$`)
	w.pruneUntilForgotten("worker4")
}

// pruneUntilForgotten repeats the job, as cron does, until no running agent has a pruned member in
// a state that blocks a key rotation, or soon will.
//
// The job need not print the name. An agent that returns can have the member in its snapshot, can
// learn it from a peer that was cut off, or can still receive a delayed packet with the prune.
func (w scalingSite) pruneUntilForgotten(name string) {
	w.Helper()
	lb := w.balancers[0]
	process.Await(w, process.Timeout, scriptInterval, "all agents forget "+name, func() error {
		// The job fails while a server that has just returned does not respond.
		job := lb.try(w.job, "")
		if job.Status != 0 || job.Stdout == name+"\n" {
			return fmt.Errorf("the job has exit status %d, and printed %q", job.Status, job.Stdout)
		}
		testutil.Want(w, "output of the job", job.Stdout, "")
		for _, h := range w.permanent {
			known := h.sh("serf info | sed -n /lost_names/p; serf members -status='alive|leaving|failed' -name=" + name)
			if strings.Contains(known, name) {
				return fmt.Errorf("%s has %q", h.Node, known)
			}
		}
		return nil
	})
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
	w.prune(allServers, "")
	w.awaitMembers(servers)
	web1.sh("echo >resume")
	w.awaitJob(2, "web0")
}

// checkListedHostStays keeps web0 while the provider lists it, and then prunes it.
func (w scalingSite) checkListedHostStays() {
	lb := w.balancers[0]
	lb.await("serf release -list -service=http -format=json | jq .in_progress", "^null\n$")
	w.setWebServers(allServers + " web0:stopped")
	lb.expect(w.job, 0, "^$")
	w.awaitMembers("web0 " + allServers)
	w.prune(allServers, `(web0\n)?`)
	w.awaitMembers(allServers)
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
	lb.expect(w.job, 1, "Error connecting")
	w.webs[2].destroy()
	for _, h := range []*host{w.ci, w.webs[0], w.webs[1]} {
		h.await("serf members -name=web3", "failed")
	}
	const variables = "SERF_RPC_ADDR=unix:///run/serf.sock SERF_RPC_AUTH_FILE=/root/token "
	lb.sh("umask 077; serf keygen >token; serf agent -config-dir=/etc/serf -node=" + lb.Node +
		" -rpc-addr=unix:///run/serf.sock -rpc-auth-file=token >agent.log 2>&1 &")
	lb.await(variables+"serf members -strict -status=alive -tag role=web -columns=name | xargs", "^web1 web2\n$")
	w.setWebServers("web1 web2")
	lb.expect(strings.Replace(w.job, "PATH=", variables+"PATH=", 1), 0, "^web3\n$")
	w.ci.await("serf members -name=web3", `^\s*$`)
}
