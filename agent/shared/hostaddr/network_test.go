package hostaddr

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"serf/transport"
)

// layout returns the addresses of a host. Each of interfaces is a name, followed by addresses. The
// words down, temporary, deprecated and source describe the interface or the address before them.
func layout(interfaces ...string) (list List) {
	for i, text := range interfaces {
		words := strings.Fields(text)
		iface := &net.Interface{Index: i + 1, Name: words[0], Flags: net.FlagUp}
		if iface.Name == "lo" {
			iface.Flags |= net.FlagLoopback
		}
		for _, word := range words[1:] {
			switch last := len(list) - 1; word {
			case "down":
				iface.Flags &^= net.FlagUp
			case "temporary":
				list[last].Lifetime = Temporary
			case "deprecated":
				list[last].Lifetime = Deprecated
			case "source":
				list[last].IsSource = true
			default:
				list = append(list, Addr{Prefix: netip.MustParsePrefix(word), Interface: iface})
			}
		}
	}
	return list
}

var rented = layout("lo 127.0.0.1/8 ::1/128", "eth0 203.0.113.3/24 10.19.0.3/16 fe80::3/64", "eth1 10.9.0.3/24",
	"docker0 172.17.0.1/16")

func TestNetworkSelectsOneAddress(t *testing.T) {
	for _, tt := range []struct {
		name, network string
		host          List
		want          string
	}{
		{"second interface", "10.9.0.0/24", rented, "10.9.0.3"},
		{"public beside private", "203.0.113.0/24", rented, "203.0.113.3"},
		{"larger than the interface's", "10.8.0.0/15", rented, "10.9.0.3"},
		{"smaller than the interface's", "10.19.0.0/28", rented, "10.19.0.3"},
		{"one address", "10.9.0.3/32", rented, "10.9.0.3"},
		{"loopback by name", "127.0.0.0/8", rented, "127.0.0.1"},
		{"link-local by name", "169.254.0.0/16", layout("eth0 169.254.7.7/16"), "169.254.7.7"},
		{"keepalived", "10.9.0.0/24", layout("eth0 10.9.0.100/32 10.9.0.3/24"), "10.9.0.3"},
		{"/32 on another interface", "10.9.0.0/24", layout("ipvs0 10.9.0.100/32", "eth0 10.9.0.3/24"), "10.9.0.3"},
		{"/128", "fd00::/64", layout("dummy0 fd00::100/128", "eth0 fd00::3/64"), "fd00::3"},
		{"shared on lo", "10.9.0.0/24", layout("lo 10.9.0.100/8", "eth0 10.9.0.3/24"), "10.9.0.3"},
		{"only /32", "10.9.0.0/24", layout("eth0 203.0.113.3/24", "wg0 10.9.0.3/32"), "10.9.0.3"},
		{"only lo", "10.9.0.0/24", layout("lo 10.9.0.3/32", "eth0 10.1.0.3/31"), "10.9.0.3"},
		{"source of the route on lo", "10.9.0.0/24", layout("lo 10.9.0.100/32 10.9.0.3/32 source"), "10.9.0.3"},
		{"first of equals", "10.9.0.0/24", layout("eth0 10.9.0.7/24 10.9.0.3/24"), "10.9.0.7"},
		{"largest network", "10.0.0.0/8", layout("eth0 10.9.0.3/24 10.19.0.3/16"), "10.19.0.3"},
		{"private before public", "0.0.0.0/0", layout("lo 127.0.0.1/8", "eth0 203.0.113.3/8 10.9.0.3/24"), "10.9.0.3"},
		{"permanent", "fd00::/64", layout("eth0 fd00::1/64 deprecated fd00::2/64 temporary fd00::3/64"), "fd00::3"},
		{"same on two interfaces", "10.9.0.0/24", layout("eth0 10.9.0.3/24", "eth1 10.9.0.3/24"), "10.9.0.3"},
		{"other interface is down", "10.9.0.0/24", layout("eth0 down 10.9.0.4/24", "eth1 10.9.0.3/24"), "10.9.0.3"},
	} {
		before := slices.Clone(tt.host)
		got, err := tt.host.InNetwork(netip.MustParsePrefix(tt.network))
		if err != nil || got.IP() != netip.MustParseAddr(tt.want) {
			t.Errorf("%s: got %v, %v, want %s", tt.name, got.IP(), err, tt.want)
		}
		if !slices.Equal(before, tt.host) {
			t.Errorf("%s: the list was changed", tt.name)
		}
	}
}

