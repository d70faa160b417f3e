//go:build real

package interop

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/transport"
)

// transportIn returns a transport on a host, on a free port of all addresses.
func transportIn(t *testing.T, h *process.Host) *transport.Net {
	t.Helper()
	var n *transport.Net
	mustSucceed(t, h.Do(func() (err error) {
		n, err = transport.Listen(transport.Config{Bind: netip.MustParseAddrPort("[::]:0")})
		return err
	}))
	t.Cleanup(func() { _ = n.Close() })
	return n
}

// TestRecreatedInterfaceCarriesLinkLocalTraffic removes an interface and creates it again, as a VPN
// or container does.
func TestRecreatedInterfaceCarriesLinkLocalTraffic(t *testing.T) {
	t.Parallel()
	h1, h2 := process.NewHost(t), process.NewHost(t)
	from, to := transportIn(t, h1), transportIn(t, h2)
	target := netip.AddrPortFrom(netip.MustParseAddr("fe80::2%v0"), to.LocalAddr().Port())
	for i := range 3 {
		h1.IP("link add v0 type veth peer name v0 netns " + h2.Name)
		for j, h := range []*process.Host{h1, h2} {
			h.IP("link set v0 addrgenmode none up")
			h.IP(fmt.Sprintf("addr add fe80::%d/64 dev v0 nodad", j+1))
		}
		text := fmt.Appendf(nil, "packet %d", i)
		// The kernel adds the route asynchronously.
		eventually(t, "a packet can be sent", func() error {
			_, err := from.WriteBatch([]transport.Outgoing{{To: target, Data: text}})
			return err
		})
		b := transport.NewBatch(0)
		defer time.AfterFunc(convergeTimeout, func() { _ = to.Close() }).Stop()
		if err := to.ReadBatch(b); err != nil {
			t.Fatalf("%s has not arrived within %v: %v", text, convergeTimeout, err)
		}
		if !bytes.Equal(b.Packets[0].Data, text) {
			t.Fatalf("got %q, want %q", b.Packets[0].Data, text)
		}
		if got := b.Packets[0].From.Addr().String(); got != "fe80::1%v0" {
			t.Errorf("packet %d came from %s, want fe80::1%%v0", i, got)
		}
		mustSucceed(t, h1.Do(func() error {
			conn, err := from.Dial(t.Context(), target)
			if err == nil {
				_ = conn.Close()
			}
			return err
		}))
		h1.IP("link del v0")
	}
}

// TestOneIPv6NetworkCannotUseAllStreams opens as many streams as possible from the addresses of one
// host.
func TestOneIPv6NetworkCannotUseAllStreams(t *testing.T) {
	t.Parallel()
	h := process.NewHost(t)
	n := transportIn(t, h)
	dial := func(from string) (net.Conn, error) {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		return d.Dial("tcp", fmt.Sprintf("[::1]:%d", n.LocalAddr().Port()))
	}
	accepted := make(chan net.Conn, transport.StreamsMax)
	go func() {
		defer close(accepted)
		for {
			conn, err := n.Accept()
			if err != nil {
				return
			}
			accepted <- conn
		}
	}()
	for i := range 4 {
		h.IP(fmt.Sprintf("addr add fd00::%d/64 dev lo nodad", i+1))
	}
	h.IP("addr add fd00:0:0:1::1/64 dev lo nodad")
	mustSucceed(t, h.Do(func() error {
		for i := range transport.StreamsMax {
			conn, err := dial(fmt.Sprintf("fd00::%d", i%4+1))
			if err != nil {
				return err
			}
			t.Cleanup(func() { _ = conn.Close() })
		}
		conn, err := dial("fd00:0:0:1::1")
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
		}
		return err
	}))
	var last net.Conn
	for i := range transport.StreamsPerSourceMax + 1 {
		select {
		case last = <-accepted:
		case <-time.After(convergeTimeout):
			t.Fatalf("only %d streams were accepted: %+v", i, n.Stats())
		}
	}
	if got := transport.RemoteAddr(last).Addr().String(); got != "fd00:0:0:1::1" {
		t.Errorf("one more stream from %s was accepted", got)
	}
}

