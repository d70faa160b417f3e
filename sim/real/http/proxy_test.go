//go:build real

package http

import (
	"bufio"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// proxies are configurations with {LISTEN}, {BACKEND} and {DIR}, and the commands that use them.
var proxies = map[string]struct {
	config string
	args   []string
	plain  func(agent string) string // returns a backend with the default settings
	manual string                    // start of the backend in the manual
}{
	"nginx": {`daemon off; user root; pid {DIR}/pid; error_log stderr; events {}
http { access_log off; client_body_temp_path {DIR}; proxy_temp_path {DIR}; fastcgi_temp_path {DIR}; uwsgi_temp_path {DIR}; scgi_temp_path {DIR};
server { listen {LISTEN}; {BACKEND} } }
`, []string{"-c", "{DIR}/config"}, func(agent string) string {
		if strings.HasPrefix(agent, "/") {
			agent = "unix:" + agent
		}
		return "location / { proxy_pass http://" + agent + "; }"
	}, "location /serf/"},
	"haproxy": {`defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
frontend f
  bind {LISTEN}
  default_backend serf
{BACKEND}
`, []string{"-db", "-f", "{DIR}/config"}, func(agent string) string { return "backend serf\n  server agent " + agent }, "backend serf"},
}

// startProxy starts a proxy as the user of the test, and returns its URL.
func startProxy(t *testing.T, name, network, backend string) string {
	t.Helper()
	addrs, err := process.FreeAddresses(network+".9", 1)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	fill := strings.NewReplacer("{LISTEN}", addrs[0], "{BACKEND}", backend, "{DIR}", dir)
	testutil.WriteFile(t, filepath.Join(dir, "config"), fill.Replace(proxies[name].config))
	var args []string
	for _, arg := range proxies[name].args {
		args = append(args, fill.Replace(arg))
	}
	p, err := process.Start(exec.Command(name, args...))
	if err != nil {
		t.Fatal(err)
	}
	// On SIGTERM, nginx also stops its workers.
	t.Cleanup(func() { _, _ = p.Stop(syscall.SIGTERM, 20*time.Second) })
	testutil.Eventually(t, name+" responds", func() bool { return exec.Command("curl", "-s", addrs[0]).Run() == nil })
	return "http://" + addrs[0]
}

// statusOf returns the status of a request with curl.
func statusOf(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, "curl", append([]string{"-sSg", "-o", "/dev/null", "-w", "%{http_code}"}, args...)...)
}

// The proxies run as the agent's user, which is an operator on the socket.
func TestClientsOfProxiesAreNotLocal(t *testing.T) {
	t.Parallel()
	network := process.LoopbackSubnet(t)
	socket := filepath.Join(testutil.ShortTempDir(t), "http.sock")
	startAgent(t, "one", network+".1")
	startAgent(t, "two", network+".2", "-http-addr=unix://"+socket)
	if got := statusOf(t, "--unix-socket", socket, "-d", "v1", "http://localhost/v1/events/x"); got != "204" {
		t.Errorf("the agent's user on the socket: got status %s, want 204", got)
	}
	for name, proxy := range proxies {
		for _, listener := range []string{network + ".1:7380", socket} {
			front := startProxy(t, name, network, proxy.plain(listener))
			for request, want := range map[string]string{
				"/livez": "200", "/metrics": "200", "/v1/members": "401", "/v1/events": "401", "/v1/leave -XPOST": "401",
				"/ -ualice:password": "200", "/livez -ualice:password": "200",
			} {
				if got := statusOf(t, strings.Fields(front+request+" -HHost:10.0.0.5:8080")...); got != want {
					t.Errorf("%s to %s: %s: got status %s, want %s", name, listener, request, got, want)
				}
			}
		}
	}
}

