package hostaddr

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"serf/agent/journal"
	"serf/transport"
)

// Errors of InNetwork, for use with errors.Is. Their texts do not contain "; ", which separates the
// problem from the remedy in warnings.
var (
	ErrNoMatch   = errors.New("this host has no address in the network")
	ErrAmbiguous = errors.New("several interfaces have an address in the network")
)

// noMatchError is ErrNoMatch with its details.
type noMatchError struct{ text string }

func (e noMatchError) Error() string { return e.text }

// Is also accepts transport.ErrNoAdvertise, by which programs know that a later start may succeed.
func (noMatchError) Is(target error) bool {
	return target == ErrNoMatch || target == transport.ErrNoAdvertise
}

// AmbiguousError is ErrAmbiguous with its details.
type AmbiguousError struct {
	network netip.Prefix
	best    List // one address of each interface
}

func (e AmbiguousError) Error() string {
	return fmt.Sprintf("%v %v: %s", ErrAmbiguous, e.network, e.best.describe())
}

// Is accepts ErrAmbiguous.
func (AmbiguousError) Is(target error) bool { return target == ErrAmbiguous }

// Addrs returns the addresses that the text of the error names.
func (e AmbiguousError) Addrs() List { return e.best[:min(len(e.best), describedMax)] }

// CheckNetwork returns an error if no host can announce an address in network.
func CheckNetwork(network netip.Prefix) error {
	switch ip := network.Masked().Addr(); {
	case ip.Is4In6():
		return fmt.Errorf("the network %v uses IPv4-mapped IPv6 addresses: want a value such as 10.0.0.0/24", network)
	case ip.IsMulticast():
		return fmt.Errorf("the network %v contains only multicast addresses", network)
	case ip.Is6() && ip.IsLinkLocalUnicast():
		return fmt.Errorf("the network %v contains only link-local addresses, which members cannot use", network)
	}
	return nil
}

// CheckBound returns an error if an agent that listens only on bound is outside of network.
func CheckBound(bound netip.Addr, network netip.Prefix) error {
	if bound = bound.Unmap(); bound.IsUnspecified() || network.Contains(bound.WithZone("")) {
		return nil
	}
	return fmt.Errorf("the agent listens only on %v, which is not in the network %v", bound, network)
}

// Choose returns the address in network that an agent announces if it is bound to bound. It reads
// the addresses of the host once, and only if the agent listens on all of them. See
// List.AtStart for previous.
func Choose(bound netip.AddrPort, network netip.Prefix, previous func() netip.Addr) (netip.AddrPort, error) {
	if err := CheckBound(bound.Addr(), network); err != nil {
		return netip.AddrPort{}, err
	}
	if ip := bound.Addr().Unmap(); !ip.IsUnspecified() {
		return netip.AddrPortFrom(ip, bound.Port()), nil
	}
	list, err := Read()
	if err != nil {
		return netip.AddrPort{}, err
	}
	match, err := list.AtStart(network, previous)
	if err != nil {
		return netip.AddrPort{}, err
	}
	return netip.AddrPortFrom(match.IP(), bound.Port()), nil
}

// AtStart is InNetwork for an agent that may have run before. previous returns the address that it
// announced then, and is called only if that matters. A bridge or a VPN that has been installed
// since must not replace an address that the provider has assigned with /32.
func (l List) AtStart(network netip.Prefix, previous func() netip.Addr) (Addr, error) {
	match, err := l.InNetwork(network)
	rivals := l.Standalone(network).without(func(a Addr) bool { return err == nil && a.IP() == match.IP() })
	if len(rivals) == 0 {
		return match, err
	}
	ip := previous().Unmap()
	if i := slices.IndexFunc(rivals, func(a Addr) bool { return a.IP() == ip }); i >= 0 {
		return rivals[i], nil
	}
	return match, err
}

// Standalone returns the addresses in network that have /32 or /128, but may be the host's own. A
// floating address shares an interface or a subnet with an ordinary one, or is on a loopback
// interface.
func (l List) Standalone(network netip.Prefix) List {
	ordinary := l.without(func(a Addr) bool { return a.IsFloating() || !isCandidate(a.IP(), network) })
	return l.without(func(a Addr) bool {
		if !a.Prefix.IsSingleIP() || a.onLoopback() || !a.isUp() || !isCandidate(a.IP(), network) {
			return true
		}
		return slices.ContainsFunc(ordinary, func(other Addr) bool {
			return other.Interface.Index == a.Interface.Index || other.Prefix.Contains(a.IP())
		})
	})
}

// InNetwork returns the address that the host has in network, on an interface that is up. Floating
// addresses count only if no other one matches. The error is ErrNoMatch, or ErrAmbiguous if the
// best addresses of two interfaces differ.
func (l List) InNetwork(network netip.Prefix) (Addr, error) {
	matches := l.without(func(a Addr) bool { return !a.isUp() || !isCandidate(a.IP(), network) })
	if len(matches) == 0 {
		return Addr{}, noMatchError{fmt.Sprintf("%v %v (it has %s)", ErrNoMatch, network, l.overview())}
	}
	if fixed := matches.without(Addr.IsFloating); len(fixed) > 0 {
		matches = fixed
	}
	best := matches.bestOfEachInterface()
	// A router can have the same address on several interfaces, which leaves nothing to decide.
	if slices.ContainsFunc(best, func(a Addr) bool { return a.IP() != best[0].IP() }) {
		return Addr{}, AmbiguousError{network, best}
	}
	return best[0], nil
}

// isCandidate reports whether network stands for ip. A network as large as 0.0.0.0/0 does not stand
// for 127.0.0.1, or the start would not wait for a late DHCP lease.
func isCandidate(ip netip.Addr, network netip.Prefix) bool {
	first := network.Masked().Addr()
	return network.Contains(ip) && ip.IsLoopback() == first.IsLoopback() &&
		ip.IsLinkLocalUnicast() == first.IsLinkLocalUnicast()
}

// bestOfEachInterface returns one address for each interface, in the order of the best first.
func (l List) bestOfEachInterface() List {
	sorted := slices.SortedStableFunc(slices.Values(l), compare)
	seen := make(map[int]bool)
	return slices.DeleteFunc(sorted, func(a Addr) bool {
		isRepeated := seen[a.Interface.Index]
		seen[a.Interface.Index] = true
		return isRepeated
	})
}

// compare orders the addresses of one interface and family as transport.AdvertiseAddr does, so that
// naming the network of an agent's address does not change that address.
func compare(a, b Addr) int {
	rank := func(isPreferred bool) int {
		if isPreferred {
			return 0
		}
		return 1
	}
	return cmp.Or(
		rank(a.IsSource)-rank(b.IsSource),
		rank(transport.IsPrivate(a.IP()))-rank(transport.IsPrivate(b.IP())),
		cmp.Compare(a.Lifetime, b.Lifetime),
		cmp.Compare(a.Prefix.Bits(), b.Prefix.Bits()),
	)
}

// describedMax is the number of addresses that a message names. A Kubernetes node has thousands.
const describedMax = 16

// overview describes the addresses that other hosts could use. Floating addresses come last,
// because they are the ones that can be too many.
func (l List) overview() string {
	usable := l.without(func(a Addr) bool { return !a.IP().IsGlobalUnicast() })
	if len(usable) == 0 {
		return "no address that other hosts can reach"
	}
	floating := usable.without(func(a Addr) bool { return !a.IsFloating() })
	return slices.Concat(usable.without(Addr.IsFloating), floating).describe()
}

func (l List) describe() string { return journal.JoinFirst(l, describedMax, Addr.String, ", ", ", ") }
