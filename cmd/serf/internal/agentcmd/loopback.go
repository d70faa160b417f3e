package agentcmd

import (
	"errors"
	"fmt"
	"time"

	"serf/agent/config"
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
	if err != nil || c.Advertise != "" || !resolved.Bind.Addr().IsUnspecified() {
		return nil
	}
	addr, err := transport.AdvertiseAddr(resolved.Bind)
	if err != nil {
		return nil
	}
	_, err = transport.FindAdvertisedAddr(resolved.Bind, addr) // ignores the loopback interface
	if !errors.Is(err, transport.ErrNoAdvertise) || isRouteSource(addr.Addr()) {
		return nil
	}
	return fmt.Errorf("only the loopback interface has an address; if no other host shares it, "+
		"-advertise=%v avoids the wait", addr)
}
