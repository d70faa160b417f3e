package agent

import (
	"errors"
	"net/netip"
	"testing"

	"serf/sim/testutil"
)

const publicHost = "ip link set lo up && ip link add eth0 type veth peer name peer && " +
	"ip addr add 203.0.113.1/24 dev eth0 && ip link set peer up && ip link set eth0 up"

func startAt(t *testing.T, name, bind string) *Agent {
	t.Helper()
	cfg := Default(name)
	cfg.Bind = netip.MustParseAddrPort(bind)
	a, err := Start(cfg)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = a.Shutdown() })
	return a
}

func TestAgentWithoutAKeyDoesNotChooseAPublicAddress(t *testing.T) {
	testutil.InOwnNetwork(t, publicHost, func() {
		cfg := Default("a")
		if _, err := Start(cfg); !errors.Is(err, errPublic) || !errors.Is(cfg.ValidateFiles(), errPublic) {
			t.Errorf("got %v, want %v", err, errPublic)
		}
		cfg.Keyring, _ = NewKeyring(nil, make([]byte, 16))
		testutil.Require(t, cfg.ValidateFiles())
		startAt(t, "b", "203.0.113.1:0")
	})
}

func TestAgentWithoutAKeyIgnoresPublicAddresses(t *testing.T) {
	testutil.InOwnNetwork(t, publicHost+" && ip addr add 10.0.0.1/24 dev eth0", func() {
		startAt(t, "a", "0.0.0.0:7946")
		if _, err := startAt(t, "outside", "203.0.113.1:0").Join(t.Context(), []string{"203.0.113.1:7946"}, false); err == nil {
			t.Error("an agent has joined from a public address")
		}
		_, err := startAt(t, "inside", "10.0.0.1:0").Join(t.Context(), []string{"10.0.0.1:7946"}, false)
		testutil.Require(t, err)
	})
}
