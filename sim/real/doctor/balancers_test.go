//go:build real

package doctor

import (
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// releaseSite has two servers of the service http, and a load balancer.
type releaseSite struct {
	*world
	dir     string
	web, lb agent
}

// newReleaseSite starts the agents. flags are those of the load balancer.
func newReleaseSite(w *world, flags ...string) *releaseSite {
	return newSiteWithCheck(w, "true", flags...)
}

// newSiteWithCheck is newReleaseSite with another program as the check. Its last argument is a file
// that the first install creates.
func newSiteWithCheck(w *world, check string, flags ...string) *releaseSite {
	s := &releaseSite{world: w, dir: w.TempDir()}
	setup := exec.Command("sh", "-ec", `ssh-keygen -q -t ed25519 -N '' -f key; echo "ci $(cat key.pub)" >allowed`)
	setup.Dir = s.dir
	w.must(setup.Run())
	for range 2 {
		installed := w.TempDir() + "/installed"
		s.web = w.start(1, "-tag=port_http=80", "-check=http=exec:"+check+" "+installed, "-event-handler=release:http=touch "+installed,
			"-allowed-signers-file="+s.dir+"/allowed", "-release-file="+w.TempDir()+"/releases.json")[0]
	}
	s.lb = w.start(1, flags...)[0]
	return s
}

// render starts "serf render" on the load balancer. The name of its file needs quotes in a shell.
func (s *releaseSite) render(flags ...string) (stop func()) {
	flags = append(flags, "-template="+s.file(`{{range service "http"}}{{.HostPort}} {{end}}`), "-check=http=none",
		"-out="+filepath.Join(s.dir, listFile))
	var log process.Output
	cmd := s.lb.ClientCommand(s.Context(), process.Ours, "render", flags...)
	cmd.Stdout, cmd.Stderr = &log, &log
	p, err := process.Start(cmd)
	s.must(err)
	s.Cleanup(func() {
		p.Kill()
		s.Logf("serf render:\n%s", &log)
	})
	return func() {
		_, err := p.Stop(syscall.SIGTERM, process.Timeout)
		s.must(err)
	}
}

const listFile = "it's a,b.conf"

// release requires that a release ends with a status, and prints text.
func (s *releaseSite) release(version string, status int, text string) {
	s.Helper()
	r := s.web.Run(s, "release", "-identity="+s.dir+"/key", "-service=http", "-drain=1ms", "-healthy-for=0", version)
	if r.Status != status || !strings.Contains(r.Stdout, text) {
		s.Fatalf("got %+v, want status %d and %q", r, status, text)
	}
}

// awaitMembers waits until all running agents list n members with these filters.
func (s *releaseSite) awaitMembers(n int, filters ...string) {
	s.Helper()
	for _, a := range s.Running() {
		testutil.Eventually(s, "the members of "+a.Node, func() bool {
			return strings.Count(a.MustRun(s, "members", filters...), ":7946") == n
		})
	}
}

const (
	released    = "on 2 of 2 servers"
	unconfirmed = "did not confirm the drain"
	lacksTag    = "^warn render: releases of http do not wait for a server to be removed from .* does not have the tag lists_http"
	setTag      = "(serf tags -set .*); see"
)

func TestLoadBalancersOfReleases(t *testing.T) {
	play(t, map[string]func(w *world){
		"dead": func(w *world) {
			s := newReleaseSite(w, "-tag=lists_http=web.conf")
			s.lb.Kill()
			s.awaitMembers(1, "-status=failed")
			s.release("v1", 1, unconfirmed)
			// Both findings end with the same command.
			const prune = "gone for good: (serf force-leave .*)"
			const want = "^warn render: releases of http will fail, because the load balancer n3 has failed"
			command := w.part(w.diagnose(s.web, "^warn peer: n3 ", want), prune)
			testutil.Want(w, "the command of a quick run", w.part(w.diagnoseQuickly(s.web, want, "maybe ^warn peer: n3 "), prune), command)
			w.paste(s.web, command)
			s.awaitMembers(0, "-name=n3")
			s.release("v1", 0, released)
			w.cured(s.web, "-quick")
		},
		"first-release": func(w *world) {
			s := newSiteWithCheck(w, "test -e", "-tag=lists_http="+listFile)
			s.awaitMembers(2, "-tag=down_http=80")
			s.render()
			w.diagnoseQuickly(s.lb, "^warn render: no server for http is up", "^warn service: ",
				`^warn render: .* has no servers yet.* release the first version; if the list is really .* write service "http" "optional".* for nginx`)
			w.follow("release a version that works, or fix the service")
			w.diagnoseQuickly(s.web, "^warn release: no server knows the wanted version of http, so ", "^warn service: other members")
			w.follow("release again with serf release -service=http VERSION")
			s.release("v1", 0, released)
			s.awaitMembers(2, "-tag=port_http=80")
			s.release("v2", 0, released)
			w.cured(s.lb, "-quick")
		},
		"retired": func(w *world) {
			s := newReleaseSite(w, "-node=-lb", "-tag=lists_http=web.conf")
			_, err := s.lb.Stop(syscall.SIGINT, process.Timeout)
			w.must(err)
			s.awaitMembers(1, "-status=left")
			s.release("v1", 1, unconfirmed)
			w.paste(s.web, w.part(w.diagnoseQuickly(s.web, "^warn render: releases of http will fail, .* -lb has left"), "serf force-leave .*"))
			s.awaitMembers(0, "-name=-lb")
			s.release("v1", 0, released)
			w.cured(s.web, "-quick")
		},
		"wrong-tag": func(w *world) {
			s := newReleaseSite(w, "-tag=lists_web=web.conf")
			stop := s.render()
			s.release("v1", 0, released)
			const isIdle = "^warn render: the tag lists_web=web.conf does not protect any release"
			w.paste(s.lb, w.part(w.diagnoseQuickly(s.lb, isIdle, lacksTag), `serf tags -delete \w+`))
			w.paste(s.lb, w.part(w.diagnoseQuickly(s.lb, lacksTag), setTag))
			w.cured(s.lb, "-quick")
			s.awaitMembers(1, "-tag=lists_http="+listFile)
			s.release("v2", 0, released)
			stop()
			w.diagnoseQuickly(s.lb, "^warn render: releases of http will fail", "no longer being updated")
			s.release("v3", 1, unconfirmed)
		},
		"wrong-file": func(w *world) {
			s := newReleaseSite(w, "-tag=lists_http=upstrem.conf")
			s.render()
			w.paste(s.lb, w.part(w.diagnoseQuickly(s.lb, "^warn render: releases of http will fail.* instead: "), setTag))
			w.cured(s.lb, "-quick")
			s.release("v1", 0, released)
		},
		"no-tag-and-stopped": func(w *world) {
			s := newReleaseSite(w)
			stop := s.render()
			s.release("v1", 0, released)
			w.diagnoseQuickly(s.lb, lacksTag)
			stop()
			remedy := w.diagnoseQuickly(s.lb, lacksTag+"; with that tag, they would fail now: .* has exited", "no longer being updated")
			w.follow("first fix the cause of that failure")
			s.render()
			w.paste(s.lb, w.part(remedy, setTag))
			w.cured(s.lb, "-quick")
			s.awaitMembers(1, "-tag=lists_http="+listFile)
			s.release("v2", 0, released)
		},
		"weaker-token": func(w *world) {
			const strong, weak = "a-token-with-the-role-operator", "a-token-with-the-role-read"
			s := newReleaseSite(w, "-tag=lists_http="+listFile, "-auth-tokens-file="+w.file("operator ops "+strong+"\nread render "+weak+"\n"))
			stop := s.render("-rpc-auth-file=" + w.file(strong))
			s.release("v1", 0, released)
			stop()
			s.render("-rpc-auth-file=" + w.file(weak))
			s.release("v2", 0, released)
		},
	})
}
