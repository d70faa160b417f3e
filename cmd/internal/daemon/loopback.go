package daemon

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"serf/cmd/internal/daemon/config"
	"serf/transport"
)

// loopbackTimeout is how long a start waits for another address than one of the loopback
// interface. An upgrade of the package allows 30 s for the start.
const loopbackTimeout = 15 * time.Second

// onlyLoopbackAddress returns an error if the agent would choose an address of the loopback
// interface that other hosts may have, too.
//
// Servers behind a load balancer have its address there. At boot, that and static routes are ready
// before DHCP assigns the address by which members know the host. A route that names the address as
// its source shows that it belongs to this host.
func onlyLoopbackAddress(c config.Config) error {
	resolved, err := c.Resolve()
	if err != nil || !resolved.Bind.Addr().IsUnspecified() {
		return nil
	}
	var addr netip.AddrPort
	switch {
	case c.Advertise == "":
		addr, _ = transport.AdvertiseAddr(resolved.Bind) // not valid after an error
	case advertisesNetwork(c):
		addr = resolved.Advertise
	}
	if !addr.IsValid() || addr.Addr().IsLoopback() {
		return nil
	}
	_, err = transport.FindAdvertisedAddr(resolved.Bind, addr) // ignores the loopback interface
	if !errors.Is(err, transport.ErrNoAdvertise) || isRouteSource(addr.Addr()) {
		return nil
	}
	where, otherwise := "", "; otherwise set -advertise to the cluster's network"
	if advertisesNetwork(c) {
		where, otherwise = " in the network "+c.Advertise, ""
	}
	return fmt.Errorf("only the loopback interface has an address%s; if no other host shares it, "+
		"-advertise=%v avoids the wait%s", where, addr, otherwise)
}
