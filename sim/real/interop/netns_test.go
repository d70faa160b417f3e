//go:build real

package interop

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/real/process"
)

// lan is an isolated network. Hosts are network namespaces with an interface eth0 on a bridge and
// without a default route.
//
//	h1 ─ eth0 10.91.0.1/16 ─┐
//	h2 ─ eth0 10.91.0.2/16 ─┼─ bridge in another namespace
//	h3 ─ eth0 10.91.0.3/16 ─┘
type lan struct {
	prefix string // of the names of the namespaces
	hosts  int
	ports  int // of the bridge
}

// newLAN fails the test without the permission to create network namespaces.
func newLAN(t *testing.T) *lan {
	t.Helper()
	l := &lan{prefix: fmt.Sprintf("disc-%04x", rand.IntN(1<<16))}
	l.ns(t, "sw")
	ip(t, "-n", l.prefix+"-sw", "link", "add", "br0", "type", "bridge")
	ip(t, "-n", l.prefix+"-sw", "link", "set", "br0", "up")
	return l
}

// ns creates a namespace that is deleted at the end of the test.
func (l *lan) ns(t *testing.T, name string) string {
	t.Helper()
	full := l.prefix + "-" + name
	ip(t, "netns", "add", full)
	t.Cleanup(func() { ip(t, "netns", "del", full) })
	// Without duplicate address detection, new addresses can be used immediately.
	setIPv6(t, full, "accept_dad", "0")
	ip(t, "-n", full, "link", "set", "lo", "up")
	return full
}

// host adds a host and returns its namespace and address.
func (l *lan) host(t *testing.T) (ns, addr string) {
	t.Helper()
	l.hosts++
	ns = l.ns(t, fmt.Sprintf("h%d", l.hosts))
	addr = fmt.Sprintf("10.91.0.%d", l.hosts)
	l.plug(t, ns, "eth0", addr+"/16")
	return ns, addr
}

// plug connects the interface dev of a host to this network. A host can be in several networks.
func (l *lan) plug(t *testing.T, ns, dev, addr string) {
	t.Helper()
	l.ports++
	port := fmt.Sprintf("p%d", l.ports)
	ip(t, "-n", ns, "link", "add", dev, "type", "veth", "peer", "name", port, "netns", l.prefix+"-sw")
	ip(t, "-n", l.prefix+"-sw", "link", "set", port, "master", "br0", "up")
	ip(t, "-n", ns, "addr", "add", addr, "dev", dev)
	ip(t, "-n", ns, "link", "set", dev, "up")
	eventually(t, ns+" has its IPv6 route", func() error { // the kernel adds it asynchronously
		return exec.Command("ip", "-n", ns, "-6", "route", "get", "ff02::fb", "oif", dev).Run()
	})
}

// routeMulticast adds a multicast route, for programs that do not choose an interface.
func routeMulticast(t *testing.T, ns string) {
	t.Helper()
	ip(t, "-n", ns, "route", "add", "224.0.0.0/4", "dev", "eth0")
}

// setIPv6 changes an IPv6 setting of all present and future interfaces of a namespace.
func setIPv6(t *testing.T, ns, name, value string) {
	t.Helper()
	for _, which := range []string{"all", "default"} {
		ip(t, "netns", "exec", ns, "sh", "-c", fmt.Sprintf("echo %s > /proc/sys/net/ipv6/conf/%s/%s", value, which, name))
	}
}

// startIn starts an agent in a namespace. RPC uses the next port of 127.0.0.1.
func startIn(t *testing.T, s side, ns, node, addr string, port int, args ...string) *agent {
	t.Helper()
	a := agentIn(s, ns, node, addr, port, args...)
	a.start(t)
	return a
}

// agentIn prepares an agent for startIn.
func agentIn(s side, ns, node, addr string, port int, args ...string) *agent {
	a := &process.Agent{Path: s.path, Node: node, Wrapper: []string{"ip", "netns", "exec", ns}}
	a.Bind, a.RPC = fmt.Sprintf("%s:%d", addr, port), fmt.Sprintf("127.0.0.1:%d", port+1)
	a.Args = append([]string{"agent", "-node=" + node, "-rpc-addr=" + a.RPC, "-log-level=debug"}, args...)
	return &agent{side: s, Agent: a}
}

// inside runs f on a thread in a namespace. Sockets that f opens stay in the namespace. The thread
// returns to its old namespace and keeps running, because its exit would kill the agents that it
// has started.
func inside(t *testing.T, ns string, f func() error) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	there, err := os.Open("/var/run/netns/" + ns)
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		t.Fatalf("entering a network namespace needs root: %v", err)
	}
	err = f()
	if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err) // other tests must not use this thread
	}
	if err != nil {
		t.Fatal(err)
	}
}

func ip(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		t.Fatalf("network namespaces need root and iproute2: ip %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
