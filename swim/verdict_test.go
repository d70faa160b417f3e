package swim

import (
	"fmt"
	"testing"
	"time"
)

// In a large cluster most members apply an early death without a check of their own.
func TestVerdictOfUncheckedDeathNamesTheReporter(t *testing.T) {
	n := bigNode(t, 4*earlyCheckers)
	for i := 1; i <= 8; i++ {
		handleMessage(t, n, epoch, suspectOf(fmt.Sprint("m", i), 1, "m0"))
		handleMessage(t, n, epoch.Add(time.Second), deadOf(fmt.Sprint("m", i), 1, "m999"))
	}
	verdicts := 0
	for at, _ := n.NextDeadline(); !at.After(epoch.Add(2 * time.Second)); at, _ = n.NextDeadline() {
		n.HandleDeadline(at)
		for e := n.NextEffect(); e != nil; e = n.NextEffect() {
			if e.Kind == EffectEvent && e.Event.Kind == EventLeave {
				verdicts++
				want(t, "reporter", e.Event.Verdict.Reporter, "m999")
				want(t, "checked", e.Event.Verdict.Checked, false)
			}
		}
	}
	want(t, "there are verdicts", verdicts > 0, true)
}
