package judge_test

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestVerdictCoversTheProbeBeforeTheSuspicion(t *testing.T) {
	for health, before := range map[int]time.Duration{0: 2 * time.Second, 3: 4 * time.Second} {
		s := newScene(t, 5)
		s.Health.Adjust(health)
		s.Peers.Ports.NoteRefusing(1)
		s.confirmed()
		s.Run(10 * time.Second)
		testutil.Want(t, "start", s.Verdict.Since.Sub(s.Env.Time(0)), begin-before)
		testutil.Want(t, "refusing", s.Verdict.Refusing, true)
	}
}

func TestFailureReportFromAnEarlierRunNamesNoReporter(t *testing.T) {
	s := newScene(t, 5)
	s.suspect(1, 1, 2)
	s.dead(1, 1, 0, 2)
	s.Run(5 * time.Second)
	testutil.Want(t, "status and reporter", s.Table.Get(1).Status().String()+s.Verdict.Reporter, "dead")
}
