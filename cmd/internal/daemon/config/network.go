package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"serf/agent/shared/access"
	"serf/agent/shared/hostaddr"
)

// This file handles a network as the value of "advertise". The host may lack an address in it for a
// while, for example while a tunnel is down. That must not block a reload, so Resolve and Check
// accept it, and only the start fails.

// namesNetwork reports whether the value of "advertise" is meant as a network. No address or host
// name has a slash.
func namesNetwork(text string) bool { return strings.Contains(text, "/") }

// network returns the network that c advertises. It is not valid if there is none, or if Resolve
// rejects it.
func (c Config) network() netip.Prefix {
	network, _ := parseNetwork(c.Advertise)
	return network
}

func parseNetwork(text string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(text)
	if err != nil {
		err = fmt.Errorf("%q is not a network: want a form such as 10.0.0.0/24 or fd00::/64", text)
		if _, length, _ := strings.Cut(text, "/"); strings.Contains(length, ":") && !strings.HasPrefix(length, "/") {
			err = withHints(err, "remove the port, because a network always uses the port from 'bind' (-bind)")
		}
		return netip.Prefix{}, err
	}
	if err := hostaddr.CheckNetwork(network); err != nil {
		return netip.Prefix{}, err
	}
	// "ip address" prints such a text. It may be meant as the address, or as its network.
	if network != network.Masked() {
		return netip.Prefix{}, withHints(fmt.Errorf("%q is neither a network nor an address", text),
			fmt.Sprintf("write %v for the whole network, or %s for this one address", network.Masked(), bracketed(network.Addr())))
	}
	return network, nil
}

// bracketed returns ip as "bind" and "advertise" accept it.
func bracketed(ip netip.Addr) string {
	if ip.Is6() {
		return "[" + ip.String() + "]"
	}
	return ip.String()
}

// previousAddr returns the address of the agent's last run, if the snapshot has it.
func (c Config) previousAddr() netip.Addr {
	return access.PreviousAddr(c.SnapshotPath, c.RejoinAfterLeave)
}

// resolveNetwork returns the address that an agent bound to bind has in the advertised network. It
// is not valid if the host has none or several, or if bind is not valid.
func (c Config) resolveNetwork(bind netip.AddrPort) (netip.AddrPort, error) {
	network, err := parseNetwork(c.Advertise)
	if err != nil || !bind.IsValid() {
		return netip.AddrPort{}, err
	}
	if err := hostaddr.CheckBound(bind.Addr(), network); err != nil {
		return netip.AddrPort{}, withHints(err,
			"remove 'bind' (-bind) and 'interface' (-iface), or set 'advertise' (-advertise) to that address's network")
	}
	addr, _ := hostaddr.Choose(bind, network, c.previousAddr) // see networkWarnings
	return addr, nil
}

// matchNetwork returns an error if the advertised network does not select exactly one address of
// the host now. It looks up no name, because a reload must not wait for a name server.
func (c Config) matchNetwork() error {
	ip, _ := literalIP(c.Bind)
	bindsAll := ip.Unmap().IsUnspecified() || c.Bind == "" || strings.HasPrefix(c.Bind, ":")
	// Resolve checks an address that "bind" or "interface" selects.
	if !bindsAll || c.Interface != "" || !c.network().IsValid() {
		return nil
	}
	list, err := hostaddr.Read()
	if err == nil {
		_, err = list.AtStart(c.network(), c.previousAddr)
	}
	return err
}

// networkWarnings returns a warning if a start would fail now because of the advertised network.
func (c Config) networkWarnings() []string {
	remedy := "bring up the interface for that network, or fix 'advertise' (-advertise)"
	err := c.matchNetwork()
	if err == nil {
		return nil
	}
	if ambiguous, ok := errors.AsType[hostaddr.AmbiguousError](err); ok {
		remedy = "set 'advertise' (-advertise) to a smaller network, or to one address"
		// No smaller network separates two interfaces in one subnet.
		if names := c.interfacesSelecting(ambiguous.Addrs()); len(names) > 0 {
			remedy += fmt.Sprintf("; if the members reach this host over %s, you can instead set 'interface' (-iface) to that name",
				strings.Join(names, " or "))
		}
	}
	return []string{fmt.Sprintf("the agent cannot start now, because %v; %s", err, remedy)}
}

// interfacesSelecting returns the values of "interface" with which a start announces one of addrs.
// That key takes the first address of an interface, which may be outside the advertised network,
// and it does not work if "bind" is [::]. c.Bind must not have a host name.
func (c Config) interfacesSelecting(addrs hostaddr.List) (names []string) {
	bind, _ := resolveAddr(c.Bind) // after an error, no interface has this address
	for _, a := range addrs {
		if bound, _, err := bindInterface(a.Interface, bind); err == nil && bound.Addr() == a.IP() {
			names = append(names, a.Interface.Name)
		}
	}
	return names
}

// missingLengthWarnings returns a warning if the advertised address ip is that of a network of the
// host, such as 10.0.0.0 for 10.0.0.0/24. The load balancers would send requests to that address.
func missingLengthWarnings(ip netip.Addr) []string {
	// Only a network with at least two host bits has an address of its own. Most addresses do not
	// end with two zero bits, and so need no list of the host's addresses.
	const hostBitsMin = 2
	lengthMax := ip.BitLen() - hostBitsMin
	if !ip.IsValid() || netip.PrefixFrom(ip, lengthMax).Masked().Addr() != ip {
		return nil
	}
	list, _ := hostaddr.Read() // without the list, nothing points to a mistake
	if list.Has(ip) {
		return nil
	}
	for _, a := range list {
		if network := a.Prefix.Masked(); network.Addr() == ip && network.Bits() <= lengthMax {
			return []string{fmt.Sprintf("the advertised address %v is not a host address but the "+
				"address of the network on %s; add the prefix length: set 'advertise' (-advertise) to %v",
				ip, a.Interface.Name, network)}
		}
	}
	return nil
}

// misplacedHint returns a hint if text, the rejected value of the key called name, suits another
// one of the keys that select the agent's address.
func (c Config) misplacedHint(name, text string) string {
	onlyRemove := fmt.Sprintf("remove %s, because 'advertise' (-advertise) already specifies that network", keyNamed(name).displayName())
	if network, err := netip.ParsePrefix(text); err == nil {
		if network.Masked() == c.network() {
			return onlyRemove
		}
		return fmt.Sprintf("remove %s, and specify the network with 'advertise' (-advertise=%v)", keyNamed(name).displayName(), network.Masked())
	}
	if _, isAddr := literalIP(text); isAddr && name == "interface" {
		return "specify an address with 'bind' (-bind), or its network with 'advertise' (-advertise)"
	}
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	}
	iface, err := net.InterfaceByName(text)
	if err != nil {
		return ""
	}
	advertise := "-advertise=NETWORK"
	list, _ := hostaddr.Read() // without the list, the hint has no example
	for _, a := range list {
		if a.Interface.Index != iface.Index {
			continue
		}
		if network, isFound := list.NetworkOf(a.IP()); isFound {
			if network == c.network() {
				return onlyRemove
			}
			advertise = fmt.Sprint("-advertise=", network)
		}
		break
	}
	return fmt.Sprintf("remove the interface name, and specify its network with 'advertise' (%s), "+
		"or the interface with 'interface' (-iface=%s)", advertise, iface.Name)
}
