package advertise

import (
	"net/netip"

	"serf/agent/internal/netaddr"
	"serf/agent/journal"
)

// WarnPublic warns if hosts outside the local network may reach this agent. configured reports
// whether the operator has chosen the advertised address.
func WarnPublic(log *journal.Journal, bound, advertised netip.Addr, configured, encrypted bool) {
	if bound == netip.IPv4Unspecified() && !configured && netaddr.IsPublic(advertised) {
		log.Printf(journal.Warn, "agent", "this host has only public addresses: members reach this agent at %v "+
			"(use -advertise or -bind to choose another address)", advertised)
	}
	if bound.IsUnspecified() {
		bound = advertised
	}
	if netaddr.IsPublic(bound) && !encrypted {
		log.Printf(journal.Warn, "memberlist", "Binding to public address without encryption!")
	}
}
