//go:build real

package recipes

import (
	"regexp"
	"strings"
)

// proofJob begins the command with which Deploy proves the set-up.
const proofJob = "serf release -identity=ci.key -service=http -node=web1 proof"

func (s *site) proofCommand(flags string) string {
	s.Helper()
	return strings.Replace(s.printed(deployRecipe, proofJob), "-node", flags+" -node", 1)
}

// smallShop stands in for Django, which takes much longer to start. Like a framework, it redirects
// before it runs the code of a path.
const smallShop = `import os
def application(request, respond):
    if os.path.exists("/etc/redirect"):
        respond("301 Moved", [("Location", "https://www.example.com/")])
    else:
        respond("200 Health", [])
    return []
`

// setUpMistakes has the commands that make each mistake on a server, and that correct it.
var setUpMistakes = []struct{ name, make, correct string }{
	{"wrong unit", "sed -i s/=shop/=nginx/ /etc/serf/apps/http.conf", "sed -i s/=nginx/=shop/ /etc/serf/apps/http.conf"},
	{"wrong folder", "sed -i s,/srv,/srv/other, /etc/serf/apps/http.conf", "sed -i s,/other,, /etc/serf/apps/http.conf"},
	{"reload", "sed -i 's/systemctl restart/systemctl reload/' " + installScript, "sed -i 's/systemctl reload/systemctl restart/' " + installScript},
	{"redirect", "touch /etc/redirect", "rm /etc/redirect"},
	{"web server responds", "touch /etc/respond", "rm /etc/respond"},
}

// The proof has another outcome with each mistake than with the correct set-up, which is gunicorn
// behind nginx.
func testProof(s *site) {
	w := s.startSmallShop()
	web1 := w.webs[0]
	// -wait-healthy keeps its default, because gunicorn can take over 10 s to start on a busy host.
	const fast = "-drain=1ms -healthy-for=0"
	w.runJob(strings.Replace(s.printed(deployRecipe, releaseJob), "v1.2.3", fast+" v1.2.3", 1), 0)
	w.runJob(s.proofCommand(fast), 2, `failed +web1`, "status 404")

	w.ci.sh("sed -i s/200/500/ app/shop/wsgi.py; tar -czf /srv/proof.tar.gz -C app .")
	for _, mistake := range setUpMistakes {
		s.Log(mistake.name)
		web1.sh(mistake.make)
		// After a reload, gunicorn's old workers respond for a moment, whatever code the new
		// workers load.
		w.runJob(s.proofCommand("-drain=1ms -healthy-for=5s"), 0, `ok +web1`, "To roll back.*: serf release ")
		rollback := regexp.MustCompile(`To roll back.*: serf release (.*)`).FindStringSubmatch(w.ci.read("/root/job.out"))
		w.runJob("serf release "+fast+" "+rollback[1], 0, "Serving now: v1.2.3 on web1, web2")
		// After the rollback, a restart does not start the broken version.
		web1.sh(mistake.correct + "; systemctl restart shop")
		web1.await("curl -si 127.0.0.1/healthz", "200 Health")
		web1.await("serf info", "http = up")
	}

	w.runJob(s.proofCommand(fast), 2)
	s.wantOutput(w.ci.sh("grep ^unhealthy job.out"), s.block(deployRecipe, proofJob).output)
	web1.expect("curl -si 127.0.0.1/healthz", 0, "200 Health")
}

// startSmallShop starts two servers without a load balancer. The CI host has the archive v1.2.3.
func (s *site) startSmallShop() *wholeSite {
	s.Helper()
	w := &wholeSite{site: s, ci: s.newHost("ci")}
	w.signer = w.ci.sh(s.printed(deployRecipe, "ssh-keygen"))
	w.serveArchives()
	w.ci.write("/root/app/shop/wsgi.py", smallShop)
	w.ci.sh("touch app/manage.py; tar -czf /srv/v1.2.3.tar.gz -C app .")
	w.webs = []*host{s.newHost("web1"), s.newHost("web2")}
	for _, h := range w.webs {
		w.prepareForReleases(h)
		s.install(announceRecipe, h)
		s.install(applicationRecipe, h)
		h.write("/etc/nginx/sites-available/default", `server { listen 80;
			if (-f /etc/respond) { return 200; }
			location / { proxy_pass http://127.0.0.1:8000; } }`)
		h.sh("systemctl start nginx; echo v1.2.3 | " + installScript + " http")
	}
	s.start(w.webs)
	return w
}
