//go:build real

package run

import (
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// webSite has the servers web1 and web2, each on a host with an application. The install script
// waits while the file NAME.hold exists, and then appends the version and its kind to NAME.log.
type webSite struct{ *site }

// newWebSite releases v1. app handles the requests to a server that has the given version.
func newWebSite(t *testing.T, app func(server, version string, w http.ResponseWriter, r *http.Request)) webSite {
	s := webSite{newSite(t, process.NewNetwork(t).NewCluster())}
	for _, name := range []string{"web1", "web2"} {
		s.write(name+".log", "")
		s.write(name+".version", "v0")
		script := s.script(name+".sh", "cd "+s.dir+"; read -r version; while [ -e "+name+".hold ]; do sleep 0.05; done\n"+
			"echo $version $SERF_RELEASE_KIND >>"+name+".log; printf %s $version >"+name+".version")
		a := s.Add(process.Ours, "-node="+name, "-tag=port_http=8080", "-check=http=/healthz", "-check-interval=1s",
			"-allowed-signers-file="+s.path("allowed"), "-release-file="+s.path(name+".json"), "-event-handler=release:http="+script)
		testutil.Require(t, a.Host.Do(func() error {
			listener, err := net.Listen("tcp", ":8080")
			if err == nil {
				t.Cleanup(func() { listener.Close() })
				go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					version, _ := os.ReadFile(s.path(name + ".version"))
					app(name, string(version), w, r)
				}))
			}
			return err
		}))
	}
	s.Join(s.Agents...)
	s.AwaitAgreement()
	s.awaitTags("web1", "port_http=8080")
	s.awaitTags("web2", "port_http=8080")
	s.start("v1")(0)
	return s
}

// start starts "serf release". wait is like site.run.
func (s webSite) start(words string) (wait func(status int, patterns ...string)) {
	cmd := s.Agents[0].Command(s.t.Context(), "release", args("-service=http -drain=1ms -healthy-for=1s "+words)...)
	out := new(process.Output)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, s.env, out, out
	p, err := process.Start(cmd)
	testutil.Require(s.t, err)
	s.t.Cleanup(p.Kill)
	return func(want int, patterns ...string) {
		s.t.Helper()
		status, err := p.Wait(3 * process.Timeout)
		testutil.Require(s.t, err)
		s.check(status, want, out.String(), patterns...)
	}
}

func (s webSite) wantVersions(version string) {
	s.t.Helper()
	testutil.WantList(s.t, "the versions", []string{s.read("web1.version"), s.read("web2.version")}, version, version)
}

func TestBrokenVersionBehindARedirectIsReverted(t *testing.T) {
	t.Parallel()
	s := newWebSite(t, func(_, version string, w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("X-Forwarded-Proto") != "https":
			http.Redirect(w, r, "https://"+r.Host+r.URL.Path, http.StatusMovedPermanently)
		case version == "broken":
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s.start("-wait-healthy=10s broken")(2, "unhealthy +web1 .*status 500 after a redirect to .*; reverted to v1.*")
	s.wantVersions("v1")
}

func TestBriefCrashUndoesAReleaseButNoRollback(t *testing.T) {
	t.Parallel()
	var hasCrashed atomic.Bool // for one attempt
	s := newWebSite(t, func(server, _ string, w http.ResponseWriter, _ *http.Request) {
		if server == "web1" && hasCrashed.Swap(false) {
			w.WriteHeader(http.StatusBadGateway)
		}
	})
	releaseWithCrash := func(version string, status int) {
		t.Helper()
		s.write("web2.hold", "")
		wait := s.start(version)
		s.awaitTags("web2", "release_http=unfinished")
		hasCrashed.Store(true)
		s.await("web1 has failed a check", func() bool { return !hasCrashed.Load() })
		testutil.Require(t, os.Remove(s.path("web2.hold")))
		wait(status)
		s.wantVersions("v1")
	}
	releaseWithCrash("v2", 2)
	s.start("v3")(0)
	releaseWithCrash("v1", 0)
}

func TestServerThatMissedAFixDoesNotReuseItsCanary(t *testing.T) {
	t.Parallel()
	s := newWebSite(t, func(string, string, http.ResponseWriter, *http.Request) {})
	s.start("-node=web2 v2")(0)
	web2 := s.Agents[1]
	web2.Kill()
	s.awaitOutput(s.Agents[0], "members", "web2 .* failed")
	s.start("-min-up=0 v2")(3)
	s.Join(web2)
	s.await("web2 has caught up", func() bool { return strings.Count(s.read("web2.log"), "\n") == 3 })
	testutil.Want(t, "the scripts", s.read("web2.log"), "v1 new\nv2 new\nv2 new\n")
}

func TestReleaseKeepsTheOnlyServerThatTheBalancerReaches(t *testing.T) {
	t.Parallel()
	s := newWebSite(t, func(string, string, http.ResponseWriter, *http.Request) {})
	lb := s.Add(process.Ours, "-node=lb", "-tag=lists_http=list")
	s.Join(lb)
	s.AwaitAgreement()
	web2 := s.Agents[1].Host
	web2.Filter("in ip saddr " + lb.Host.Addr + " tcp dport 8080 drop")
	s.write("template", `{{range service "http"}}{{.Node}} {{end}}`)
	cmd := lb.Command(t.Context(), "render", "-template="+s.path("template"), "-out="+s.path("list"), "-check=http=/healthz")
	log := new(process.Output)
	cmd.Stderr = log
	render, err := process.Start(cmd)
	testutil.Require(t, err)
	t.Cleanup(render.Kill)
	awaitLog := func(text string) {
		t.Helper()
		if !process.Poll(3*process.Timeout, 100*time.Millisecond, func() bool { return strings.Contains(log.String(), text) }) {
			t.Fatalf("serf render has not logged %q:\n%s", text, log)
		}
	}
	awaitLog("-check fails for the announced server web2")
	s.start("v2")(1, ".*web1 .*cannot connect to any other server.*", "hint: let that load balancer connect to the other servers.*")
	s.wantVersions("v1")
	web2.Heal()
	awaitLog("this earlier problem is resolved: -check fails")
	s.start("v2")(0)
}
