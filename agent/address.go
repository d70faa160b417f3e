package agent

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"serf/agent/internal/netaddr"
	"serf/agent/internal/snapfile"
	"serf/agent/shared/hostaddr"
	"serf/transport"
)

// errNoBind is returned for the zero Config.Bind. Package net returns that value for ":0", but so
// does a failed netip.ParseAddrPort, and no member would find the agent at a random port.
var errNoBind = errors.New(`agent: no bind address: set Config.Bind, ` +
	`for example to netip.MustParseAddrPort("0.0.0.0:0") for a free port on all interfaces`)

// errPublic is the error of an agent without a key that would choose a public address. It begins
// like the error of HashiCorp Serf on such a host.
var errPublic = errors.New("no private IP address found, and explicit IP not provided: " +
	"without an encryption key, any host on the internet could join")

// isPrivateOnly reports whether an agent at bound must ignore hosts on the internet: it has no key,
// and no setting names a public address. A private address is no such setting, because the host may
// have a public one too, or its provider may forward one to it.
func (c Config) isPrivateOnly(bound netip.AddrPort, advertised netip.Addr) bool {
	named := []netip.Addr{bound.Addr(), c.Cluster.Swim.Advertise.Addr()}
	if c.AdvertiseNetwork.Contains(advertised.Unmap().WithZone("")) {
		named = append(named, advertised) // 172.0.0.0/8 has both private and public addresses
	}
	return c.Keyring.Len() == 0 && c.Transport == nil && !slices.ContainsFunc(named, netaddr.IsPublic)
}

// bindAddr returns the address to bind for Config.Bind. Package net gives ":8401" no IP address,
// and means all interfaces.
func bindAddr(bind netip.AddrPort) netip.AddrPort {
	if !bind.IsValid() && bind.Port() != 0 {
		return netip.AddrPortFrom(netip.IPv4Unspecified(), bind.Port())
	}
	return bind
}

// namesHost reports whether addr has the IP address of one host, unlike 0.0.0.0 and ::.
func namesHost(addr netip.AddrPort) bool {
	return addr.IsValid() && !addr.Addr().Unmap().IsUnspecified()
}

// checkNetwork returns the errors of c.AdvertiseNetwork that do not depend on the host.
func (c Config) checkNetwork() error {
	network, addr := c.AdvertiseNetwork, c.Cluster.Swim.Advertise
	switch {
	case network == netip.Prefix{}:
		return nil
	case !network.IsValid():
		return errors.New(`agent: invalid Config.AdvertiseNetwork: want a value such as netip.MustParsePrefix("10.0.0.0/24")`)
	case namesHost(addr) && !network.Contains(addr.Addr().Unmap()):
		return fmt.Errorf("agent: Config.Cluster.Swim.Advertise %v is not in Config.AdvertiseNetwork %v: set only one of them",
			addr, network)
	}
	if err := hostaddr.CheckNetwork(network); err != nil {
		return fmt.Errorf("agent: invalid Config.AdvertiseNetwork: %w", err)
	}
	return nil
}

// advertisedAddr returns the address to announce.
func (c Config) advertisedAddr(bound netip.AddrPort) (netip.AddrPort, error) {
	configured, network := c.Cluster.Swim.Advertise, c.AdvertiseNetwork
	port := cmp.Or(configured.Port(), bound.Port())
	var chosen netip.AddrPort
	var err error
	switch {
	case namesHost(configured):
		return netip.AddrPortFrom(configured.Addr(), port), nil
	case network.IsValid():
		chosen, err = hostaddr.Choose(bound, network, func() netip.Addr {
			return snapfile.PreviousAddr(c.SnapshotPath, c.RejoinAfterLeave)
		})
	case configured.IsValid():
		// A program advertises what it binds. Members that send to 0.0.0.0 reach their own host.
		chosen = anyHostAddr(bound)
	default:
		chosen, err = transport.AdvertiseAddr(bound)
		if err == nil && bound.Addr().IsUnspecified() {
			chosen = netip.AddrPortFrom(c.keepPublic(chosen.Addr()), chosen.Port())
		}
	}
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(chosenForm(bound, chosen).Addr(), port), nil
}

// keepPublic returns the address of the previous run in place of a private one, if all members had
// public addresses and the host still has its own. A VPN or Docker has been installed since. In any
// other case a restart must still repair a choice from before the network was up.
func (c Config) keepPublic(best netip.Addr) netip.Addr {
	if c.SnapshotPath == "" || !transport.IsPrivate(best) {
		return best
	}
	own, others := snapfile.PreviousAddrs(c.SnapshotPath, c.RejoinAfterLeave)
	wasPublic := own.IsGlobalUnicast() && !transport.IsPrivate(own)
	hadPublicPeers := len(others) > 0 && !slices.ContainsFunc(others, transport.IsPrivate)
	if !wasPublic || !hadPublicPeers || own.Is4() != best.Is4() {
		return best
	}
	list, _ := hostaddr.Read() // after an error, it does not have the address
	if _, err := list.InNetwork(netip.PrefixFrom(own, own.BitLen())); err != nil {
		return best
	}
	return own
}

// anyHostAddr is like transport.AdvertiseAddr, but cannot fail. Members of one host can reach each
// other at 0.0.0.0 without any network, and must still start.
func anyHostAddr(bound netip.AddrPort) netip.AddrPort {
	eitherFamily := netip.AddrPortFrom(netip.IPv4Unspecified(), bound.Port())
	for _, b := range []netip.AddrPort{bound, eitherFamily} {
		if addr, err := transport.AdvertiseAddr(b); err == nil {
			return addr
		}
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), bound.Port())
}

// chosenForm returns addr in the form in which HashiCorp Serf announces it: an IPv4 address that it
// has chosen itself has 16 bytes. Its members compare the bytes, so that the other form would be a
// name conflict when the program on a host is replaced.
func chosenForm(bound, addr netip.AddrPort) netip.AddrPort {
	if bound.Addr() != netip.IPv4Unspecified() {
		return addr
	}
	return netip.AddrPortFrom(netip.AddrFrom16(addr.Addr().As16()), addr.Port())
}

// withAddressRemedy adds the fields to set if err says that the host has no address to advertise.
func withAddressRemedy(err error) error {
	switch {
	case errors.Is(err, hostaddr.ErrNoMatch):
		return fmt.Errorf("%w: fix Config.AdvertiseNetwork, or start the agent when the network is up", err)
	case errors.Is(err, hostaddr.ErrAmbiguous):
		return fmt.Errorf("%w: set Config.AdvertiseNetwork to a smaller network, or Config.Cluster.Swim.Advertise to one address", err)
	case errors.Is(err, transport.ErrNoAdvertise):
		return fmt.Errorf("%w: set Config.Cluster.Swim.Advertise, or Config.Bind to 127.0.0.1 for a cluster on one host", err)
	case errors.Is(err, transport.ErrNoAdvertiseIPv6):
		return fmt.Errorf("%w: set Config.Cluster.Swim.Advertise, or Config.Bind to 0.0.0.0 instead of ::", err)
	}
	return err
}
