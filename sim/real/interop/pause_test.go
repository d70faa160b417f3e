//go:build real

package interop

import (
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
)

// Debian's serf reports the stopped agent after about 6 s. Our agents must not believe that yet.
func TestStoppedAgentFailsAfterTheToleratedPause(t *testing.T) {
	t.Parallel()
	const pause = 12 * time.Second
	c := process.NewCluster(t)
	c.Start(1, process.Theirs)
	agents := c.Start(4, process.Ours, "-tolerated-pause="+pause.String())
	victim, stoppedAt := agents[0], time.Now()
	mustSucceed(t, victim.Signal(syscall.SIGSTOP))
	for _, a := range agents[1:] {
		after := a.AwaitLog(t, "EventMemberFailed: "+victim.Node).At.Sub(stoppedAt)
		t.Logf("%s reported the failure after %v", a.Node, after)
		if after <= pause {
			t.Errorf("%s reported the failure after %v, want more than %v", a.Node, after, pause)
		}
	}
	mustSucceed(t, victim.Signal(syscall.SIGCONT))
	c.AwaitAgreement()
}
