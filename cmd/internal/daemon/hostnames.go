package daemon

import (
	"errors"
	"net"
	"slices"
	"strings"

	"serf/cmd/internal/daemon/config"
)

// This file decides which failed lookups prevent a reload. systemd first runs the check of the
// configuration as a separate process, so the agent publishes the host names that it uses.

// hostNames returns the host names in addresses.
func hostNames(addresses ...string) (names []string) {
	for _, addr := range addresses {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		if isHostName(host) {
			names = append(names, host)
		}
	}
	return names
}

// publishHostNames lets the check before a reload find the host names that this agent has started
// with, until withdraw is called.
func publishHostNames(c config.Config) (withdraw func()) {
	names := hostNames(c.Bind, c.Advertise, c.RPCAddr, c.HTTPAddr, c.DNSAddr)
	if len(names) == 0 {
		return func() {}
	}
	return publishText(strings.Join(names, "\n"))
}

// namesInUse returns the host names of the agent that this check precedes a reload of.
func (a *agentProcess) namesInUse() []string {
	addresses := strings.Fields(publishedText(a.command.Getenv("MAINPID")))
	// The check has the flags of that agent.
	for _, key := range []string{"bind", "advertise", "rpc_addr", "http_addr", "dns_addr"} {
		addr, _ := a.source.flags[key].(string)
		addresses = append(addresses, addr)
	}
	return hostNames(addresses...)
}

// hasMistypedName reports whether err says that a name does not exist, other than those in use.
// The next start would fail with it.
func hasMistypedName(err error, inUse []string) bool {
	return slices.ContainsFunc(parts(err), func(problem error) bool {
		lookup, isLookup := errors.AsType[*net.DNSError](problem)
		return isLookup && lookup.IsNotFound && !slices.Contains(inUse, lookup.Name)
	})
}
