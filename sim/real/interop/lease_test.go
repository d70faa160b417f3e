//go:build real

package interop

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/real/process"
)

const (
	bridgeAddr       = "172.17.0.1"
	addressCorrected = "advertised address changed to "
)

// bootWithoutLease gives h a bridge for containers, and takes the address of eth0 away until lease
// is called.
func bootWithoutLease(h *process.Host, prefix, gateway string) (lease func()) {
	h.IP("addr flush dev eth0")
	addLocalNetwork(h, bridgeAddr+"/16")
	return func() { h.IP("addr add "+h.Addr+prefix+" dev eth0", "route add default via "+gateway) }
}

// awaitAddrs waits until all viewers list the members as alive at the addresses of their hosts.
func awaitAddrs(t *testing.T, viewers []*agent, members ...*agent) {
	t.Helper()
	for _, v := range viewers {
		eventually(t, v.Node+" lists the leased addresses", func() error {
			got, err := v.members(t, v.side)
			for _, m := range members {
				if err == nil && (got[m.Node].Addr != m.Bind || got[m.Node].Status != "alive") {
					err = fmt.Errorf("%s is %+v", m.Node, got[m.Node])
				}
			}
			return err
		})
	}
}

func wantNoLine(t *testing.T, a *agent, text string) {
	t.Helper()
	if strings.Contains(a.Log(), text) {
		t.Errorf("%s has logged %q:\n%s", a.Node, text, a.Log())
	}
}

func TestAddressChosenBeforeTheLeaseIsCorrected(t *testing.T) {
	t.Parallel()
	for _, s := range []side{ours, theirs} {
		t.Run("seed of "+s.name, func(t *testing.T) {
			t.Parallel()
			n := process.NewNetwork(t)
			seed, h := startOn(t, s, n.NewHost(), "seed", 7946), n.NewHost()
			lease := bootWithoutLease(h, "/16", n.Switch.Addr)
			// Only the lease causes another attempt within the time of this test.
			web := startOn(t, ours, h, "web", 7946, "-retry-join="+seed.Bind, "-retry-interval=1h")
			web.AwaitLog(t, "EventMemberJoin: web "+bridgeAddr)
			lease()
			web.AwaitLog(t, addressCorrected+h.Addr)
			wantNoLine(t, web, "restart this agent")
			if s.name == ours.name { // the other one protects the name for half a minute
				awaitAddrs(t, []*agent{seed, web}, web)
			}

			// The new address is followed like one of the start.
			h.Readdress("10.91.7.7")
			web.AwaitLog(t, "host address changed to 10.91.7.7")
		})
	}
	// The seed still lists the agent at its leased address, and so acks to the source of each ping.
	t.Run("quick reboot", func(t *testing.T) {
		t.Parallel()
		n := process.NewNetwork(t)
		seed := startOn(t, ours, n.NewHost(), "seed", 7946, "-tolerated-pause=1h")
		h, snapshot := n.NewHost(), "-snapshot="+filepath.Join(t.TempDir(), "snapshot")
		web := startOn(t, ours, h, "web", 7946, "-retry-join="+seed.Bind, snapshot)
		awaitAddrs(t, []*agent{seed}, web)
		lease := bootWithoutLease(h, "/16", n.Switch.Addr)
		web.Kill()
		web.MustStart(t)
		lease()
		web.AwaitLog(t, addressCorrected+h.Addr)
		awaitAddrs(t, []*agent{seed, web}, seed, web)
	})
	// Each agent then knows the other one only at the address of its own bridge.
	t.Run("both hosts", func(t *testing.T) {
		t.Parallel()
		n := process.NewNetwork(t)
		var both []*agent
		for i := range 2 {
			h := n.NewHost()
			lease := bootWithoutLease(h, "/16", n.Switch.Addr)
			both = append(both, startOn(t, ours, h, fmt.Sprint("n", i), 7946))
			lease()
		}
		both[0].MustRun(t, "join", both[1].Bind) // not a seed, which would be contacted again
		awaitAddrs(t, both, both...)
	})
	t.Run("behind NAT", func(t *testing.T) {
		t.Parallel()
		n := process.NewNetwork(t)
		seed, router := startOn(t, ours, n.NewHost(), "seed", 7946), n.NewHost()
		inner := router.NewInner()
		router.Nft("add table ip nat", "add chain ip nat out { type nat hook postrouting priority 100; }",
			"add rule ip nat out oif eth0 masquerade")
		lease := bootWithoutLease(inner, "/24", "192.168.7.1")
		a := startOn(t, ours, inner, "inner", 7946, "-retry-join="+seed.Bind)
		lease()
		a.AwaitLog(t, addressCorrected+inner.Addr)
	})
}

func TestConfiguredAddressIsNotCorrected(t *testing.T) {
	t.Parallel()
	n := process.NewNetwork(t)
	seed, h := startOn(t, ours, n.NewHost(), "seed", 7946), n.NewHost()
	lease := bootWithoutLease(h, "/16", n.Switch.Addr)
	lease()
	web := startOn(t, ours, h, "web", 7946, "-join="+seed.Bind, "-advertise="+bridgeAddr)
	web.AwaitLog(t, "is not reachable from")
	wantNoLine(t, web, addressCorrected)
}

// A VPN takes the default route, and brings a member that cannot reach the local network.
func TestAddressThatMembersUseSurvivesAVPN(t *testing.T) {
	t.Parallel()
	for _, contact := range []string{"joins", "is joined", "learns of the neighbor through the VPN"} {
		t.Run(contact, func(t *testing.T) {
			t.Parallel()
			lan, vpn := process.NewNetwork(t), process.NewNetwork(t)
			h, near, far := lan.NewHost(), lan.NewHost(), process.NewHost(t)
			a, neighbor := startOn(t, ours, h, "a", 7946), startOn(t, ours, near, "neighbor", 7946)
			vpn.Plug(far, "eth0", "192.168.1.3/24")
			remote := startOn(t, ours, far, "remote", 7946)
			switch contact {
			case "joins":
				a.MustRun(t, "join", neighbor.Bind)
			case "is joined":
				neighbor.MustRun(t, "join", a.Bind)
			default:
				vpn.Plug(near, "tun0", "192.168.1.2/24")
				neighbor.MustRun(t, "join", "192.168.1.3")
			}
			vpn.Plug(h, "tun0", "192.168.1.1/24")
			h.IP("route add default via 192.168.1.3")
			remote.MustRun(t, "join", "192.168.1.1")
			a.AwaitLog(t, "is not reachable from 192.168.1.3")
			wantNoLine(t, a, addressCorrected)
		})
	}
}
