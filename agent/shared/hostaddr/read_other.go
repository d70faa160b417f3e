//go:build !linux

package hostaddr

import (
	"net"
	"net/netip"
)

// readAddrs returns the addresses of interfaces. All of them count as permanent.
func readAddrs(interfaces []net.Interface) (list List, err error) {
	for i := range interfaces {
		addrs, _ := interfaces[i].Addrs() // none if the interface was removed
		for _, addr := range addrs {
			if prefix, err := netip.ParsePrefix(addr.String()); err == nil {
				list = append(list, Addr{Prefix: prefix, Interface: &interfaces[i]})
			}
		}
	}
	return list, nil
}
