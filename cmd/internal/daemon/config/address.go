package config

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"serf/agent"
	"serf/agent/shared/hostaddr"
	"serf/transport"
	"serf/transport/sockerr"
)

// lookUpTimeout ends the lookup of a hung resolver. A working one has its own timeouts, which add
// up for each name server and search domain.
const lookUpTimeout = 5 * time.Minute

// resolveAddr returns the address for text of the form host, host:port, [v6] or [v6]:port. If a
// host name has several addresses, the first IPv4 address is used.
func resolveAddr(text string) (netip.AddrPort, error) {
	host, port, err := net.SplitHostPort(text)
	if bad, ok := errors.AsType[*net.AddrError](err); ok && bad.Err == "missing port in address" {
		host, port, err = strings.Trim(text, "[]"), strconv.Itoa(agent.DefaultPort), nil
		if strings.ContainsAny(host, "[]") {
			err = &net.AddrError{Err: "unexpected bracket in address", Addr: text}
		}
	}
	if err != nil {
		if readings := withBrackets(text); readings != "" {
			err = fmt.Errorf("%w (an IPv6 address needs brackets: %s)", err, readings)
		}
		return netip.AddrPort{}, err
	}
	n, err := net.LookupPort("tcp", port)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ip, err := lookUpHost(host)
	return netip.AddrPortFrom(ip, uint16(n)), err
}

// withBrackets returns the correct spellings of an IPv6 address that lacks its brackets, or "". In
// fd00::12:7946, the last number can be a port or a part of the address.
func withBrackets(text string) string {
	ip, err := netip.ParseAddr(text)
	isAddress := err == nil && ip.Is6()
	colon := max(strings.LastIndexByte(text, ':'), 0)
	withPort, err := netip.ParseAddrPort("[" + text[:colon] + "]" + text[colon:])
	switch hasPort := err == nil; {
	case isAddress && hasPort:
		return fmt.Sprintf("%v if %d is the port, otherwise [%v]", withPort, withPort.Port(), ip)
	case isAddress:
		return fmt.Sprintf("[%v]", ip)
	case hasPort:
		return withPort.String()
	}
	return ""
}

// lookUpHost returns the address of host, which is a name or an address. No host means all IPv4
// addresses.
func lookUpHost(host string) (netip.Addr, error) {
	if host == "" {
		return netip.IPv4Unspecified(), nil
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap(), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookUpTimeout)
	defer cancel()
	ips, err := agent.SystemResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, ip := range ips {
		if ip.Unmap().Is4() {
			return ip.Unmap(), nil
		}
	}
	return ips[0], nil
}

// MissingAddress returns an error if the agent cannot start because the host does not have a
// configured address yet. At boot, DHCP often assigns an address after services were started.
// MissingAddress returns nil if no address is missing, or if other settings are wrong, so that
// waiting would not help.
func (c Config) MissingAddress() error {
	missing := c.missingBind()
	for _, addr := range []string{c.RPCAddr, c.HTTPAddr, c.DNSAddr} {
		if ip, ok := literalIP(addr); ok && missing == nil {
			missing = checkLocal(ip)
		}
	}
	if missing == nil {
		return nil
	}
	others := c
	others.Bind, others.Interface, others.Advertise = "0.0.0.0", "", ""
	if _, err := others.Resolve(); err != nil {
		return nil
	}
	return missing
}

// missingBind returns an error if the host does not have the address for gossip yet.
func (c Config) missingBind() error {
	bind, err := resolveAddr(c.Bind)
	if err != nil {
		return nil
	}
	if c.Interface != "" {
		iface, err := c.findInterface()
		if err != nil {
			return nil
		}
		_, _, err = bindInterface(iface, bind)
		return err
	}
	if !bind.Addr().IsUnspecified() {
		return checkLocal(bind.Addr())
	}
	if c.Advertise != "" {
		// Waiting does not help if several interfaces are in the advertised network.
		if err := c.matchNetwork(); errors.Is(err, hostaddr.ErrNoMatch) {
			return err
		}
		return nil
	}
	_, err = transport.AdvertiseAddr(bind)
	switch {
	case errors.Is(err, transport.ErrNoAdvertise):
		return errors.New("no network interface has a usable IP address yet")
	case errors.Is(err, transport.ErrNoAdvertiseIPv6):
		return errors.New("no network interface has a usable IPv6 address yet")
	}
	return err
}

// checkLocal returns an error if no interface of this host has the address ip. It tries TCP,
// because Wine binds UDP sockets to any address.
func checkLocal(ip netip.Addr) error {
	conn, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
	if sockerr.NotLocal(err) {
		return fmt.Errorf("no interface has the address %s", ip)
	}
	if err == nil {
		_ = conn.Close()
	}
	return nil
}

