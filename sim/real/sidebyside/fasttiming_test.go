//go:build real

package sidebyside

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// fastTiming holds the settings for fast reports that the manual shows under "Timing".
var fastTiming = []string{"-tolerated-pause=4s", "-probe-interval=500ms", "-probe-timeout=250ms"}

// measureFastTiming measures how soon agents with fastTiming report a silent host, and how often
// they report a running one. A stopped process stands for the silent host: it refuses nothing.
func measureFastTiming(t *testing.T, p plan) []row {
	c := startCluster(t, p, process.Ours, fastTiming...)
	defer c.Stop()
	rows := c.measureIdle()
	var all []time.Duration
	stoppedAt := make(map[string]time.Time)
	for range p.crashes {
		victim, others := c.last()
		stoppedAt[victim.Node] = time.Now()
		delays := c.delays(failedText+victim.Node, others, crashTimeout, func() { testutil.Require(t, victim.Signal(syscall.SIGSTOP)) })
		victim.Kill()
		all = append(all, delays[others-1])
		time.Sleep(p.settle / 7) // so that the hosts fall silent at different phases of the probes
	}
	falseReports := 0
	for _, a := range c.Agents {
		for _, line := range a.Lines() {
			node, isReport := failedNode(line.Text)
			if at, stopped := stoppedAt[node]; isReport && (!stopped || line.At.Before(at)) {
				falseReports++
			}
		}
	}
	return append(rows,
		row{fmt.Sprintf("silence until all report it: median of %d, ms", p.crashes), median(all)},
		row{"slowest, ms", milliseconds(slices.Max(all))},
		row{"false reports of a failure", float64(falseReports)},
	)
}
