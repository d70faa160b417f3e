package sim

import (
	"testing"

	"serf/sim/testutil"
)

func TestSwappedAddressesLeadToTheirNewHosts(t *testing.T) {
	w := joined(t, Options{Seed: 1, Hosts: 3, Network: lan, Direct: true})
	w.Move(1)
	first, second := w.hosts[1].addr(), w.hosts[2].addr()
	if w.SwapAddrs(1, 2) == nil {
		t.Fatal("running hosts have exchanged their addresses")
	}
	w.Crash(1)
	w.Crash(2)
	testutil.Require(t, w.SwapAddrs(1, 2))
	testutil.Want(t, "address of host 2", w.hosts[2].addr(), first)
	testutil.Want(t, "host at the first address", w.hostAt(first), 2)
	testutil.Want(t, "host at the second address", w.hostAt(second), 1)
	w.Move(2)
	testutil.Want(t, "host at the address that was given up", w.hostAt(first), -1)
	testutil.Want(t, "host at the new address", w.hostAt(w.hosts[2].addr()), 2)
}
