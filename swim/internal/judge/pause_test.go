package judge_test

import (
	"testing"
	"time"

	"serf/swim/internal/parttest"
)

// The network of the local member is down while the tolerated pause of its only peer ends. The peer
// may be back already, but its refutation can arrive only after the outage.
func TestSuspectGetsAnIntervalAfterALocalOutage(t *testing.T) {
	const outageStart, outageEnd = 5 * time.Second, 10250 * ms
	for _, tt := range []struct {
		what      string
		refutes   bool
		departure time.Duration
	}{
		{"stays silent", false, outageEnd + time.Second},
		{"refutes within the interval", true, -1},
	} {
		t.Run(tt.what, func(t *testing.T) {
			s := newScene(t, 2, tolerant, func(c *parttest.Config) { c.Absence.Gap = int64(2 * time.Second) })
			receive := func(d time.Duration) {
				for range d / (250 * ms) {
					s.Peers.Absence.NoteTraffic(s.Env.Now())
					s.Run(250 * ms)
				}
			}
			s.suspect(1, 1, 0)
			receive(outageStart)
			s.Run(outageEnd - outageStart)
			receive(750 * ms)
			if tt.refutes {
				s.alive(1, 2, 1)
			}
			receive(30 * time.Second)
			s.wantDeparture(tt.departure, tt.departure)
		})
	}
}
