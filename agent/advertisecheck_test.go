package agent

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestAdvertiseWarningNamesTheRemedy(t *testing.T) {
	for _, c := range []struct {
		name, advertised, bound string
		configured, responds    bool
		want                    string // end of the line
	}{
		{"other interface", "172.17.0.1:7946", "0.0.0.0:7946", false, true, "; restart this agent with -advertise=10.0.0.1:7946"},
		{"wrong port", "10.0.0.1:7946", "0.0.0.0:8000", true, true, ", or restart this agent with -advertise=10.0.0.1:8000"},
		{"bound elsewhere", "10.1.0.1:7946", "10.1.0.1:7946", false, false, "-bind=10.0.0.1:7946, unless a firewall drops UDP"},
		{"bound address works", "10.2.0.1:7946", "10.1.0.1:7946", true, true, "-advertise=10.1.0.1:7946"},
		{"NAT", "10.0.0.1:7946", "0.0.0.0:7946", false, true, "7946/TCP to this host, and set -advertise to the outer address and port"},
		{"no UDP", "10.0.0.1:7946", "10.0.0.1:7946", false, false, ""},
		{"no UDP behind NAT", "203.0.113.1:7946", "0.0.0.0:7946", true, false, ""},
	} {
		p := joinPath{advertised: netip.MustParseAddrPort(c.advertised), local: addr(1).Addr(), peer: addr(2)}
		got := advertiseWarning(p, netip.MustParseAddrPort(c.bound), c.configured, c.responds)
		if !strings.HasSuffix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want one that ends with %q", c.name, got, c.want)
		}
	}
}

func TestSharedAddressIsLoggedButNewNameIsNot(t *testing.T) {
	const warning = "is also announced by"
	withWorld(t, func(t *testing.T, w *world) {
		_ = w.cluster(3)[1].Shutdown()
		renamed := w.start(2, func(c *Config) { c.Cluster.Swim.Name = "renamed" })
		w.join(renamed, addr(1).String())
		w.pass(3 * time.Minute)
		if n := countLines(renamed.log, warning); n > 0 {
			t.Errorf("got %d warnings about the former name", n)
		}
		w.join(w.start(4, func(c *Config) { c.Cluster.Swim.Advertise = addr(2) }), addr(1).String())
		w.until("a warning", 3*time.Minute, func() bool { return countLines(renamed.log, warning+" n4") > 0 })
	})
}
