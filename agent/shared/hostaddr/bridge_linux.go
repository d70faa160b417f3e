package hostaddr

import (
	"encoding/binary"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// guestOnlyBridges reports, by interface index, which bridges have no ports but those of containers
// and virtual machines. The result is empty if the kernel does not list its interfaces.
func guestOnlyBridges() map[int]bool {
	dump, _ := syscall.NetlinkRIB(syscall.RTM_GETLINK, syscall.AF_UNSPEC)
	messages, _ := syscall.ParseNetlinkMessage(dump)
	var links []link
	for _, m := range messages {
		if l, ok := parseLink(&m); ok {
			links = append(links, l)
		}
	}
	return withOnlyGuests(links)
}

// parseLink returns the interface that m describes, and false for other messages.
func parseLink(m *syscall.NetlinkMessage) (l link, ok bool) {
	var header syscall.IfInfomsg
	if _, err := binary.Decode(m.Data, binary.NativeEndian, &header); err != nil || m.Header.Type != syscall.RTM_NEWLINK {
		return l, false
	}
	l.index = int(header.Index)
	attributes, _ := syscall.ParseNetlinkRouteAttr(m)
	for _, a := range attributes {
		if len(a.Value) < syscall.SizeofRtAttr {
			continue
		}
		switch a.Attr.Type &^ syscall.NLA_F_NESTED {
		case syscall.IFLA_MASTER:
			l.master = int(binary.NativeEndian.Uint32(a.Value))
		case syscall.IFLA_LINKINFO:
			// The kind is the first nested attribute. Hardware has none, even as a port of a
			// bridge.
			if binary.NativeEndian.Uint16(a.Value[2:]) == unix.IFLA_INFO_KIND {
				l.kind, _, _ = strings.Cut(string(a.Value[syscall.SizeofRtAttr:]), "\x00")
			}
		}
	}
	return l, true
}

// link is a network interface.
type link struct {
	index  int
	kind   string // as in "ip link add type"; empty for hardware
	master int    // index of the bridge or bond that has it as a port, or 0
}

// withOnlyGuests implements guestOnlyBridges.
func withOnlyGuests(links []link) map[int]bool {
	bridges := make(map[int]bool)
	for _, l := range links {
		if l.kind == "bridge" {
			bridges[l.index] = true
		}
	}
	for _, l := range links {
		// A container has a veth, and a virtual machine a tap, whose kind is tun. Incus adds a
		// dummy to set the MTU.
		if l.kind != "veth" && l.kind != "tun" && l.kind != "dummy" {
			delete(bridges, l.master)
		}
	}
	return bridges
}
