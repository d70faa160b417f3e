package link

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestFailedTransportIsLoggedUnlessStopping(t *testing.T) {
	for isStopping, want := range map[bool]int{false: 1, true: 0} {
		withPair(t, func(t *testing.T, p *pair) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			l := New(ctx, p.client.cfg)
			if isStopping {
				stop()
			}
			testutil.Require(t, l.cfg.Transport.Close())
			l.ReadPackets()
			l.AcceptStreams(nil)
			log := fmt.Sprint(l.cfg.Log.Tail())
			for _, what := range []string{"packets", "streams"} {
				testutil.Want(t, "lines about "+what, strings.Count(log, "can no longer receive "+what+": "), want)
			}
		})
	}
}
