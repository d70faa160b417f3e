//go:build real

package interop

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"serf/sim/real/process"
)

// TestAgentsFindEachOtherByMDNS starts agents with -discover and without a join address.
func TestAgentsFindEachOtherByMDNS(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	h1, h2 := l.NewHost(), l.NewHost()
	n1 := startOn(t, ours, h1, "n1", 7946, "-discover=x", "-iface=eth0")
	// Two further agents and one of another cluster share the second host, and port 5353 there.
	n2 := startOn(t, ours, h2, "n2", 7946, "-discover=x", "-iface=eth0")
	n3 := startOn(t, ours, h2, "n3", 7950, "-discover=x", "-iface=eth0", "-bind="+h2.Addr+":7950")
	other := startOn(t, ours, h2, "other", 7960, "-discover=X", "-iface=eth0", "-bind="+h2.Addr+":7960")
	awaitMembers(t, []*agent{n1, n2, n3}, map[string]string{"n1": "alive", "n2": "alive", "n3": "alive"})
	for _, line := range []string{"[INFO] agent: Starting mDNS listener on interface eth0", "                   mDNS cluster: x"} {
		if !strings.Contains(n1.Log(), line) {
			t.Errorf("n1 does not print %q", line)
		}
	}
	eventually(t, "two polls find no agent", func() error {
		if strings.Count(other.Log(), "[DEBUG] agent.mdns: No new hosts found (0 responded)") < 2 {
			return fmt.Errorf("log:\n%s", other.Log())
		}
		return nil
	})
	awaitMembers(t, []*agent{other}, map[string]string{"other": "alive"})
	for _, a := range []*agent{n1, n2, n3, other} {
		if slices.Contains(joins(a.Log()), a.Bind) {
			t.Errorf("%s joins itself", a.Node)
		}
	}
}

// TestDiscoveryWorksByOneFamily takes away IPv6, or the route for IPv4 multicast.
func TestDiscoveryWorksByOneFamily(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		args   []string
		ipv6   bool
		broken string // expected log text; empty expects no error
	}{
		{"no IPv6", []string{"-iface=eth0"}, false, "IPv6 failed, retrying"},
		{"IPv6 not wanted", []string{"-iface=eth0", "-mdns-disable-ipv6"}, false, ""},
		{"no route for IPv4", nil, true, ""},
		{"IPv4 not wanted", []string{"-mdns-iface=eth0", "-mdns-disable-ipv4"}, true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			l := process.NewNetwork(t)
			var all []*agent
			for i := range 2 {
				h := l.NewHost()
				if !tt.ipv6 {
					h.Sysctl("net.ipv6.conf.all.disable_ipv6", "1")
				}
				all = append(all, startOn(t, ours, h, fmt.Sprintf("n%d", i+1), 7946, append([]string{"-discover=x", "-bind=" + h.Addr}, tt.args...)...))
			}
			awaitMembers(t, all, map[string]string{"n1": "alive", "n2": "alive"})
			for _, a := range all {
				if got := strings.Contains(a.Log(), "failed, retrying"); got != (tt.broken != "") || !strings.Contains(a.Log(), tt.broken) {
					t.Errorf("%s: trouble in the log: %v, want %q:\n%s", a.Node, got, tt.broken, a.Log())
				}
			}
		})
	}
}

// TestDiscoveryUsesAllInterfaces starts an agent in two networks, which finds the agents of both.
func TestDiscoveryUsesAllInterfaces(t *testing.T) {
	t.Parallel()
	l1, l2 := process.NewNetwork(t), process.NewNetwork(t)
	h1 := l1.NewHost()
	h2 := process.NewHost(t)
	l2.Plug(h2, "eth0", "10.92.0.2/16")
	h2.IP("route add 10.91.0.0/16 dev eth0")
	both := l1.NewHost()
	l2.Plug(both, "eth1", "10.92.0.1/16")
	all := []*agent{
		startOn(t, ours, h1, "n1", 7946, "-discover=x", "-bind="+h1.Addr),
		startOn(t, ours, h2, "n2", 7946, "-discover=x", "-bind=10.92.0.2"),
	}
	all = append(all, startOn(t, ours, both, "both", 7946, "-discover=x"))
	eventually(t, "the agent in both networks sees both others", func() error {
		members, err := all[2].members(t, ours)
		if err == nil && len(members) != 3 {
			err = fmt.Errorf("%d members, want 3", len(members))
		}
		return err
	})
}

