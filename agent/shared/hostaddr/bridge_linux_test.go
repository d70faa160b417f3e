package hostaddr

import (
	"testing"

	"serf/sim/testutil"
)

func TestBridgeWithAnUplinkIsNotForGuestsOnly(t *testing.T) {
	for kind, want := range map[string]bool{
		"veth": true, "tun": true, "dummy": true,
		"": false, "bond": false, "vlan": false, "vxlan": false, "macvlan": false,
	} {
		links := []link{{1, kind, 2}, {2, "bridge", 0}, {3, "veth", 2}, {4, "bridge", 0}, {5, "", 0}}
		wantBridges := map[int]bool{4: true}
		if want {
			wantBridges[2] = true
		}
		testutil.WantEqual(t, "bridges with a port of the kind "+kind, withOnlyGuests(links), wantBridges)
	}
}