func TestErrorNamesTheAddressesOfTheHost(t *testing.T) {
	services := "ipvs0"
	for i := range 3000 {
		services += fmt.Sprintf(" 10.96.%d.%d/32", i/250, i%250)
	}
	for _, tt := range []struct {
		network string
		host    List
		want    error
		ending  string
	}{
		{"10.8.0.0/24", rented, ErrNoMatch, "10.8.0.0/24 (it has 203.0.113.3/24 on eth0, 10.19.0.3/16 on eth0, " +
			"10.9.0.3/24 on eth1, 172.17.0.1/16 on docker0)"},
		{"10.9.0.0/24", layout("eth1 down 10.9.0.3/24"), ErrNoMatch, "(it has 10.9.0.3/24 on eth1 (down))"},
		{"0.0.0.0/0", layout("lo 127.0.0.1/8", "eth0 169.254.7.7/16"), ErrNoMatch, "no address that other hosts can reach)"},
		{"::/0", rented, ErrNoMatch, "on docker0)"},
		{"10.8.0.0/24", layout(services, "eth0 10.9.0.3/24"), ErrNoMatch, "10.96.0.14/32 on ipvs0, and 2985 more)"},
		{"10.0.0.0/8", rented, ErrAmbiguous, "10.0.0.0/8: 10.19.0.3/16 on eth0, 10.9.0.3/24 on eth1"},
		{"10.9.0.0/24", layout("lo 10.9.0.100/32", "wg0 10.9.0.3/32"), ErrAmbiguous, "10.9.0.100/32 on lo, 10.9.0.3/32 on wg0"},
	} {
		_, err := tt.host.InNetwork(netip.MustParsePrefix(tt.network))
		if !errors.Is(err, tt.want) || !strings.HasSuffix(err.Error(), tt.ending) {
			t.Errorf("%s: got %v, want %q, ending with %q", tt.network, err, tt.want, tt.ending)
		}
		if got, want := errors.Is(err, transport.ErrNoAdvertise), tt.want == ErrNoMatch; got != want {
			t.Errorf("%s: the error is ErrNoAdvertise: %v, want %v", tt.network, got, want)
		}
	}
}

func TestAdviceNamesOnlyANetworkThatSelectsTheAddress(t *testing.T) {
	host := layout("lo 127.0.0.1/8", "eth0 10.9.0.3/24 10.9.0.4/24 10.9.0.100/32 fd00::3/64", "wg0 10.8.0.3/32 fd08::3/128",
		"eth1 10.7.0.3/24", "eth2 10.7.0.4/24")
	for _, tt := range []struct{ addr, value, offer string }{
		{"10.9.0.3:7946", "10.9.0.0/24", "-advertise=10.9.0.0/24,"},
		{"[::ffff:10.9.0.3]:7000", "10.9.0.0/24", "-advertise=10.9.0.0/24,"},
		{"[fd00::3]:7946", "fd00::/64", "-advertise=fd00::/64,"},
		{"10.8.0.3:7946", "10.8.0.3", "with a network that contains"},
		{"[fd08::3]:7946", "[fd08::3]:7946", "with a network that contains"},
		{"10.9.0.4:7000", "10.9.0.4:7000", ""},
		{"10.9.0.100:7946", "10.9.0.100", ""},
		{"10.7.0.3:7946", "10.7.0.3", ""},
		{"127.0.0.1:7946", "127.0.0.1", ""},
		{"203.0.113.9:7946", "203.0.113.9", ""},
	} {
		addr := netip.MustParseAddrPort(tt.addr)
		if got := host.Value(addr); got != tt.value {
			t.Errorf("value for %v: got %q, want %q", addr, got, tt.value)
		}
		if got := host.OrNetwork(addr.Addr(), netip.Prefix{}); !strings.Contains(got, tt.offer) || (got == "") != (tt.offer == "") {
			t.Errorf("offer for %v: got %q, want %q", addr, got, tt.offer)
		}
	}
}