// literalIP returns the IP address in addr, a host with or without a port. ok is false if addr has
// a host name.
func literalIP(addr string) (ip netip.Addr, ok bool) {
	if ap, err := netip.ParseAddrPort(addr); err == nil {
		return ap.Addr(), true
	}
	ip, err := netip.ParseAddr(strings.Trim(addr, "[]"))
	return ip, err == nil
}

// checkListenHosts returns an error for each listener whose host name cannot be resolved.
func (c Config) checkListenHosts() error {
	var errs []error
	for _, name := range []string{"rpc_addr", "http_addr", "dns_addr"} {
		k := keyNamed(name)
		addr := *k.field(&c).(*string)
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		if _, isIP := literalIP(addr); isIP || host == "" || strings.ContainsAny(addr, "/[]") || strings.Contains(host, ":") {
			continue // the listener checks the form
		}
		// Listeners use the resolver of package net, not SystemResolver.
		if _, err := strconv.ParseUint(addr, 10, 16); err == nil {
			errs = append(errs, fmt.Errorf("invalid %s %q: want HOST:PORT, such as 127.0.0.1:%s", k.displayName(), addr, addr))
		} else if _, err := net.LookupHost(host); err != nil {
			errs = append(errs, fmt.Errorf("invalid %s: %w", k.displayName(), err))
		}
	}
	return errors.Join(errs...)
}

// AdvertiseWarnings returns a warning if no member can reach the advertised address. HashiCorp Serf
// accepts such addresses, too. For a network, it returns a warning if the host has no address in it
// now, or if several interfaces have one. It also warns of a network of the host without its prefix
// length.
func (c Config) AdvertiseWarnings() []string {
	if namesNetwork(c.Advertise) {
		return c.networkWarnings()
	}
	addr := c.Advertise
	if strings.HasPrefix(addr, ":") { // only a port
		addr = "0.0.0.0" + addr
	}
	broadcast := netip.AddrFrom4([4]byte{255, 255, 255, 255})
	const remedy = "remove 'advertise' (-advertise), or set it to one of this host's addresses or networks"
	switch ip, _ := literalIP(addr); {
	case ip.IsUnspecified():
		return []string{fmt.Sprintf("members cannot reach this agent at %s, so it will choose a different address; %s", ip, remedy)}
	case ip.IsMulticast() || ip == broadcast:
		return []string{fmt.Sprintf("members cannot reach this agent at %s; %s", ip, remedy)}
	default:
		return missingLengthWarnings(ip.Unmap())
	}
}

// AddressTimeout returns how long a start should wait for the address that MissingAddress reports.
// DHCP usually needs a few seconds at boot, but up to a minute if a switch first checks the new
// link for loops. An address in the configuration may be mistyped, so the wait for it is short.
func (c Config) AddressTimeout() time.Duration {
	if bind, err := resolveAddr(c.Bind); err == nil && bind.Addr().IsUnspecified() && c.missingBind() != nil {
		return time.Minute
	}
	return 10 * time.Second
}

// bindInterface returns bind with an address of iface: the address in bind or, if bind has none,
// the first one that is not link-local, and permanent if possible. chosen reports the latter.
// Errors have the texts of HashiCorp Serf.
func bindInterface(iface *net.Interface, bind netip.AddrPort) (_ netip.AddrPort, chosen bool, err error) {
	list, err := iface.Addrs()
	if err != nil {
		return bind, false, scriptError("Failed to get interface addresses: %w", err)
	}
	if bind, chosen, err = chooseAddress(iface.Name, list, bind); chosen {
		bind = netip.AddrPortFrom(transport.PermanentAddr(bind.Addr()), bind.Port())
	}
	return bind, chosen, err
}

// chooseAddress is bindInterface for an interface with a name and a list of addresses.
func chooseAddress(name string, list []net.Addr, bind netip.AddrPort) (_ netip.AddrPort, chosen bool, err error) {
	if len(list) == 0 {
		return bind, false, scriptError("Interface '%s' has no addresses", name)
	}
	any4 := bind.Addr() == netip.IPv4Unspecified()
	for _, entry := range list {
		prefix, err := netip.ParsePrefix(entry.String())
		if err != nil {
			continue
		}
		a := prefix.Addr().Unmap()
		if any4 && !a.IsLinkLocalUnicast() {
			return netip.AddrPortFrom(a, bind.Port()), true, nil
		}
		if a == bind.Addr().WithZone("") {
			return bind, false, nil
		}
	}
	if any4 {
		return bind, false, scriptError("Failed to find usable address for interface '%s'", name)
	}
	return bind, false, scriptError("Interface '%s' has no '%s' address", name, bind.Addr())
}
