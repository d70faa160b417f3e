package transport

import (
	"os"
	"slices"
	"strings"
)

// rankLoopback prepares the candidates of loopback interfaces for choose. In a routed network, a
// host has its address there, and its uplinks have none. But load balancers also put addresses
// there that several hosts share. Such a candidate is therefore a last resort, unless it is the
// source of the default route and no uplink has an address that could replace it.
func rankLoopback(loopback, others []candidate, uplinks []string) {
	for i, c := range loopback {
		replaces := func(other candidate) bool {
			isUplink := other.defaultRoute || slices.Contains(uplinks, other.iface)
			return isUplink && (other.addr.Is4() || c.addr.Is6())
		}
		loopback[i].onLoopback = true
		loopback[i].lastResort = !c.defaultRoute || slices.ContainsFunc(others, replaces)
	}
}

// uplinks returns the interfaces of the default routes on Linux, and none on other systems.
func uplinks() (names []string) {
	for _, table := range []struct {
		path        string
		mask, iface int // columns
	}{{"/proc/net/route", 7, 0}, {"/proc/net/ipv6_route", 1, 9}} {
		text, _ := os.ReadFile(table.path) // without the table, no route is known
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line)
			if len(fields) > max(table.mask, table.iface) && strings.Trim(fields[table.mask], "0") == "" {
				names = append(names, fields[table.iface])
			}
		}
	}
	return names
}
