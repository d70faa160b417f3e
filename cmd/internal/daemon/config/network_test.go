package config

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"serf/agent/shared/hostaddr"
	"serf/sim/testutil"
)

// absentNetwork is reserved for documentation, so no host has an address in it.
const absentNetwork = "198.51.100.128/25"

func withAddresses(bind, iface, advertise string) Config {
	c := Default()
	c.NodeName, c.Bind, c.Interface, c.Advertise = "web1", bind, iface, advertise
	return c
}

// needIPv4First skips the rest of the test unless the first address of an interface is always an
// IPv4 address.
func needIPv4First(t *testing.T, name string) {
	t.Helper()
	testutil.NeedFeature(t, "a fixed order of addresses", testutil.ProbeIPv4First(name))
}

func TestAdvertisedNetworkReachesTheAgent(t *testing.T) {
	for _, c := range []Config{
		withAddresses("0.0.0.0:7000", "", "127.0.0.0/24"),
		withAddresses("127.0.0.1:7000", "", "127.0.0.0/24"),
		withAddresses("0.0.0.0:7000", loopback(t), "127.0.0.0/24"),
	} {
		if c.Interface != "" {
			needIPv4First(t, c.Interface)
		}
		r, err := c.Resolve()
		testutil.Require(t, err)
		testutil.Want(t, "resolved address", r.Advertise.String(), "127.0.0.1:7000")
		cfg, err := c.Agent(r, nil, nil)
		testutil.Require(t, err)
		testutil.Want(t, "network", cfg.AdvertiseNetwork.String(), c.Advertise)
		testutil.Want(t, "fixed address", cfg.Cluster.Swim.Advertise, netip.AddrPort{})
		testutil.Require(t, c.Check())
		testutil.Require(t, c.MissingAddress())
		testutil.WantList(t, "warnings", append(c.AdvertiseWarnings(), textsOf(c.InputWarnings())...))
	}
}

func TestNetworkWithoutAnAddressIsOnlyAWarning(t *testing.T) {
	const want = "no address in the network " + absentNetwork
	for _, bind := range []string{"0.0.0.0", "0.0.0.0:7000", ":7000", "[::]", "[::]:7000"} {
		c := withAddresses(bind, "", absentNetwork)
		testutil.Require(t, c.Check())
		if got := c.AdvertiseWarnings(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("%s: got the warnings %q, want one with %q", bind, got, want)
		}
		if err := c.MissingAddress(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the start waits for %v, want %q", bind, err, want)
		}
	}
}

// The key "interface" takes the first address of an interface. If that is not the address in the
// advertised network, the start would fail with the advised name.
func TestOnlyAnInterfaceThatSelectsTheAddressIsAdvised(t *testing.T) {
	needIPv4First(t, loopback(t))
	lo, err := net.InterfaceByName(loopback(t))
	testutil.Require(t, err)
	for _, tt := range []struct {
		what, bind, addr string
		want             []string
	}{
		{"first address", "0.0.0.0", "127.0.0.1/8", []string{lo.Name}},
		{"later address", "0.0.0.0", "10.19.0.3/16", nil},
		{"bound to another address", "127.0.0.1", "10.19.0.3/16", nil},
		{"bound to all of IPv6", "[::]", "127.0.0.1/8", nil},
	} {
		addrs := hostaddr.List{{Prefix: netip.MustParsePrefix(tt.addr), Interface: lo}}
		testutil.WantList(t, tt.what, withAddresses(tt.bind, "", "").interfacesSelecting(addrs), tt.want...)
	}
}

func TestNetworkWithoutItsLengthIsAWarning(t *testing.T) {
	testutil.NeedLinuxLoopback(t)
	for _, advertise := range []string{"127.0.0.0", "127.0.0.0:7000"} {
		c := withAddresses("0.0.0.0", "", advertise)
		testutil.Require(t, c.Check())
		if got := c.AdvertiseWarnings(); len(got) != 1 || !strings.HasSuffix(got[0], " 127.0.0.0/8") {
			t.Errorf("%s: got the warnings %q, want one that names the network", advertise, got)
		}
	}
	// The last one stands for the outer address of a NAT device.
	for _, advertise := range []string{"", "localhost", "127.0.0.1", "127.0.0.4", "198.51.100.128"} {
		testutil.WantList(t, "warnings for "+advertise, withAddresses("0.0.0.0", "", advertise).AdvertiseWarnings())
	}
}

func TestMistakesWithNetworksNameTheRemedy(t *testing.T) {
	lo := loopback(t)
	for _, tt := range []struct{ bind, iface, advertise, want string }{
		{"10.0.0.0/24", "", "", "hint: remove 'bind' (-bind), and specify the network with 'advertise' (-advertise=10.0.0.0/24)"},
		{"10.0.0.0/24", "", "10.0.0.0/24", "hint: remove 'bind' (-bind), because 'advertise' (-advertise) already specifies"},
		{"0.0.0.0", "10.0.0.5/24", "10.0.0.0/24", "hint: remove 'interface' (-iface), because"},
		{"fd00::/64", "", "", "(-advertise=fd00::/64)"},
		{"0.0.0.0", "10.0.0.5/24", "", "hint: remove 'interface' (-iface), and specify the network with 'advertise' (-advertise=10.0.0.0/24)"},
		{"0.0.0.0", "10.0.0.5", "", "hint: specify an address with 'bind'"},
		{"127.0.0.1", "", absentNetwork, "listens only on 127.0.0.1, which is not in the network " + absentNetwork},
		{"0.0.0.0", "", "10.0.0.0/24:7946", "hint: remove the port"},
		{"0.0.0.0", "", "10.0.0.5/24", "hint: write 10.0.0.0/24 for the whole network, or 10.0.0.5 for this one address"},
		{"0.0.0.0", "", "fd00::5/64", "or [fd00::5] for this one address"},
		{"0.0.0.0", "", "10.0.0.0/33", `"10.0.0.0/33" is not a network`},
		{"0.0.0.0", "", "10.0.0.0/255.255.255.0", "want a form such as 10.0.0.0/24"},
		{"0.0.0.0", "", "10.0.0.0/24,10.1.0.0/24", "is not a network"},
		{"0.0.0.0", "", "[fd00::]/64", "fd00::/64"},
		{"0.0.0.0", "", "fe80::/64", "link-local"},
		{"0.0.0.0", "", "224.0.0.0/4", "multicast"},
		{"0.0.0.0", "", "::ffff:10.0.0.0/120", "want a value such as 10.0.0.0/24"},
		{"0.0.0.0", lo, absentNetwork, "listens only on 127.0.0.1"},
	} {
		if tt.iface == lo {
			needIPv4First(t, lo)
		}
		c := withAddresses(tt.bind, tt.iface, tt.advertise)
		if err := c.Check(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: got %v", tt, err)
		}
		if err := c.MissingAddress(); err != nil {
			t.Errorf("%v: the start waits for %v", tt, err)
		}
	}
}