// TestDiscoveryUsesTheAnnouncedInterface gives two hosts an interface that looks like that of a
// container: it has a link-local address, or follows many bridges.
func TestDiscoveryUsesTheAnnouncedInterface(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		prefix  string
		bridges int
	}{
		"link-local":               {"169.254.3.", 0},
		"link-local with a bridge": {"169.254.3.", 1},
		"after many bridges":       {"10.91.0.", 17},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := startWithBridges(t, tt.prefix, tt.bridges)
			awaitMembers(t, all, map[string]string{"n1": "alive", "n2": "alive"})
		})
	}
}

func TestDiscoveryUsesOnlyAConfiguredInterface(t *testing.T) {
	t.Parallel()
	n2 := startWithBridges(t, "169.254.3.", 1, "-mdns-iface=docker0")[1]
	n2.AwaitLog(t, "No new hosts found (0 responded)")
	awaitMembers(t, []*agent{n2}, map[string]string{"n2": "alive"})
}

// startWithBridges starts two agents with -discover. Each host has bridges that lead nowhere, and
// then the interface eth0, whose address begins with prefix.
func startWithBridges(t *testing.T, prefix string, bridges int, args ...string) (all []*agent) {
	t.Helper()
	l := process.NewNetwork(t)
	for _, n := range []string{"1", "2"} {
		h := process.NewHost(t)
		for i := range bridges {
			h.IP(fmt.Sprintf("link add docker%d up type bridge", i), fmt.Sprintf("addr add 172.17.%d.1/24 dev docker%[1]d", i))
		}
		h.Addr = prefix + n
		l.Plug(h, "eth0", h.Addr+"/16")
		all = append(all, startOn(t, ours, h, "n"+n, 7946, append([]string{"-discover=x", "-bind=" + h.Addr}, args...)...))
	}
	return all
}

// sharing opens a port that other programs can open too, as Avahi does.
var sharing = net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
	var err error
	controlErr := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
	return errors.Join(controlErr, err)
}}

// firewalledHost returns a host that accepts only the ports that the manual names.
func firewalledHost(l *process.Network) *process.Host {
	h := l.NewHost()
	h.IP("route add 224.0.0.0/4 dev eth0") // with -iface Debian's serf crashes
	h.Filter("in iif lo accept", "in meta l4proto { icmp, igmp, ipv6-icmp } accept", "in ct state established,related accept",
		"in tcp dport 7946 accept", "in udp dport { 7946, 5353 } accept", "in drop")
	return h
}

// TestDiscoveryWorksBehindAFirewall starts an agent after the polls of another one, so that only the
// new agent can find the other soon.
func TestDiscoveryWorksBehindAFirewall(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		first    side
		args     []string // of the new agent
		hasAvahi bool
	}{
		"IPv4":       {ours, []string{"-mdns-disable-ipv6"}, false},
		"IPv6":       {ours, []string{"-mdns-disable-ipv4"}, false},
		"with Avahi": {ours, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := process.NewNetwork(t)
			h1, h2 := firewalledHost(l), firewalledHost(l)
			for _, network := range []string{"udp4", "udp6"} {
				if tt.hasAvahi {
					var other net.PacketConn
					mustSucceed(t, h2.Do(func() (err error) {
						other, err = sharing.ListenPacket(t.Context(), network, ":5353")
						return err
					}))
					defer other.Close()
				}
			}
			n1 := startOn(t, tt.first, h1, "n1", 7946, "-discover=x", "-bind="+h1.Addr)
			eventually(t, "n1 has polled", func() error {
				if log := n1.Log(); strings.Count(log, "No new hosts found") < 2 && !strings.Contains(log, "agent.mdns: Joined 1 hosts") {
					return fmt.Errorf("log:\n%s", log)
				}
				return nil
			})
			n2 := startOn(t, ours, h2, "n2", 7946, append([]string{"-discover=x", "-bind=" + h2.Addr}, tt.args...)...)
			n2.AwaitLog(t, "agent.mdns: Joined 1 hosts")
			awaitMembers(t, []*agent{n1, n2}, map[string]string{"n1": "alive", "n2": "alive"})
		})
	}
}