// TestNewAddressIsAnnounced changes the address of a host. With ip_nonlocal_bind, a successful bind
// does not prove that the host has the address.
func TestNewAddressIsAnnounced(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ family, setting, bind, old, new string }{
		{"IPv4", "net.ipv4", "0.0.0.0", "10.81.0.1/24", "10.81.0.7/24"},
		{"IPv6", "net.ipv6", "[::]", "fd81::1/64", "fd81::7/64"},
	} {
		for _, nonlocal := range []string{"0", "1"} {
			t.Run(tt.family+" with ip_nonlocal_bind="+nonlocal, func(t *testing.T) {
				t.Parallel()
				h := process.NewHost(t)
				h.Sysctl(tt.setting+".ip_nonlocal_bind", nonlocal)
				h.IP("link add eth0 type veth peer name eth1", "link set eth0 up", "link set eth1 up")
				h.IP("addr add " + tt.old + " dev eth0")
				a := startOn(t, ours, h, "n1", 7946, "-bind="+tt.bind)
				h.IP("addr del " + tt.old + " dev eth0")
				h.IP("addr add " + tt.new + " dev eth0")
				before, _, _ := strings.Cut(tt.old, "/")
				after, _, _ := strings.Cut(tt.new, "/")
				a.AwaitLog(t, fmt.Sprintf("host address changed to %s (was %s)", after, before))
			})
		}
	}
}

// TestPublicAddressIsUsedWithoutPrivateOne starts two hosts without private addresses.
func TestPublicAddressIsUsedWithoutPrivateOne(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	var all []*agent
	for i := range 2 {
		h := l.NewHost()
		public := fmt.Sprintf("203.0.113.%d", i+1)
		h.IP("addr del " + h.Addr + "/16 dev eth0")
		h.IP("addr add " + public + "/24 dev eth0")
		all = append(all, startOn(t, ours, h, fmt.Sprintf("n%d", i+1), 7946, "-retry-join=203.0.113.1",
			"-encrypt=MDEyMzQ1Njc4OWFiY2RlZg=="))
		all[i].AwaitLog(t, "[WARN] agent: this host has only public addresses: members reach this agent at "+public)
	}
	awaitMembers(t, all, map[string]string{"n1": "alive", "n2": "alive"})
}

// TestStartWaitsForTheAddressOfTheHost assigns an address when the agent has already been started,
// as DHCP does at boot.
func TestStartWaitsForTheAddressOfTheHost(t *testing.T) {
	t.Parallel()
	for arg, timeout := range map[string]string{"-bind=10.91.7.7": "10s", "-iface=eth0": "1m0s", "-bind=0.0.0.0": "1m0s", "-bind=[fd91::7]": "10s"} {
		t.Run(arg, func(t *testing.T) {
			t.Parallel()
			l := process.NewNetwork(t)
			h := l.NewHost()
			h.IP("addr del " + h.Addr + "/16 dev eth0")
			a := agentOn(ours, h, "n1", 7946, arg)
			a.Launch(t)
			a.AwaitLog(t, "==> Waiting up to "+timeout+" for an address: ")
			h.IP("addr add 10.91.7.7/16 dev eth0")
			h.IP("addr add fd91::7/64 dev eth0")
			mustSucceed(t, a.AwaitReady(t.Context()))
		})
	}
}

// TestPublicAddressStaysAfterAVPNIsInstalled restarts a member whose host has got a private address.
func TestPublicAddressStaysAfterAVPNIsInstalled(t *testing.T) {
	t.Parallel()
	l := process.NewNetwork(t)
	var all []*agent
	for i := range 2 {
		h := l.NewHost()
		h.IP("addr del "+h.Addr+"/16 dev eth0", fmt.Sprintf("addr add 203.0.113.%d/24 dev eth0", i+1))
		all = append(all, startOn(t, ours, h, fmt.Sprintf("n%d", i+1), 7946, "-retry-join=203.0.113.1",
			"-encrypt=MDEyMzQ1Njc4OWFiY2RlZg==", "-snapshot="+t.TempDir()+"/snapshot", "-rejoin"))
	}
	awaitMembers(t, all, map[string]string{"n1": "alive", "n2": "alive"})
	a := all[1]
	_, err := a.Stop(os.Interrupt, process.Timeout)
	mustSucceed(t, err)
	a.Host.IP("addr add 10.8.0.2/24 dev eth0")
	a.MustStart(t)
	if got := a.MustRun(t, "members", "-name=n2", "-columns=ip"); got != "203.0.113.2\n" {
		t.Errorf("the agent announces %q, want its public address", got)
	}
}