func TestAdviceDoesNotOfferThePresentNetwork(t *testing.T) {
	host := layout("eth0 10.9.0.3/24", "eth1 10.8.0.3/32", "podman0 10.88.0.1/16")
	for _, tt := range []struct{ ip, present, offer string }{
		{"10.9.0.3", "10.9.0.0/24", ""},
		{"10.9.0.3", "10.0.0.0/8", "-advertise=10.9.0.0/24,"},
		{"10.8.0.3", "10.0.0.0/8", ""},
		{"::ffff:10.8.0.3", "10.8.0.0/24", ""},
		{"10.8.0.3", "10.88.0.0/16", "but no other address on this host"},
	} {
		got := host.OrNetwork(netip.MustParseAddr(tt.ip), netip.MustParsePrefix(tt.present))
		if !strings.Contains(got, tt.offer) || (got == "") != (tt.offer == "") {
			t.Errorf("offer for %s with %s: got %q, want %q", tt.ip, tt.present, got, tt.offer)
		}
	}
}

func TestReadAgreesWithPackageNet(t *testing.T) {
	interfaces, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for _, iface := range interfaces {
		addrs, _ := iface.Addrs()
		for _, addr := range addrs {
			want = append(want, fmt.Sprint(addr, iface.Name))
		}
	}
	list, err := Read()
	for _, a := range list {
		got = append(got, fmt.Sprint(a.Prefix, a.Interface.Name))
	}
	slices.Sort(got)
	slices.Sort(want)
	if err != nil || len(got) == 0 || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestAmbiguityHasOnlyTheAddressesOfItsText(t *testing.T) {
	for count, want := range map[int]int{2: 2, 100: describedMax} {
		var interfaces []string
		for i := range count {
			interfaces = append(interfaces, fmt.Sprintf("eth%d 10.9.%[1]d.3/24", i))
		}
		host := layout(interfaces...)
		_, err := host.InNetwork(netip.MustParsePrefix("10.0.0.0/8"))
		if ambiguous, _ := errors.AsType[AmbiguousError](err); !slices.Equal(ambiguous.Addrs(), host[:want]) {
			t.Errorf("%d interfaces: got %v, want the first %d", count, ambiguous.Addrs(), want)
		}
	}
}

func TestStartKeepsAnAddressWithoutASubnet(t *testing.T) {
	const own = "eth1 10.9.0.3/32"
	for _, tt := range []struct {
		name, previous, want string
		host                 List
	}{
		{"Podman was installed", "10.9.0.3", "10.9.0.3", layout(own, "podman0 10.88.0.1/16")},
		{"two bridges", "10.9.0.3", "10.9.0.3", layout(own, "podman0 10.88.0.1/16", "podman1 10.89.0.1/24")},
		{"Flannel", "10.9.0.3", "10.9.0.3", layout(own, "cni0 10.244.1.1/24", "flannel.1 10.244.1.0/32")},
		{"cluster on an overlay", "10.8.0.3", "10.8.0.3", layout(own, "wg0 10.8.0.3/24")},
		{"first start", "", "10.8.0.3", layout(own, "wg0 10.8.0.3/24")},
		{"cloned disk", "10.9.0.4", "10.8.0.3", layout(own, "wg0 10.8.0.3/24")},
		{"interface is down", "10.9.0.3", "10.8.0.3", layout(own+" down", "wg0 10.8.0.3/24")},
		{"floating on the same interface", "10.7.0.1", "10.9.0.3", layout("eth0 10.7.0.1/32 10.9.0.3/24")},
		{"floating in the same subnet", "10.9.0.100", "10.9.0.3", layout("vrrp 10.9.0.100/32", "eth0 10.9.0.3/24")},
		{"shared on loopback", "10.7.0.1", "10.9.0.3", layout("lo 10.7.0.1/32", "eth0 10.9.0.3/24")},
	} {
		previous, _ := netip.ParseAddr(tt.previous)
		got, err := tt.host.AtStart(netip.MustParsePrefix("10.0.0.0/8"), func() netip.Addr { return previous })
		if err != nil || got.IP().String() != tt.want {
			t.Errorf("%s: got %v, %v, want %s", tt.name, got.IP(), err, tt.want)
		}
	}
}