// TestDiscoveryLeavesUnicastPacketsToOthers starts two agents on hosts with a program such as
// Avahi, which listens on all addresses.
func TestDiscoveryLeavesUnicastPacketsToOthers(t *testing.T) {
	t.Parallel()
	for network, to := range map[string]string{"udp4": "10.91.0.1:5353", "udp6": "[fd91::1]:5353"} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			l := process.NewNetwork(t)
			h := l.NewHost()
			h.IP("addr add fd91::1/64 dev eth0")
			var other, sender net.PacketConn
			mustSucceed(t, h.Do(func() (err error) {
				if other, err = sharing.ListenPacket(t.Context(), network, ":5353"); err == nil {
					sender, err = net.ListenPacket(network, ":0")
				}
				return err
			}))
			defer other.Close()
			defer sender.Close()
			for i := range 2 {
				port := 7946 + 10*i
				startOn(t, ours, h, fmt.Sprintf("n%d", i), port, "-discover=x", fmt.Sprintf("-bind=%s:%d", h.Addr, port))
			}
			target := net.UDPAddrFromAddrPort(netip.MustParseAddrPort(to))
			buf := make([]byte, 9000)
			for i := range 20 {
				text := fmt.Sprint("packet ", i)
				if _, err := sender.WriteTo([]byte(text), target); err != nil {
					t.Fatal(err)
				}
				_ = other.SetReadDeadline(time.Now().Add(convergeTimeout))
				for got := ""; got != text; { // questions of the agents come, too
					n, _, err := other.ReadFrom(buf)
					if err != nil {
						t.Fatalf("%s went to an agent: %v", text, err)
					}
					got = string(buf[:n])
				}
			}
		})
	}
}

// TestDiscoveryAnswersOtherClients asks as dig does, from any port, and as Avahi does, from port
// 5353.
func TestDiscoveryAnswersOtherClients(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	h1, h2 := l.NewHost(), l.NewHost()
	a := startOn(t, ours, h1, "n1", 7946, "-discover=x", "-bind="+h1.Addr)
	group := &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}
	question := dnsmessage.Question{Name: dnsmessage.MustNewName("_serf_x._tcp.local."), Type: dnsmessage.TypePTR, Class: dnsmessage.ClassINET}
	packet, err := (&dnsmessage.Message{ID: 0x1234, Questions: []dnsmessage.Question{question}}).Pack()
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		client      string
		id          uint16
		questions   int
		destination string
	}{{"dig", 0x1234, 1, "10.91.0.2"}, {"avahi", 0, 0, "224.0.0.251"}} {
		c := mdnsClient(t, h2, tt.client == "avahi")
		asked := time.Now()
		if _, err := c.WriteTo(packet, nil, group); err != nil {
			t.Fatal(err)
		}
		m, control, from := nextAnswer(t, c)
		if m.ID != tt.id || len(m.Questions) != tt.questions || len(m.Answers) != 4 || from != h1.Addr+":5353" ||
			control.Dst.String() != tt.destination || control.TTL != 255 {
			t.Errorf("%s: got an answer from %s to %v with TTL %d, ID %#x, %d questions and %d answers, want %+v",
				tt.client, from, control.Dst, control.TTL, m.ID, len(m.Questions), len(m.Answers), tt)
		}
		if took := time.Since(asked); took < 20*time.Millisecond {
			t.Errorf("%s: got an answer after %v, want a random delay", tt.client, took)
		}
	}
	c := mdnsClient(t, h2, true)
	a.must(t, ours, "leave")
	if m, _, _ := nextAnswer(t, c); len(m.Answers) != 1 || m.Answers[0].Header.TTL != 0 {
		t.Errorf("after a leave: got %v, want a goodbye", m.Answers)
	}
}

