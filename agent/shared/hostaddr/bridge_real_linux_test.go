//go:build real

package hostaddr

import (
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestKernelRevealsGuestBridgesWithAnyName(t *testing.T) {
	h := process.NewHost(t)
	h.IP("link add incusbr0 type bridge", "addr add 10.77.0.1/24 dev incusbr0",
		"link add guest master incusbr0 type veth peer name eth0", "addr add 10.77.0.2/24 dev eth0",
		"tuntap add vm mode tap", "link set vm master incusbr0",
		"link add empty type bridge", "addr add 10.78.0.1/24 dev empty",
		"link add lan type bridge", "addr add 10.79.0.1/24 dev lan",
		"link add uplink master lan type vxlan id 1 dstport 4789")
	got := make(map[string]bool)
	testutil.Require(t, h.Do(func() error {
		list, err := Read()
		for _, a := range list.WithoutLoopback().WithGuestBridges() {
			if a.IP().Is4() {
				got[a.Interface.Name] = a.IsOnGuestBridge()
			}
		}
		return err
	}))
	testutil.WantEqual(t, "guest bridges", got, map[string]bool{"incusbr0": true, "empty": true, "eth0": false, "lan": false})
}
