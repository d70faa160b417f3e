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
	ns     string // namespace
	addr   string
	hosts  string // file with the addresses, in the format of /etc/hosts
	resolv string // resolv.conf of the other hosts
}

// newNameServer prepares a name server without starting it.
func newNameServer(t *testing.T, l *lan) *nameServer {
	t.Helper()
	dir := t.TempDir()
	s := &nameServer{ns: l.prefix + "-sw", addr: "10.91.255.254"}
	s.hosts, s.resolv = filepath.Join(dir, "hosts"), filepath.Join(dir, "resolv.conf")
	ip(t, "-n", s.ns, "addr", "add", s.addr+"/16", "dev", "br0")
	if err := os.WriteFile(s.resolv, []byte("nameserver "+s.addr+"\n"), 0o644); err != nil {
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
	cmd := exec.Command("ip", "netns", "exec", s.ns, "dnsmasq",
		"--conf-file=/dev/null", "--pid-file=", "--user=root", "--keep-in-foreground", "--log-facility=-",
		"--listen-address="+s.addr, "--bind-interfaces", // and no other servers:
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

// agentFor prepares an agent in the namespace ns that is configured only by environment variables
// and resolves names with s.
func (s *nameServer) agentFor(ns, addr string, env ...string) *agent {
	a := agentIn(ours, ns, addr, addr, 7946)
	a.RPC, a.Args = "127.0.0.1:7373", []string{"agent"}
	a.Wrapper = append(a.Wrapper, "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, s.resolv)
	env = append(env, "SERF_AGENT_NODE_NAME="+a.Node, "SERF_AGENT_RETRY_INTERVAL=1s", "SERF_AGENT_PROFILE=local")
	a.Prepare = func(cmd *exec.Cmd) { cmd.Env = append(os.Environ(), env...) }
	return a
}

// The agents start before the name server, and one of them before DHCP has assigned its address.
func TestAgentsWithSameEnvironmentFindEachOther(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	dns := newNameServer(t, l)
	var all []*agent
	var late string // namespace of the last host
	var addrs []string
	want := make(map[string]string)
	for range 5 {
		ns, addr := l.host(t)
		all = append(all, dns.agentFor(ns, addr, "SERF_AGENT_RETRY_JOIN=dns+"+seedName))
		late, addrs, want[addr] = ns, append(addrs, addr), "alive"
	}
	ip(t, "-n", late, "addr", "del", addrs[4]+"/16", "dev", "eth0")
	for _, a := range all {
		a.launch(t)
	}
	logs(t, all[0], "failed to resolve dns+"+seedName)
	logs(t, all[4], "==> Waiting up to 1m0s for an address")
	stop := dns.start(t, addrs...)
	ip(t, "-n", late, "addr", "add", addrs[4]+"/16", "dev", "eth0")
	awaitMembers(t, all, want)

	// All other hosts are replaced while the name server is away.
	stop()
	for _, a := range all[1:] {
		a.Kill()
	}
	ns, addr := l.host(t)
	replacement := dns.agentFor(ns, addr)
	replacement.start(t)
	dns.start(t, addr)
	found := func() bool {
		members, _ := all[0].members(t, ours)
		return members[addr].Status == "alive"
	}
	if !process.Poll(2*convergeTimeout, pollInterval, found) { // the name is looked up every 30 s
		t.Error("the remaining agent has not found the new one")
	}
}

// The response has to be repeated over TCP, because it is too large for a packet.
func TestAgentContactsFewAddressesOfLargeName(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	dns := newNameServer(t, l)
	dns.start(t)
	ip(t, "-n", dns.ns, "route", "add", "local", "10.92.0.0/16", "dev", "lo")
	nft := func(rules string) string {
		out, err := exec.Command("ip", "netns", "exec", dns.ns, "nft", rules).CombinedOutput()
		if err != nil {
			t.Fatalf("nft %s: %v\n%s", rules, err, out)
		}
		return string(out)
	}
	nft("add table ip t; add chain ip t in { type filter hook input priority 0; }; add counter ip t dials; " +
		"add rule ip t in tcp dport 7946 tcp flags syn counter name dials")
	ns, addr := l.host(t)
	ip(t, "-n", ns, "route", "add", "10.92.0.0/16", "via", dns.addr)
	a := dns.agentFor(ns, addr, "SERF_AGENT_START_JOIN=dns+"+manyName)
	a.launch(t)
	if status := a.waitExit(t); status != 1 {
		t.Errorf("exit status %d, want 1", status)
	}
	logs(t, a, fmt.Sprintf("resolved dns+%s to %d addresses", manyName, manyAddrs))
	logs(t, a, "none of 32 addresses responded")
	fields := strings.Fields(nft("list counter ip t dials"))
	i := slices.Index(fields, "packets")
	if n, err := strconv.Atoi(fields[i+1]); n != 32 || err != nil {
		t.Errorf("%d connections, %v, want 32", n, err)
	}
}

// The first name server drops all packets, and the name is in the third search domain.
func TestNameIsJoinedWithFirstNameServerDown(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	dns := newNameServer(t, l)
	ns, addr := l.host(t)
	dns.start(t, addr)
	dns.agentFor(ns, addr).start(t)
	ip(t, "-n", dns.ns, "addr", "add", "10.91.255.253/16", "dev", "br0")
	ip(t, "netns", "exec", dns.ns, "nft", "add table ip t; add chain ip t in { type filter hook input priority 0; }; "+
		"add rule ip t in ip daddr 10.91.255.253 drop")
	resolv := "nameserver 10.91.255.253\nnameserver " + dns.addr + "\nsearch a.test b.test test\n"
	mustSucceed(t, os.WriteFile(dns.resolv, []byte(resolv), 0o644))
	var all []*agent
	for _, seed := range []string{"serf", "dns+serf"} {
		ns, addr := l.host(t)
		all = append(all, dns.agentFor(ns, addr, "SERF_AGENT_RETRY_JOIN="+seed))
		all[len(all)-1].start(t)
	}
	for _, a := range all {
		logs(t, a, "Join completed")
	}
}
