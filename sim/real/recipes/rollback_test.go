//go:build real

package recipes

import (
	"regexp"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// In these tests, v1.2.3 stands for a version that passes its check, and that the operator rejects.
//
// No rollback has a shorter drain than the default. A rollback does not wait for load balancers,
// and serf render can take 2 s and a reload to remove a server, so requests would fail.
func TestRollbacksOnBadDays(t *testing.T) {
	t.Parallel()
	for name, incidents := range map[string][]func(*wholeSite){
		"full disk and lost host": {rollBackWithAFullDisk, rollBackAndLoseAHost},
		"stutter and second try":  {rollBackDuringAStutter, stopASecondTry},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{T: t, blocks: readPages(t), network: process.NewNetwork(t)}
			w := s.startWholeSite()
			w.release("-drain=2s v1.2.2", 0)
			w.release("-drain=2s v1.2.3", 0)
			for _, incident := range incidents {
				incident(w)
			}
		})
	}
}

// startRelease returns when the first server is ok. The drain leaves time to act before the second.
func (w *wholeSite) startRelease(version string) {
	w.Helper()
	w.ci.sh("rm -f begun.out; (set +e; " + w.releaseCommand("-drain=8s "+version) + "; echo status $?) >begun.out 2>&1 &")
	w.ci.await("cat begun.out", `ok +web1`)
}

// awaitEnd returns the output of the command of startRelease, which must match the patterns.
func (w *wholeSite) awaitEnd(patterns ...string) string {
	w.Helper()
	w.runJob("until grep -q ^status begun.out; do sleep 0.2; done", 0)
	return w.ci.expect("cat begun.out", 0, patterns...)
}

func rollBackWithAFullDisk(w *wholeSite) {
	web3 := w.webs[2]
	web3.sh(`cp -a /var/lib/serf state; mount -t tmpfs -o size=256k tmpfs /var/lib/serf; cp -a state/. /var/lib/serf
		cat /dev/zero >/var/lib/serf/filler || true`)
	w.release("-dry-run v1.2.2", 0, `ready +web1`, `skipped +web3 +cannot write release_file`)
	w.release("v1.2.2", 3, `skipped +web3 +cannot write release_file`, "Released v1.2.2 on 2 of 3 servers",
		"Serving now: v1.2.2 on web1, web2")
	web3.sh("rm /var/lib/serf/filler")
	w.awaitRelease("v1.2.2", allServers)
	w.release("-drain=2s v1.2.3", 0, "To roll back: ")
}

func rollBackAndLoseAHost(w *wholeSite) {
	w.startRelease("v1.2.2")
	w.stopClients()
	w.webs[0].destroy()
	w.awaitEnd("status 3", "Released v1.2.2 on 2 of 3 servers")
	w.startClients("web2 web3")
	w.awaitRelease("v1.2.2", "web2 web3")
}

func rollBackDuringAStutter(w *wholeSite) {
	w.startRelease("v1.2.2")
	w.stopClients()
	for _, h := range w.webs {
		h.sh("rm /srv/releases/*/healthz")
	}
	output := w.awaitEnd("status 2", "The rollback to v1.2.2 is committed, but has not finished", "v1.2.2 is now the wanted version",
		"To return to that version: serf release .* v1.2.3")
	for _, h := range w.webs {
		h.sh("for v in /srv/releases/*; do touch $v/healthz; done")
	}
	w.webs[0].expect("readlink /srv/current", 0, "v1.2.2")
	w.startClients(allServers)
	repeat := regexp.MustCompile(`rerun: (.*)`).FindStringSubmatch(output)
	if repeat == nil {
		w.Fatalf("the ending names no repeat:\n%s", output)
	}
	w.runJob(strings.Replace(repeat[1], "-drain=8s", "-drain=8s -healthy-for=0", 1), 0)
	w.awaitRelease("v1.2.2", allServers)
}

func stopASecondTry(w *wholeSite) {
	w.startRelease("v1.2.3")
	w.runJob(w.printed(cancelledSection, "serf release"), 0)
	w.awaitEnd("status 2", "Serving now: v1.2.2 on web1, web2, web3", "The wanted version is still v1.2.2")
	w.awaitRelease("v1.2.2", allServers)
}
