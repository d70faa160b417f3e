package check

import (
	"context"
	"net"
	"net/netip"
)

// Network is what an attempt needs from its host. Tests on virtual time have their own.
type Network interface {
	// Local returns the addresses at which to look for a service of this host; see hostAddrs.
	Local(name string, advertised netip.Addr) []netip.Addr
	// Dial opens a TCP connection.
	Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error)
	// Run returns an error unless the program exits with status 0.
	Run(ctx context.Context, program []string) error
}

// On returns c with the network n. A nil network stands for that of this host.
func (c Check) On(n Network) Check {
	c.network = n
	return c
}

// Network returns the network of c.
func (c Check) Network() Network {
	if c.network == nil {
		return system{}
	}
	return c.network
}

// system is the Network of this host.
type system struct{}

func (system) Local(name string, advertised netip.Addr) []netip.Addr {
	return hostAddrs(name, advertised)
}

func (system) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", to.String())
}

func (system) Run(ctx context.Context, program []string) error { return runProgram(ctx, program) }
