//go:build real

package sidebyside

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/sim/testutil/standin"
)

// tagInterval is the time between two changes of tags, so that each is handled on its own.
const tagInterval = 50 * time.Millisecond

// measureLarge lets one agent join a large cluster of mock members, which then change their tags.
// The agent of this project also runs its HTTP and DNS listeners.
func measureLarge(t *testing.T, p plan, path string) []row {
	tags := func(i int, release string) map[string]string {
		return map[string]string{"role": "web", "zone": fmt.Sprint("zone-", i%3), "release": release}
	}
	m, host := standin.Start(t, process.LoopbackSubnet(t)+".1", p.mocks, func(i int) map[string]string { return tags(i, "v1") })
	a := process.OnLoopback(t, path, "real")
	if path == process.Ours {
		free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 2)
		testutil.Require(t, err)
		a.Args = append(a.Args, "-http-addr="+free[0], "-dns-addr="+free[1])
	}
	a.MustStart(t, "-retry-join="+host.Addr.String())
	defer a.Kill()
	a.AwaitLog(t, "EventMemberJoin: "+standin.Name(p.mocks-1))
	time.Sleep(p.settle) // includes the push/pulls that follow a join
	peak, err := a.MemoryKiB("VmHWM")
	testutil.Require(t, err)

	before, err := a.CPUTime()
	testutil.Require(t, err)
	last, tick := "", time.Tick(tagInterval)
	for i := range p.tagChanges {
		<-tick
		last = standin.Name(i)
		_, err := host.Packets.WriteToUDPAddrPort(m.SetTags(i, tags(i, "v2")), netip.MustParseAddrPort(a.Bind))
		testutil.Require(t, err)
	}
	a.AwaitLog(t, "EventMemberUpdate: "+last)
	after, err := a.CPUTime()
	testutil.Require(t, err)
	return []row{
		{fmt.Sprintf("joining %d members: peak memory, MiB", p.mocks), float64(peak) / 1024},
		{"CPU time for a change of tags, µs", float64((after - before).Microseconds()) / float64(p.tagChanges)},
	}
}
