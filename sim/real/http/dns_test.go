//go:build real

package http

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// TestHAProxyFollowsMembers lets HAProxy find its servers through the DNS listener of an agent.
func TestHAProxyFollowsMembers(t *testing.T) {
	network := process.LoopbackSubnet(t)
	first := startAgent(t, "one", network+".1", "-profile=local", "-dns-addr="+network+".1")
	addrs, err := process.FreeAddresses(network+".9", 1)
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(t.TempDir(), "config")
	testutil.WriteFile(t, config, fmt.Sprintf(`defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
resolvers serf
  nameserver agent %s.1:7353
  accepted_payload_size 1232
  timeout resolve 200ms
  hold valid 200ms
  hold obsolete 0s
frontend f
  bind %s
  default_backend b
backend b
  server-template web 5 _http._tcp.serf.internal resolvers serf init-addr none
`, network, addrs[0]))
	proxy, err := process.Start(exec.Command("haproxy", "-db", "-f", config))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Kill)

	// The web server of each member answers with its name, also while the agent is dead.
	startMember := func(name, ip string) *process.Agent {
		listener, err := net.Listen("tcp", ip+":0")
		if err != nil {
			t.Fatal(err)
		}
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) }))
		server.Listener.Close()
		server.Listener = listener
		server.Start()
		t.Cleanup(server.Close)
		return startAgent(t, name, ip, "-profile=local", "-join="+first.Bind,
			fmt.Sprintf("-tag=port_http=%d", listener.Addr().(*net.TCPAddr).Port))
	}
	// servers returns the names that ten requests lead to.
	servers := func() string {
		names := map[string]bool{}
		for range 10 {
			response, err := http.Get("http://" + addrs[0])
			if err != nil {
				return err.Error()
			}
			body, err := io.ReadAll(response.Body)
			response.Body.Close()
			if err != nil || response.StatusCode != http.StatusOK {
				return response.Status
			}
			names[string(body)] = true
		}
		return fmt.Sprint(names)
	}
	awaitServers := func(want string) {
		t.Helper()
		testutil.Eventually(t, "HAProxy uses "+want, func() bool { return servers() == want })
	}
	startMember("two", network+".2")
	awaitServers("map[two:true]")
	three := startMember("three", network+".3")
	awaitServers("map[three:true two:true]")
	three.Kill()
	awaitServers("map[two:true]")
}
