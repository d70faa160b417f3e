//go:build !linux

package transport

import "net"

// readAddrTable reads the addresses of interfaces. All of them count as permanent.
func readAddrTable(interfaces []net.Interface) (addrTable, error) {
	table := addrTable{addrs: make(map[int][]net.Addr)}
	for _, ifi := range interfaces {
		table.addrs[ifi.Index], _ = ifi.Addrs() // none if the interface was removed
	}
	return table, nil
}
