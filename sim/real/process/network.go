package process

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
)

// The ports of an agent on a Host.
const (
	GossipPort = 7946
	RPCPort    = 7373
)

// Network is a switch with hosts and without a route to other networks. Each of them is a network
// namespace, so that all networks can have the same addresses. It needs root and iproute2.
//
//	Switch: br0 10.91.255.254/16 ─┬─ first Host:  eth0 10.91.0.1/16
//	                              ├─ second Host: eth0 10.91.0.2/16
//	                              └─ …
//
// The test itself is not connected. Agent.Run starts clients on the agent's host, and Host.Do opens
// sockets on any host, including Switch.
type Network struct {
	Switch *Host

	t            testing.TB
	hosts, ports int // created so far
}

// Host is a network namespace.
type Host struct {
	Name string // of the namespace
	Addr string // IPv4 address; empty after the function NewHost

	t    testing.TB
	port string // of the switch, if it has one for eth0
	sw   *Host
}

// NewNetwork creates a network without hosts.
func NewNetwork(t testing.TB) *Network {
	t.Helper()
	n := &Network{t: t, Switch: NewHost(t)}
	n.Switch.Addr = "10.91.255.254"
	// Without a hardware address of its own, a bridge changes it when a port is added.
	n.Switch.IP("link add br0 address 02:00:00:00:00:01 type bridge",
		"addr add "+n.Switch.Addr+"/16 dev br0", "link set br0 up")
	return n
}

// NewHost creates a host with the next address of the network.
func (n *Network) NewHost() *Host {
	n.t.Helper()
	h := NewHost(n.t)
	h.Addr = fmt.Sprintf("10.91.%d.%d", n.hosts/250, 1+n.hosts%250)
	n.hosts++
	n.Plug(h, "eth0", h.Addr+"/16")
	return h
}

// Plug connects a new interface of h to the network. addr includes the length of the prefix. A host
// can be in several networks.
func (n *Network) Plug(h *Host, device, addr string) {
	n.t.Helper()
	n.ports++
	port := fmt.Sprintf("p%d", n.ports)
	if device == "eth0" {
		h.sw, h.port = n.Switch, port
	}
	n.Switch.IP(fmt.Sprintf("link add %s master br0 up type veth peer name %s netns %s", port, device, h.Name))
	h.IP("addr add "+addr+" dev "+device, "link set "+device+" up")
	if _, err := os.Stat("/proc/sys/net/ipv6"); err == nil {
		Eventually(n.t, h.Name+" has its IPv6 route", func() error { // added asynchronously
			return runQuietly("ip", "-n", h.Name, "-6", "route", "get", "ff02::fb", "oif", device)
		})
	}
}

// NewHost creates a host that has only a loopback interface.
func NewHost(t testing.TB) *Host {
	t.Helper()
	h := &Host{t: t, Name: fmt.Sprintf("serf-%016x", rand.Uint64())}
	if err := runQuietly("ip", "netns", "add", h.Name); err != nil {
		t.Fatalf("network namespaces need root and iproute2: %v", err)
	}
	t.Cleanup(func() { must(t, runQuietly("ip", "netns", "del", h.Name)) })
	// Without duplicate address detection, new IPv6 addresses can be used immediately.
	for _, which := range []string{"all", "default"} {
		if err := h.sysctl("net.ipv6.conf."+which+".accept_dad", "0"); !errors.Is(err, fs.ErrNotExist) {
			must(t, err)
		}
	}
	h.IP("link set lo up")
	return h
}

// NewAgent prepares an agent on h, with GossipPort and RPCPort. A flag -node=, -bind= or -rpc-addr=
// in args replaces the default one.
func (h *Host) NewAgent(path, node string, args ...string) *Agent {
	bind, rpc := net.JoinHostPort(h.Addr, strconv.Itoa(GossipPort)), net.JoinHostPort(h.Addr, strconv.Itoa(RPCPort))
	a := newAgent(path, node, bind, rpc, args)
	a.Host, a.Wrapper = h, h.Wrapper()
	return a
}

// Wrapper returns the command that runs its further arguments on h.
func (h *Host) Wrapper() []string { return []string{"ip", "netns", "exec", h.Name} }

// Do calls f on h and returns its error. Sockets that f opens, but not goroutines that it starts,
// belong to h. Any goroutine can call Do.
func (h *Host) Do(f func() error) error { return inNamespace(h.Name, f) }

// IP runs commands of ip(8) on h, such as "link set eth0 mtu 1300".
func (h *Host) IP(commands ...string) {
	h.t.Helper()
	for _, c := range commands {
		must(h.t, runQuietly("ip", append([]string{"-n", h.Name}, strings.Fields(c)...)...))
	}
}

// Sysctl changes a network setting of h, such as "net.ipv4.ip_forward".
func (h *Host) Sysctl(name, value string) {
	h.t.Helper()
	must(h.t, h.sysctl(name, value))
}

func (h *Host) sysctl(name, value string) error {
	path := "/proc/sys/" + strings.ReplaceAll(name, ".", "/")
	return h.Do(func() error { return os.WriteFile(path, []byte(value), 0) })
}

// Nft runs commands of nft(8) on h, in one transaction.
func (h *Host) Nft(commands ...string) {
	h.t.Helper()
	must(h.t, runQuietly("ip", "netns", "exec", h.Name, "nft", strings.Join(commands, "; ")))
}

// Filter adds rules to the firewall of h. Each one starts with "in" or "out", and continues in the
// syntax of nft(8): "in udp dport 7946 drop".
func (h *Host) Filter(rules ...string) {
	h.t.Helper()
	commands := []string{
		"add table inet faults",
		"add chain inet faults in { type filter hook input priority 0; }",
		"add chain inet faults out { type filter hook output priority 0; }",
	}
	for _, rule := range rules {
		commands = append(commands, "add rule inet faults "+rule)
	}
	h.Nft(commands...)
}

// DropFrom makes h drop all packets from the others.
func (h *Host) DropFrom(others ...*Host) {
	h.t.Helper()
	var rules []string
	for _, o := range others {
		rules = append(rules, "in ip saddr "+o.Addr+" drop")
	}
	h.Filter(rules...)
}

// Heal removes the rules of Filter and DropFrom.
func (h *Host) Heal() {
	h.t.Helper()
	h.Nft("add table inet faults", "flush table inet faults")
}

// SetCarrier plugs in or pulls the cable of eth0.
func (h *Host) SetCarrier(on bool) {
	h.t.Helper()
	state := "down"
	if on {
		state = "up"
	}
	h.sw.IP("link set " + h.port + " " + state)
}

// Readdress replaces the address of eth0 by another one of the network.
func (h *Host) Readdress(addr string) {
	h.t.Helper()
	h.IP("addr del "+h.Addr+"/16 dev eth0", "addr add "+addr+"/16 dev eth0")
	h.Addr = addr
}

// NewInner creates a host behind h, like a container or a computer behind a router. h forwards
// its packets; add rules with Nft to translate their addresses.
func (h *Host) NewInner() *Host {
	h.t.Helper()
	inner := NewHost(h.t)
	inner.Addr = "192.168.7.2"
	h.IP("link add inside type veth peer name eth0 netns "+inner.Name, "addr add 192.168.7.1/24 dev inside", "link set inside up")
	inner.IP("addr add "+inner.Addr+"/24 dev eth0", "link set eth0 up", "route add default via 192.168.7.1")
	h.Sysctl("net.ipv4.ip_forward", "1")
	return inner
}
