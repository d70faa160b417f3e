package testutil

import (
	"context"
	"fmt"
	"net"
	"net/netip"
)

// FixedNames is a resolver with fixed names. The lookup of "hangs" does not end.
type FixedNames map[string][]netip.Addr

func (n FixedNames) LookupNetIP(ctx context.Context, _, host string) ([]netip.Addr, error) {
	if host == "hangs" {
		<-ctx.Done()
		return nil, fmt.Errorf("lookup %s: %w", host, ctx.Err())
	}
	if ips, ok := n[host]; ok {
		return ips, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}
