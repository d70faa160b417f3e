//go:build real

package recipes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// releaseServer is the name from which the deploy recipe fetches releases.
const releaseServer = "releases.example.com"

// distDir has the files of the package.
const distDir = "../../../cmd/serf/dist/"

// installScript is where the package has its script for releases.
const installScript = "/usr/lib/serf/install-archive"

// gossipKey is the encryption key of each site.
const gossipKey = "c2VyZiByZWNpcGVzLCBvbmx5IGZvciB0ZXN0aW5nISE="

// toTestNetwork replaces the network and the join addresses of Install by those of the first hosts.
var toTestNetwork = strings.NewReplacer("10.0.0.0/24", "10.91.0.0/16", "10.0.0.2", "10.91.0.1", "10.0.0.3", "10.91.0.2")

// site is the network and the hosts of the test of one recipe.
type site struct {
	*testing.T
	heading string
	blocks  []block
	network *process.Network
	hosts   []*host
}

// host is a machine with its own files, processes and address.
type host struct {
	*process.Agent
	t    *testing.T
	init *process.Process
	port string // of the service http, if the host offers it

	runsCaddy bool
}

// newHost creates a host whose agent has the defaults of the package and the file of Install, and
// is not running yet. Like many rented servers, the host has its default route on a public
// interface, and has Docker. Only eth0 leads to the other hosts.
func (s *site) newHost(name string) *host {
	s.Helper()
	h := s.newHostWith(process.Ours, name)
	h.Host.IP("link add public0 up type bridge", fmt.Sprintf("addr add 203.0.113.%d/24 dev public0", len(s.hosts)),
		"route add default via 203.0.113.254",
		"link add docker0 up type bridge", "addr add 172.17.0.1/16 dev docker0")
	h.Args = slices.DeleteFunc(h.Args, func(arg string) bool { return strings.HasPrefix(arg, "-bind=") })
	h.write("/etc/serf/serf.json", toTestNetwork.Replace(testutil.ManualExample(s, "../../../docs/install.md", "{\n")))
	h.write("/etc/serf/seeds", toTestNetwork.Replace(testutil.ManualExample(s, "../../../docs/install.md", "10.0.0.2\n")))
	h.feed("umask 077; cat >/etc/serf/gossip.key", gossipKey)
	h.copy(distDir+"defaults.json", "/etc/serf/00-defaults.json")
	h.copy(distDir+"install-archive", installScript)
	h.copy("testdata/systemctl", "/usr/local/bin/systemctl")
	return h
}

// provide installs the program that the test finds in its PATH, which the hosts do not share.
func (h *host) provide(name string) {
	h.t.Helper()
	program, err := exec.LookPath(name)
	testutil.Require(h.t, err)
	// The hosts do not see /root, where it may be installed.
	copied := filepath.Join(h.t.TempDir(), name)
	testutil.Require(h.t, exec.Command("sh", "-c", `cp -Ll "$0" "$1" || cp "$0" "$1"`, program, copied).Run())
	h.sh("ln -sf " + copied + " /usr/local/bin/" + name)
}

// newHostWith creates a host on which serf is the given program.
func (s *site) newHostWith(serf, name string) *host {
	s.Helper()
	machine := s.network.NewHost()
	var log process.Output
	cmd := exec.Command("nsenter", "--net=/run/netns/"+machine.Name,
		"unshare", "--mount", "--pid", "--mount-proc", "--kill-child", "testdata/host", s.TempDir(), serf)
	cmd.Stdout, cmd.Stderr = &log, &log
	p, err := process.Start(cmd)
	testutil.Require(s, err)
	s.Cleanup(p.Kill)
	testutil.Eventually(s, "the start of "+name, func() bool {
		if !p.Running() {
			s.Fatalf("start of %s: %s", name, &log)
		}
		return strings.Contains(log.String(), "ready")
	})
	agent := machine.NewAgent("serf", name, "-rpc-addr=127.0.0.1:7373", "-config-dir=/etc/serf")
	h := &host{Agent: agent, t: s.T, init: p, port: "80"}
	h.RPC = "127.0.0.1:7373"
	// nsenter stays as the parent of a command, and is the process that a test kills.
	h.Wrapper = strings.Fields(fmt.Sprintf("nsenter --target=%d --mount --net --pid=/proc/%[1]d/ns/pid_for_children "+
		"setpriv --pdeathsig=KILL env -i -C /root HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", p.PID()))
	s.hosts = append(s.hosts, h)
	return h
}

// newWebServers creates the hosts web1 to webN.
func (s *site) newWebServers(n int) (webs []*host) {
	s.Helper()
	for i := range n {
		webs = append(webs, s.newWebServer(fmt.Sprintf("web%d", i+1)))
	}
	return webs
}

