//go:build !linux

package transport

import "net/netip"

// lifetimes returns no addresses: all count as permanent.
func lifetimes() map[netip.Addr]lifetime { return nil }
