package daemon

import (
	"fmt"
	"net"
)

// labelColumns is the column in which the labels of the banner end.
const labelColumns = 27

// printBanner prints the main settings. Scripts match these lines, even the one that is not
// aligned.
func (a *agentProcess) printBanner() {
	line := func(label, value string) { a.out.info(fmt.Sprintf("%*s: %s", labelColumns, label, value)) }
	line("Node name", quote(a.config.NodeName))
	line("Bind addr", quote(a.agent.LocalAddr().String()))
	if a.config.Advertise != "" {
		addr := a.resolved.Advertise
		if addr.Addr().IsUnspecified() || addr.Port() == 0 || advertisesNetwork(a.config) {
			addr = a.agent.View().Local.Addr // the agent has chosen it
		}
		a.out.info(fmt.Sprintf("Advertise addr: %s", quote(addr.String())))
	}
	line("RPC addr", quote(rpcAddrText(a.config.RPCAddr, a.rpcAddr)))
	line("Encrypted", fmt.Sprint(a.agent.Keyring().Len() > 0))
	line("Snapshot", fmt.Sprint(a.config.SnapshotPath != ""))
	line("Profile", a.config.Profile)
	line("Message Compression Enabled", fmt.Sprint(a.config.EnableCompression))
	if a.config.ClusterLabel != "" {
		line("Cluster label", fmt.Sprintf("%q (%s)", a.config.ClusterLabel, a.config.ClusterLabelMode))
	}
	if a.config.Discover != "" {
		line("mDNS cluster", a.config.Discover)
	}
}

// rpcAddrText returns the configured RPC address, or the actual one if the configured one has no
// port or port 0.
func rpcAddrText(configured string, actual net.Addr) string {
	if _, port, err := net.SplitHostPort(configured); actual.Network() == "tcp" && (err != nil || port == "0") {
		return actual.String()
	}
	return configured
}

// quote returns s in quotes, without escapes: scripts use the text between the quotes as it is.
func quote(s string) string { return "'" + s + "'" }

// printInterface prints the address that was chosen if the configuration names an interface.
func (a *agentProcess) printInterface() {
	if a.resolved.ByInterface {
		a.out.output(fmt.Sprintf("Using interface '%s' address '%s'", a.config.Interface, a.resolved.Bind.Addr()))
	}
}
