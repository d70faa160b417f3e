//go:build real

package sidebyside

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// tagInterval is the time between two changes of tags, so that each is handled on its own.
const tagInterval = 50 * time.Millisecond

// measureLarge lets one agent join a large cluster of mock members, which then change their tags.
// The agent of this project also runs its HTTP and DNS listeners.
func measureLarge(t *testing.T, p plan, path string) []row {
	m, a := startMocks(t, p.mocks), process.OnLoopback(t, path, "real")
	if path == process.Ours {
		free, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 2)
		testutil.Require(t, err)
		a.Args = append(a.Args, "-http-addr="+free[0], "-dns-addr="+free[1])
	}
	a.MustStart(t, "-retry-join="+m.addr.String())
	defer a.Kill()
	a.AwaitLog(t, fmt.Sprintf("EventMemberJoin: mock-%05d", p.mocks-1))
	time.Sleep(p.settle) // includes the push/pulls that follow a join
	peak, err := a.MemoryKiB("VmHWM")
	testutil.Require(t, err)

	before, err := a.CPUTime()
	testutil.Require(t, err)
	last, tick := "", time.Tick(tagInterval)
	for i := range p.tagChanges {
		<-tick
		last = m.changeTags(i, a)
	}
	a.AwaitLog(t, "EventMemberUpdate: "+last)
	after, err := a.CPUTime()
	testutil.Require(t, err)
	return []row{
		{fmt.Sprintf("joining %d members: peak memory, MiB", p.mocks), float64(peak) / 1024},
		{"CPU time for a change of tags, µs", float64((after - before).Microseconds()) / float64(p.tagChanges)},
	}
}
