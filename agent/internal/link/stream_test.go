package link

import (
	"slices"
	"testing"

	"serf/agent/internal/samples"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
)

func TestStreamsAreMeasuredWithoutTheirLabel(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		frame, err := NewSealer(p.client.cfg.Envelope).SealStream(nil, p.client.cfg.Keys.Ring(), swim.AppendState(nil, new(swim.State)), true)
		testutil.Require(t, err)
		var set samples.Set
		set.Take(nil)
		for _, l := range []*Link{p.server, p.client} {
			l.cfg.Samples = &set
			testutil.Require(t, l.SetLabel("production", envelope.LabelRequire))
		}
		testutil.Require(t, p.pushPull())
		got := []int{int(p.client.StreamBytesOut()), int(p.server.StreamBytesOut())}
		set.Take(func(_ string, v float64, _ int) { got = append(got, int(v)) })
		if want := slices.Repeat([]int{len(frame)}, 4); !slices.Equal(got, want) {
			t.Errorf("bytes sent and received by both ends: got %v, want %v", got, want)
		}
	})
}
