package agent

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"

	"serf/sim/testutil"
)

const (
	publicHost = "ip link set lo up && ip link add eth0 type veth peer name peer && " +
		"ip addr add 203.0.113.1/24 dev eth0 && ip link set peer up && ip link set eth0 up"
	mixedHost = publicHost + " && ip addr add 10.0.0.1/24 dev eth0"
)

func configAt(name, bind string) Config {
	cfg := Default(name)
	cfg.Bind = netip.MustParseAddrPort(bind)
	return cfg
}

func startOnHost(t *testing.T, cfg Config) *Agent {
	t.Helper()
	a, err := Start(cfg)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = a.Shutdown() })
	return a
}

// joinAt makes a join the port of seed at ip. The kernel takes ip as the source too.
func joinAt(t *testing.T, a, seed *Agent, ip string) error {
	addr := netip.AddrPortFrom(netip.MustParseAddr(ip), seed.LocalAddr().Port())
	_, err := a.Join(t.Context(), []string{addr.String()}, false)
	return err
}

func TestAgentWithoutAKeyDoesNotChooseAPublicAddress(t *testing.T) {
	testutil.InOwnNetwork(t, publicHost, func() {
		for _, advertise := range []netip.AddrPort{{}, netip.MustParseAddrPort("0.0.0.0:0")} {
			cfg := configAt("a", "0.0.0.0:0")
			cfg.Cluster.Swim.Advertise = advertise
			if _, err := Start(cfg); !errors.Is(err, errPublic) || !errors.Is(cfg.ValidateFiles(), errPublic) {
				t.Errorf("advertising %v: got %v, want %v", advertise, err, errPublic)
			}
		}
	})
}

func TestOnlyAKeyOrAPublicAddressAdmitsTheInternet(t *testing.T) {
	advertise := func(addr string) func(*Config) {
		return func(c *Config) { c.Cluster.Swim.Advertise = netip.MustParseAddrPort(addr) }
	}
	network := func(prefix string) func(*Config) {
		return func(c *Config) { c.AdvertiseNetwork = netip.MustParsePrefix(prefix) }
	}
	testutil.InOwnNetwork(t, mixedHost, func() {
		for name, tt := range map[string]struct {
			set    func(*Config)
			isOpen bool
		}{
			"default":           {func(*Config) {}, false},
			"private advertise": {advertise("10.0.0.1:0"), false},
			"private network":   {network("10.0.0.0/24"), false},
			"wide network":      {network("8.0.0.0/6"), false}, // it chooses 10.0.0.1
			"any address":       {advertise("0.0.0.0:0"), false},
			"public advertise":  {advertise("203.0.113.1:0"), true},
			"public network":    {network("203.0.113.0/24"), true},
			"wide public":       {network("192.0.0.0/4"), true},
			"public bind":       {func(c *Config) { c.Bind = netip.MustParseAddrPort("203.0.113.1:0") }, true},
			"key":               {func(c *Config) { c.Keyring, _ = NewKeyring(nil, make([]byte, 16)) }, true},
		} {
			cfg, outside := configAt("a", "0.0.0.0:0"), configAt("outside", "203.0.113.1:0")
			tt.set(&cfg)
			outside.Keyring = cfg.Keyring
			err := joinAt(t, startOnHost(t, outside), startOnHost(t, cfg), "203.0.113.1")
			testutil.Want(t, name+": joined", err == nil, tt.isOpen)
			if err != nil && !strings.Contains(err.Error(), "without an encryption key") {
				t.Errorf("%s: the error does not name the cause: %v", name, err)
			}
		}
	})
}

func TestAgentWithoutAKeyIgnoresPublicPackets(t *testing.T) {
	testutil.InOwnNetwork(t, mixedHost, func() {
		a := startOnHost(t, configAt("a", "0.0.0.0:7946"))
		conn, err := net.Dial("udp", "203.0.113.1:7946")
		testutil.Require(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte("hello"))
		testutil.Require(t, err)
		testutil.Eventually(t, "the packet is counted", func() bool { return a.Stats()["trouble"]["packets_public"] == "1" })
		testutil.Want(t, "decoded packets", a.Stats()["trouble"]["packets_bad"], "")
	})
}

// Some companies use public addresses internally.
func TestAgentWithoutAKeyHearsPublicMembers(t *testing.T) {
	testutil.InOwnNetwork(t, mixedHost, func() {
		a, b := startOnHost(t, configAt("a", "10.0.0.1:0")), startOnHost(t, configAt("b", "203.0.113.1:0"))
		testutil.Require(t, joinAt(t, a, b, "203.0.113.1"))
		_, err := a.TestPath(t.Context(), PathTest{To: b.LocalAddr(), Timeout: testutil.HangTimeout})
		testutil.Require(t, err)
	})
}

// Some clusters give their containers the reserved addresses.
func TestAgentWithoutAKeyUsesReservedAddresses(t *testing.T) {
	testutil.InOwnNetwork(t, strings.Replace(publicHost, "203.0.113.1", "240.0.0.1", 1), func() {
		a, b := startOnHost(t, configAt("a", "0.0.0.0:0")), startOnHost(t, configAt("b", "0.0.0.0:0"))
		testutil.Require(t, joinAt(t, b, a, "240.0.0.1"))
	})
}
