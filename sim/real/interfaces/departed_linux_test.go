//go:build real

package interfaces

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// BenchmarkDepartedMemory compares the peak memory of two agents while departed members are removed
// one by one. The seed has seen them leave, and the new host only remembers them.
//
// An agent looks for expired members only four times a minute, so prunes replace the expiries here.
// TestNewHostNeedsLittleMoreThanItsSeed in package agent lets them expire.
func BenchmarkDepartedMemory(b *testing.B) {
	const departed, removed, ratioMax = 10_000, 300, 1.25
	for b.Loop() {
		seed := startSeedOfDeparted(b, departed)
		added := process.OnLoopback(b, process.Ours, "new")
		added.MustStart(b, "-join="+seed.Bind)
		client := must(rpc.Dial(b.Context(), rpc.Options{Addr: added.RPC}))
		lists := func(i int) bool {
			return len(must(client.Known(b.Context(), rpc.Selection{Name: standin.Name(i)}))) > 0
		}
		testutil.Eventually(b, "the new host remembers the members", func() bool { return lists(departed - 1) })
		for i := range removed {
			testutil.Require(b, client.ForceLeave(b.Context(), standin.Name(i), true))
		}
		testutil.Want(b, "the last pruned member is listed", lists(removed-1), false)
		testutil.Require(b, client.Close())

		seedKiB, addedKiB := float64(must(seed.MemoryKiB("VmHWM"))), float64(must(added.MemoryKiB("VmHWM")))
		b.ReportMetric(seedKiB/1024, "MiB-seed")
		b.ReportMetric(addedKiB/1024, "MiB-new")
		if addedKiB > ratioMax*seedKiB {
			b.Errorf("the new host needs %.0f KiB and the seed %.0f KiB, want at most %v times as much", addedKiB, seedKiB, ratioMax)
		}
	}
}

// startSeedOfDeparted returns an agent that has seen n members join and leave.
func startSeedOfDeparted(b *testing.B, n int) *process.Agent {
	members, host := standin.Start(b, process.LoopbackSubnet(b)+".2", n, func(int) map[string]string { return standin.Tags() })
	seed := process.OnLoopback(b, process.Ours, "seed", "-log-level=warn")
	seed.MustStart(b, "-join="+host.Addr.String())
	testutil.Require(b, seed.AwaitMembers(b.Context(), n+1, process.Timeout))
	// Each round repeats the leaves that a full socket buffer has dropped.
	process.Await(b, process.Timeout, time.Second, "all members have left", func() error {
		alive := strings.Fields(seed.MustRun(b, "members", "-status=alive", "-name=web.*", "-columns=name"))
		for k, name := range alive {
			var i int
			must(fmt.Sscanf(name, "web%d", &i))
			must(host.Packets.WriteToUDPAddrPort(members.Leave(i), netip.MustParseAddrPort(seed.Bind)))
			if k%100 == 99 {
				seed.MustRun(b, "info") // gives the agent time to read
			}
		}
		if len(alive) > 0 {
			return fmt.Errorf("%d are alive", len(alive))
		}
		return nil
	})
	return seed
}