func TestProxiesOfTheManualServeThePageBelowAPath(t *testing.T) {
	t.Parallel()
	network := process.LoopbackSubnet(t)
	tokens := filepath.Join(t.TempDir(), "tokens")
	testutil.WriteFile(t, tokens, "operator ci "+operatorToken+"\n")
	startAgent(t, "one", network+".1", "-http-anonymous=metrics", "-auth-tokens-file="+tokens, "-encrypt="+firstKey)
	for name, proxy := range proxies {
		backend := strings.ReplaceAll(testutil.ManualExample(t, docs+"/http.md", proxy.manual), "127.0.0.1", network+".1")
		front := startProxy(t, name, network, backend) + "/serf"
		const token = " --oauth2-bearer " + operatorToken
		for request, want := range map[string]string{
			" -L": "200", "/": "200", "/page.js": "200", "/v1/members": "401", "/v1/members" + token: "200",
			"/v1/events/app%2Fdeploy?coalesce -dv1" + token: "204", "/v1/members?x" + token: "400",
			"/v1/members -HHost:" + network + ".1:7380":                                             "401",
			`/v1/keys/install -HX-Forwarded-Proto:https --json {"key":"` + secondKey + `"}` + token: "403",
		} {
			if got := statusOf(t, strings.Fields(front+request)...); got != want {
				t.Errorf("%s: %s: got status %s, want %s", name, request, got, want)
			}
		}
	}
}

// HAProxy checks with OPTIONS unless its configuration names another method.
func TestHAProxyFollowsTheReadinessOfTheAgent(t *testing.T) {
	t.Parallel()
	network := process.LoopbackSubnet(t)
	a := startAgent(t, "one", network+".1", "-profile=local")
	others := []*process.Agent{
		startAgent(t, "two", network+".2", "-profile=local", "-retry-join="+a.Bind),
		startAgent(t, "three", network+".3", "-profile=local", "-retry-join="+a.Bind),
	}
	fronts := make(map[string]string)
	for _, check := range []string{"/readyz", "GET /readyz", "HEAD /readyz"} {
		fronts[check] = startProxy(t, "haproxy", network, fmt.Sprintf(
			"backend serf\n  option httpchk %s\n  http-check expect status 200\n  timeout check 60s\n"+
				"  server agent %s.1:7380 check inter 500ms", check, network))
	}
	// The agent serves its page in any state, so status 503 comes from HAProxy.
	follows := func(state, want string) {
		t.Helper()
		process.Await(t, testutil.HangTimeout, 200*time.Millisecond, "the state "+state, func() error {
			if got := run(t, "curl", "-sS", "http://"+network+".1:7380/readyz"); !strings.HasPrefix(got, state) {
				return fmt.Errorf("the agent reports %q", got)
			}
			for check, front := range fronts {
				if got := statusOf(t, front); got != want {
					return fmt.Errorf("option httpchk %s: got status %s, want %s", check, got, want)
				}
			}
			return nil
		})
	}
	testutil.Require(t, a.AwaitMembers(t.Context(), 3, testutil.HangTimeout))
	follows("ok", "200")
	for _, other := range others {
		testutil.Require(t, other.Signal(syscall.SIGSTOP))
	}
	follows("isolated", "503")
	for _, other := range others {
		testutil.Require(t, other.Signal(syscall.SIGCONT))
	}
	follows("ok", "200")
}

// TestEventsPassProxiesImmediately also shows that comments keep an idle stream open. The timeout
// of both proxies is 60 s.
func TestEventsPassProxiesImmediately(t *testing.T) {
	t.Parallel()
	network := process.LoopbackSubnet(t)
	a := startAgent(t, "one", network+".1", "-http-anonymous=read")
	for name := range proxies {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			front := startProxy(t, name, network, proxies[name].plain(network+".1:7380"))
			response, err := http.Get(front + "/v1/stream?filter=user")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			lines := make(chan string)
			go func() {
				defer close(lines)
				for s := bufio.NewScanner(response.Body); s.Scan(); {
					lines <- s.Text()
				}
			}()
			for i, pause := range []time.Duration{0, 65 * time.Second} {
				await(t, lines, pause)
				event := fmt.Sprintf("through-%s-%d", name, i)
				run(t, process.Ours, "event", "-rpc-addr="+a.RPC, "-coalesce=false", event)
				expect(t, lines, event)
			}
		})
	}
}

// await reads lines for some time.
func await(t *testing.T, lines <-chan string, d time.Duration) {
	t.Helper()
	for end := time.After(d); ; {
		select {
		case _, open := <-lines:
			if !open {
				t.Fatal("the stream has ended")
			}
		case <-end:
			return
		}
	}
}

// expect reads lines until one contains text.
func expect(t *testing.T, lines <-chan string, text string) {
	t.Helper()
	for timeout := time.After(30 * time.Second); ; {
		select {
		case line, open := <-lines:
			if !open {
				t.Fatal("the stream has ended")
			}
			if strings.Contains(line, text) {
				return
			}
		case <-timeout:
			t.Fatalf("no line with %q", text)
		}
	}
}