// mdnsClient returns a socket in a namespace from which questions go to the network of eth0. With
// group it also receives what is sent to all.
func mdnsClient(t *testing.T, h *process.Host, group bool) *ipv4.PacketConn {
	t.Helper()
	var c *ipv4.PacketConn
	mustSucceed(t, h.Do(func() error {
		on, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		var conn *net.UDPConn
		if group {
			conn, err = net.ListenMulticastUDP("udp4", on, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353})
		} else {
			conn, err = net.ListenUDP("udp4", nil)
		}
		if err != nil {
			return err
		}
		t.Cleanup(func() { _ = conn.Close() })
		c = ipv4.NewPacketConn(conn)
		return errors.Join(c.SetMulticastInterface(on), c.SetControlMessage(ipv4.FlagDst|ipv4.FlagTTL, true))
	}))
	return c
}

// nextAnswer returns the next answer that comes.
func nextAnswer(t *testing.T, c *ipv4.PacketConn) (m dnsmessage.Message, control *ipv4.ControlMessage, from string) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(convergeTimeout))
	buf := make([]byte, 9000)
	for {
		n, control, from, err := c.ReadFrom(buf)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Unpack(buf[:n]); err != nil {
			t.Fatal(err)
		}
		if m.Response {
			return m, control, from.String()
		}
	}
}

// TestDiscoveryMixesWithDebiansSerf lets each side find the other.
func TestDiscoveryMixesWithDebiansSerf(t *testing.T) {
	t.Parallel()
	for _, sides := range [][2]side{{ours, theirs}, {theirs, ours}} {
		t.Run(sides[1].name+" finds", func(t *testing.T) {
			t.Parallel()
			l := process.NewNetwork(t)
			var all []*agent
			for i, s := range sides {
				h := l.NewHost()
				h.IP("route add 224.0.0.0/4 dev eth0") // with -iface Debian's serf crashes
				all = append(all, startOn(t, s, h, s.name, 7946, "-discover=x", "-bind="+h.Addr))
				eventually(t, s.name+" has polled", func() error {
					if i == 0 && s == ours && !strings.Contains(all[0].Log(), "No new hosts found") {
						return fmt.Errorf("log:\n%s", all[0].Log())
					}
					if i == 0 && s == theirs && !strings.Contains(all[0].Log(), "agent.mdns: Joined 1 hosts") {
						return fmt.Errorf("log:\n%s", all[0].Log())
					}
					return nil
				})
			}
			awaitMembers(t, all, map[string]string{"ours": "alive", "theirs": "alive"})
			finder, found := all[1], all[0]
			if log := finder.Log(); !strings.Contains(log, "agent.mdns: Joined") || !strings.Contains(log, found.Bind) {
				t.Errorf("%s did not join %s by itself:\n%s", finder.name, found.name, log)
			}
		})
	}
}