// newWebServer creates a host with a running nginx. It serves v1.2.2, and also has v1.2.3.
func (s *site) newWebServer(name string) *host {
	s.Helper()
	h := s.newHost(name)
	h.write("/etc/nginx/sites-available/default", "server { listen 80; root /srv/current; }")
	h.sh(`for v in v1.2.2 v1.2.3; do
			mkdir -p /srv/releases/$v
			printf '%s' "` + h.Node + ` $v" >/srv/releases/$v/index.html
			touch /srv/releases/$v/healthz
		done
		ln -s releases/v1.2.2 /srv/current
		service nginx start`)
	h.write("/etc/hosts", "127.0.0.1 localhost\n127.0.0.2 "+releaseServer+"\n")
	s.install(announceRecipe, h)
	return h
}

// start starts all agents, announces the web servers, and waits until all agents list them.
func (s *site) start(webs []*host) {
	s.Helper()
	for _, h := range s.hosts {
		h.MustStart(s, "-join="+s.hosts[0].Bind)
	}
	for _, h := range webs {
		h.sh(s.printed(announceRecipe, "serf tags"))
	}
	for _, h := range s.hosts {
		testutil.Require(s, h.AwaitMembers(s.Context(), len(s.hosts), process.Timeout))
		h.await("serf members -tag 'port_http=.+' | grep -c alive", fmt.Sprintf("^%d\n", len(webs)))
	}
}

// try runs a shell script as root. It ends at the first command that fails.
func (h *host) try(script, input string) process.Result {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), 2*process.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, h.Wrapper[0], slices.Concat(h.Wrapper[1:], []string{"sh", "-ec", script})...)
	cmd.Stdin = strings.NewReader(input)
	r, err := process.Run(cmd)
	if err != nil {
		h.t.Fatalf("%s: %s: %v\n%s%s", h.Node, script, err, r.Stdout, r.Stderr)
	}
	return r
}

// expect runs a script, and checks its exit status and that its output matches each pattern.
func (h *host) expect(script string, status int, patterns ...string) string {
	h.t.Helper()
	r := h.try(script, "")
	missing := slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(r.Stdout) })
	if r.Status != status || missing {
		h.t.Fatalf("%s: %s: exit status %d, want %d and %q\n%s%s", h.Node, script, r.Status, status, patterns, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// sh runs a script that must succeed, and returns its output.
func (h *host) sh(script string) string {
	h.t.Helper()
	return h.expect(script, 0)
}

// scriptInterval is the time between two attempts of await, each of which starts several programs.
const scriptInterval = 200 * time.Millisecond

// await repeats a script until its output matches the pattern.
func (h *host) await(script, pattern string) {
	h.t.Helper()
	process.Await(h.t, process.Timeout, scriptInterval, h.Node+": "+script, func() error {
		if r := h.try(script, ""); !regexp.MustCompile(pattern).MatchString(r.Stdout) {
			return fmt.Errorf("got %q%s, want %q", r.Stdout, r.Stderr, pattern)
		}
		return nil
	})
}

// read returns the content of a file, or "" if it cannot be read. It starts no process.
func (h *host) read(path string) string {
	content, _ := os.ReadFile(fmt.Sprintf("/proc/%d/root%s", h.init.PID(), path))
	return string(content)
}

// write replaces a file, and makes it executable if it is a script.
func (h *host) write(path, content string) {
	h.t.Helper()
	script := "mkdir -p " + filepath.Dir(path) + "; cat >" + path
	if strings.HasPrefix(content, "#!") {
		script += "; chmod +x " + path
	}
	h.feed(script, content)
}

// copy writes a file of the repository to a path of the host.
func (h *host) copy(source, path string) {
	h.t.Helper()
	content, err := os.ReadFile(source)
	testutil.Require(h.t, err)
	h.write(path, string(content))
}

func (h *host) appendTo(path, content string) {
	h.t.Helper()
	h.feed("cat >>"+path, content)
}

// feed runs a script that must succeed, with the given input.
func (h *host) feed(script, input string) {
	h.t.Helper()
	if r := h.try(script, input); r.Status != 0 {
		h.t.Fatalf("%s: %s", h.Node, r.Stderr)
	}
}

// setHealthy changes the response to /healthz. The web server keeps serving other requests.
func (h *host) setHealthy(healthy bool) {
	h.t.Helper()
	if healthy {
		h.sh("touch /srv/current/healthz")
	} else {
		h.sh("rm /srv/current/healthz")
	}
}

// leave lets the agent leave gracefully, and waits until it has exited.
func (h *host) leave() {
	h.t.Helper()
	h.sh("serf leave")
	_, err := h.Wait(process.Timeout)
	testutil.Require(h.t, err)
}

// destroy ends all processes of the host. Its peers get no response from then on.
func (h *host) destroy() {
	h.t.Helper()
	h.Host.SetCarrier(false)
	h.Kill()
	h.init.Kill()
}

// cutGossip drops all that h exchanges with the others on the port of the agents.
func (h *host) cutGossip(others ...*host) {
	h.t.Helper()
	for _, o := range others {
		for _, port := range []string{"udp dport", "tcp dport"} {
			h.Host.Filter("in ip saddr "+o.Host.Addr+" "+port+" 7946 drop", "out ip daddr "+o.Host.Addr+" "+port+" 7946 drop")
		}
	}
}
