package discover

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestFiltersSpareTheInterfaceOfTheAnnouncedAddress(t *testing.T) {
	bridges := slices.Repeat([]string{"172.17.0.1"}, interfacesMax)
	for name, c := range map[string]struct {
		family    int
		announced string
		all, want []string // the addresses of each interface
	}{
		"link-local":           {0, "169.254.3.4", []string{"169.254.1.1", "169.254.3.4"}, []string{"169.254.3.4"}},
		"mapped":               {0, "::ffff:169.254.3.4", []string{"169.254.3.4"}, []string{"169.254.3.4"}},
		"with a zone":          {1, "fe80::2%eth0", []string{"fe80::1", "fe80::2"}, []string{"fe80::2"}},
		"by the other family":  {1, "169.254.3.4", []string{"fe80::1", "169.254.3.4 fe80::2"}, []string{"169.254.3.4 fe80::2"}},
		"without the family":   {1, "169.254.3.4", []string{"169.254.3.4"}, nil},
		"beyond the limit":     {0, "10.0.0.1", slices.Concat(bridges, bridges, []string{"10.0.0.1"}), slices.Concat(bridges, []string{"10.0.0.1"})},
		"displaces no other":   {0, "169.254.3.4", append([]string{"169.254.3.4"}, bridges...), append([]string{"169.254.3.4"}, bridges...)},
		"on every interface":   {0, "172.17.0.1", slices.Concat(bridges, bridges), bridges},
		"on no interface, NAT": {0, "192.0.2.1", slices.Concat([]string{"169.254.1.1"}, bridges, bridges), bridges},
	} {
		var all []net.Interface
		for _, addrs := range c.all {
			all = append(all, net.Interface{Name: addrs, Flags: net.FlagUp | net.FlagMulticast})
		}
		var got []string
		for _, on := range families[c.family].choose(all, addrsInName, netip.MustParseAddr(c.announced)) {
			got = append(got, on.Name)
		}
		testutil.WantList(t, name, got, c.want...)
	}
}

func addrsInName(on net.Interface) (addrs []netip.Addr) {
	for addr := range strings.FieldsSeq(on.Name) {
		addrs = append(addrs, netip.MustParseAddr(addr))
	}
	return addrs
}

func TestInterfaceOfTheAnnouncedAddressMustBeAbleToMulticast(t *testing.T) {
	for _, flags := range []net.Flags{net.FlagUp, net.FlagMulticast, net.FlagUp | net.FlagMulticast | net.FlagLoopback} {
		got := families[0].choose([]net.Interface{{Name: "10.0.0.1", Flags: flags}}, addrsInName, netip.MustParseAddr("10.0.0.1"))
		testutil.Want(t, "interfaces with "+flags.String(), len(got), 0)
	}
}