// TestDiscoverySurvivesAFlood adds a host that sends 10,000 packets for each query: addresses
// without an agent, the address of the querier, and invalid packets.
func TestDiscoverySurvivesAFlood(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	h1, h2, hostile := l.NewHost(), l.NewHost(), l.NewHost()
	floods := flood(t, hostile, h1.Addr)
	n1 := startOn(t, ours, h1, "n1", 7946, "-discover=x", "-iface=eth0")
	eventually(t, "n1 was flooded", func() error {
		if floods.Load() == 0 {
			return fmt.Errorf("no question came")
		}
		return nil
	})
	n2 := startOn(t, ours, h2, "n2", 7946, "-discover=x", "-iface=eth0")
	awaitMembers(t, []*agent{n1, n2}, map[string]string{"n1": "alive", "n2": "alive"})
	eventually(t, "the joins are logged", func() error {
		if len(joins(n1.Log()+n2.Log())) == 0 {
			return errors.New("neither log has one")
		}
		return nil
	})
	for _, a := range []*agent{n1, n2} {
		log := a.Log()
		tried := joins(log)
		// In up to three polls, an agent tries 8 addresses from one source, and the other agent.
		if len(tried) > 3*8+2 {
			t.Errorf("%s joined %d addresses", a.Node, len(tried))
		}
		if slices.Contains(tried, a.Bind) {
			t.Errorf("%s joined itself", a.Node)
		}
		if kib := a.memory(t, "VmRSS"); kib > 40<<10 {
			t.Errorf("%s: %d KiB resident", a.Node, kib)
		}
		if strings.Contains(log, "panic") {
			t.Errorf("%s panicked", a.Node)
		}
	}
}

// joins returns the addresses that an agent joined, by its log.
func joins(log string) []string {
	var addrs []string
	for _, m := range regexp.MustCompile(`agent: joining: \[(.*)\]`).FindAllStringSubmatch(log, -1) {
		addrs = append(addrs, strings.Fields(m[1])...)
	}
	return addrs
}

// flood answers every query in a namespace and counts the queries.
func flood(t *testing.T, h *process.Host, victim string) *atomic.Int64 {
	t.Helper()
	group := &net.UDPAddr{IP: net.IPv4(224, 0, 0, 251), Port: 5353}
	var conn *net.UDPConn
	mustSucceed(t, h.Do(func() error {
		on, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		conn, err = net.ListenMulticastUDP("udp4", on, group)
		return err
	}))
	var count atomic.Int64
	done := make(chan struct{})
	t.Cleanup(func() {
		_ = conn.Close()
		<-done
	})
	go func() {
		defer close(done)
		buf := make([]byte, 9000)
		for {
			_, from, err := conn.ReadFromUDP(buf)
			if err != nil {
				return
			}
			for i := range 10_000 {
				// The test does not need all of them.
				_, _ = conn.WriteToUDP(hostileAnswer(i, h.Addr, victim), from)
			}
			count.Add(1)
		}
	}()
	return &count
}

// hostileAnswer returns an answer with an unused address or the address of victim, or an invalid
// packet.
func hostileAnswer(i int, addr, victim string) []byte {
	if i%3 == 1 {
		addr = victim
	}
	name := dnsmessage.MustNewName("_serf_x._tcp.local.")
	instance := dnsmessage.MustNewName(fmt.Sprintf("h%d._serf_x._tcp.local.", i))
	header := func(name dnsmessage.Name, t dnsmessage.Type) dnsmessage.ResourceHeader {
		return dnsmessage.ResourceHeader{Name: name, Type: t, Class: dnsmessage.ClassINET, TTL: 120}
	}
	m := dnsmessage.Message{Response: true, Answers: []dnsmessage.Resource{
		{Header: header(name, dnsmessage.TypePTR), Body: &dnsmessage.PTRResource{PTR: instance}},
		{Header: header(instance, dnsmessage.TypeSRV), Body: &dnsmessage.SRVResource{Port: uint16(10_000 + i), Target: instance}},
		{Header: header(instance, dnsmessage.TypeA), Body: &dnsmessage.AResource{A: [4]byte(net.ParseIP(addr).To4())}},
		{Header: header(instance, dnsmessage.TypeTXT), Body: &dnsmessage.TXTResource{TXT: []string{"x"}}},
	}}
	b, err := m.Pack()
	if err != nil {
		return nil
	}
	if i%3 == 2 {
		for j := range b[i%12:] {
			b[i%12+j] ^= byte(i + j)
		}
	}
	return b
}
