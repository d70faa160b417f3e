//go:build real

package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"serf/sim/real/process"
)

const (
	// seedName is a name for all members.
	seedName = "serf.test"
	// manyName resolves to manyAddrs addresses of a host without an agent.
	manyName  = "many.test"
	manyAddrs = 300
)

// nameServer is dnsmasq on the switch of a network.
type nameServer struct {
	*process.Host
	hosts  string // file with the addresses, in the format of /etc/hosts
	resolv string // resolv.conf of the other hosts
}

// newNameServer prepares a name server without starting it.
func newNameServer(t *testing.T, l *process.Network) *nameServer {
	t.Helper()
	dir := t.TempDir()
	s := &nameServer{Host: l.Switch}
	s.hosts, s.resolv = filepath.Join(dir, "hosts"), filepath.Join(dir, "resolv.conf")
	if err := os.WriteFile(s.resolv, []byte("nameserver "+s.Addr+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	return s
}

// start starts the server with these addresses of seedName. The returned function ends it.
func (s *nameServer) start(t *testing.T, addrs ...string) (stop func()) {
	t.Helper()
	var hosts strings.Builder
	for _, addr := range addrs {
		fmt.Fprintln(&hosts, addr, seedName)
	}
	for i := range manyAddrs {
		fmt.Fprintf(&hosts, "10.92.%d.%d %s\n", i/256, i%256, manyName)
	}
	if err := os.WriteFile(s.hosts, []byte(hosts.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	var output process.Output
	cmd := exec.Command("ip", "netns", "exec", s.Name, "dnsmasq",
		"--conf-file=/dev/null", "--pid-file=", "--user=root", "--keep-in-foreground", "--log-facility=-",
		"--listen-address="+s.Addr, "--bind-interfaces", // and no other servers:
		"--no-resolv", "--no-hosts", "--addn-hosts="+s.hosts, "--local=/test/")
	cmd.Stdout, cmd.Stderr = &output, &output
	p, err := process.Start(cmd)
	if err != nil {
		t.Fatalf("start dnsmasq (apt-get install -y dnsmasq-base): %v", err)
	}
	t.Cleanup(p.Kill)
	eventually(t, "dnsmasq has read its addresses", func() error {
		if !strings.Contains(output.String(), "read "+s.hosts) {
			return fmt.Errorf("it printed %q", output.String())
		}
		return nil
	})
	return p.Kill
}

// agentFor prepares an agent on h that is configured only by environment variables and
// resolves names with s.
func (s *nameServer) agentFor(h *process.Host, env ...string) *agent {
	a := agentOn(ours, h, h.Addr, 7946)
	a.RPC, a.Args = "127.0.0.1:7373", []string{"agent"}
	a.Wrapper = append(a.Wrapper, "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, s.resolv)
	env = append(env, "SERF_AGENT_NODE_NAME="+a.Node, "SERF_AGENT_RETRY_INTERVAL=1s", "SERF_AGENT_PROFILE=local")
	a.Prepare = func(cmd *exec.Cmd) { cmd.Env = append(os.Environ(), env...) }
	return a
}

// The agents start before the name server, and one of them before DHCP has assigned its address.
func TestAgentsWithSameEnvironmentFindEachOther(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	dns := newNameServer(t, l)
	var all []*agent
	var late *process.Host
	var addrs []string
	want := make(map[string]string)
	for range 5 {
		h := l.NewHost()
		all = append(all, dns.agentFor(h, "SERF_AGENT_RETRY_JOIN=dns+"+seedName))
		late, addrs, want[h.Addr] = h, append(addrs, h.Addr), "alive"
	}
	late.IP("addr del " + addrs[4] + "/16 dev eth0")
	for _, a := range all {
		a.Launch(t)
	}
	all[0].AwaitLog(t, "failed to resolve dns+"+seedName)
	all[4].AwaitLog(t, "==> Waiting up to 1m0s for an address")
	stop := dns.start(t, addrs...)
	late.IP("addr add " + addrs[4] + "/16 dev eth0")
	awaitMembers(t, all, want)

	// All other hosts are replaced while the name server is away.
	stop()
	for _, a := range all[1:] {
		a.Kill()
	}
	h := l.NewHost()
	replacement := dns.agentFor(h)
	replacement.MustStart(t)
	dns.start(t, h.Addr)
	found := func() bool {
		members, _ := all[0].members(t, ours)
		return members[h.Addr].Status == "alive"
	}
	if !process.Poll(2*convergeTimeout, pollInterval, found) { // the name is looked up every 30 s
		t.Error("the remaining agent has not found the new one")
	}
}

// The response has to be repeated over TCP, because it is too large for a packet.
func TestAgentContactsFewAddressesOfLargeName(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	dns := newNameServer(t, l)
	dns.start(t)
	dns.IP("route add local 10.92.0.0/16 dev lo")
	nft := func(rules string) string {
		out, err := exec.Command("ip", "netns", "exec", dns.Name, "nft", rules).CombinedOutput()
		if err != nil {
			t.Fatalf("nft %s: %v\n%s", rules, err, out)
		}
		return string(out)
	}
	nft("add table ip t; add chain ip t in { type filter hook input priority 0; }; add counter ip t dials; " +
		"add rule ip t in tcp dport 7946 tcp flags syn counter name dials")
	h := l.NewHost()
	h.IP("route add 10.92.0.0/16 via " + dns.Addr)
	a := dns.agentFor(h, "SERF_AGENT_START_JOIN=dns+"+manyName)
	a.Launch(t)
	if status := a.waitExit(t); status != 1 {
		t.Errorf("exit status %d, want 1", status)
	}
	a.AwaitLog(t, fmt.Sprintf("resolved dns+%s to %d addresses", manyName, manyAddrs))
	a.AwaitLog(t, "none of 32 addresses responded")
	fields := strings.Fields(nft("list counter ip t dials"))
	i := slices.Index(fields, "packets")
	if n, err := strconv.Atoi(fields[i+1]); n != 32 || err != nil {
		t.Errorf("%d connections, %v, want 32", n, err)
	}
}

// The first name server drops all packets, and the name is in the third search domain.
func TestNameIsJoinedWithFirstNameServerDown(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	dns := newNameServer(t, l)
	h := l.NewHost()
	dns.start(t, h.Addr)
	dns.agentFor(h).MustStart(t)
	dns.IP("addr add 10.91.255.253/16 dev br0")
	dns.Filter("in ip daddr 10.91.255.253 drop")
	resolv := "nameserver 10.91.255.253\nnameserver " + dns.Addr + "\nsearch a.test b.test test\n"
	mustSucceed(t, os.WriteFile(dns.resolv, []byte(resolv), 0o644))
	var all []*agent
	for _, seed := range []string{"serf", "dns+serf"} {
		h := l.NewHost()
		all = append(all, dns.agentFor(h, "SERF_AGENT_RETRY_JOIN="+seed))
		all[len(all)-1].MustStart(t)
	}
	for _, a := range all {
		a.AwaitLog(t, "Join completed")
	}
}
