//go:build real

package sidebyside

import (
	"os/exec"
	"testing"
	"time"

	"serf/sim/testutil"
)

// measureCommand measures a call of the command line, as handlers and monitoring make it all day.
// Most of that is the start of the program.
func measureCommand(t *testing.T, p plan, path string) []row {
	p.agents, p.settle = agentsMin, 0
	c := startCluster(t, p, path)
	defer c.Stop()
	var used []time.Duration
	for range p.calls {
		call := exec.CommandContext(t.Context(), path, "members", "-rpc-addr="+c.Agents[0].RPC)
		testutil.Require(t, call.Run())
		used = append(used, call.ProcessState.UserTime()+call.ProcessState.SystemTime())
	}
	return []row{{"serf members: CPU time of the command, ms", median(used)}}
}
