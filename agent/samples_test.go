package agent

import (
	"slices"
	"testing"
	"time"

	"serf/sim/testutil"
)

func takeSamples(a *Agent) map[string][]float64 {
	byName := make(map[string][]float64)
	a.TakeSamples(func(name string, v float64, _ int) { byName[name] = append(byName[name], v) })
	return byName
}

func TestEachProbeIsMeasuredOnceInMilliseconds(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2)[0]
		takeSamples(a)
		w.pass(2 * time.Second)
		takeSamples(a)
		end := time.Now().Add(3 * time.Second)
		_, err := a.TestPath(t.Context(), PathTest{To: addr(2), Timeout: time.Second}) // is not a probe
		testutil.Require(t, err)
		w.pass(time.Until(end))
		got := takeSamples(a)
		if times := got["memberlist.probeNode"]; !slices.Equal(times, []float64{2, 2, 2}) {
			t.Errorf("got %v, want three round trips of 2 ms", times)
		}
		if moves := got["serf.coordinate.adjustment-ms"]; len(moves) != 3 || slices.Min(moves) < 0.01 || slices.Max(moves) > 2 {
			t.Errorf("got %v, want three moves by a part of the round trip", moves)
		}

		w.isolate(2, true)
		w.pass(4 * time.Second)
		got = takeSamples(a)
		if !slices.Equal(got["memberlist.probeNode"], []float64{1000, 2000}) || got["serf.coordinate.adjustment-ms"] != nil {
			t.Errorf("got %v, want the windows of two failed probes, and no move", got)
		}
	})
}

func TestMessagesHaveTheSizesOfHashiCorpSerf(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		agents := w.cluster(2)
		w.pass(time.Minute)
		for _, a := range agents {
			takeSamples(a)
		}
		testutil.Require(t, agents[0].UserEvent(t.Context(), "e", make([]byte, 100), false))
		w.pass(time.Second)
		for i, name := range []string{"serf.msgs.sent", "serf.msgs.received"} {
			// Debian's serf reports 131 bytes for the same event, which has no stamp there.
			if got := slices.Compact(takeSamples(agents[i])[name]); !slices.Equal(got, []float64{131 + 11}) {
				t.Errorf("%s: got %v, want 142", name, got)
			}
		}
	})
}
