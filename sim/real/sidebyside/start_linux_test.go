//go:build real

package sidebyside

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
)

// TestStart compares the processor time that an agent uses until its RPC server has replied. The
// two programs take turns, so that other load on the machine affects both alike.
func TestStart(t *testing.T) {
	requireTheirs(t)
	starts := 101
	if testing.Short() {
		starts = 3
	}
	ourAgent, theirAgent := process.OnLoopback(t, process.Ours, "a"), process.OnLoopback(t, process.Theirs, "a")
	var ours, theirs []time.Duration
	for range starts {
		ours, theirs = append(ours, timeStart(t, ourAgent)), append(theirs, timeStart(t, theirAgent))
	}
	const name = "serf agent: CPU time until RPC replies, ms"
	testutil.Require(t, printTable(os.Stdout, []row{{name, median(ours)}}, []row{{name, median(theirs)}}))
}

// timeStart starts and kills an agent. It returns the processor time until the first reply.
func timeStart(t *testing.T, a *process.Agent) time.Duration {
	a.MustStart(t)
	defer a.Kill()
	client, err := rpc.Dial(t.Context(), rpc.Options{Addr: a.RPC, Timeout: process.Timeout})
	testutil.Require(t, err)
	defer client.Close()
	// Process.CPUTime counts in steps of 10 ms, which is about the time of a whole start. This is
	// the clock that clock_getcpuclockid(3) returns.
	const scheduledTime = 2
	var used unix.Timespec
	testutil.Require(t, unix.ClockGettime(int32(^a.PID()<<3|scheduledTime), &used))
	if used.Nano() <= 0 {
		t.Fatalf("%s has used no processor time", a.Path)
	}
	return time.Duration(used.Nano())
}
