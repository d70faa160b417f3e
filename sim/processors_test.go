package sim

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

// Thirty hosts receive an event at about the same time, and must wait for the processors.
func TestHostsShareProcessors(t *testing.T) {
	delay := func(processors int) time.Duration {
		o := Options{Seed: 3, Hosts: 30, Network: lan, Direct: true, Processors: processors, InputTime: time.Millisecond}
		w := newWorld(t, o)
		testutil.Require(t, w.Assemble())
		w.Run(20 * time.Second)
		if err := w.Converged(); err != nil {
			t.Fatalf("%d processors: %v", processors, err)
		}
		at := w.Now()
		testutil.Require(t, w.Event(0, "deploy", nil))
		received := func() (n int) {
			for i := range 30 {
				n += w.Heard(i, "deploy")
			}
			return n
		}
		if !w.RunUntil(10*time.Second, 100*time.Microsecond, func() bool { return received() >= 20 }) {
			t.Fatalf("%d processors: %d hosts received the event", processors, received())
		}
		return w.Now() - at
	}
	many, two := delay(30), delay(2)
	t.Logf("two thirds of the hosts received an event after %v with 30 processors, %v with 2", many, two)
	if many < 2*time.Millisecond {
		t.Errorf("%v with 30 processors: inputs take no time", many)
	}
	if two < many+5*time.Millisecond {
		t.Errorf("%v with 2 processors, %v with 30: hosts do not wait for processors", two, many)
	}
}
