package run

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
)

func TestServiceLimitsDrainHealthAndOrder(t *testing.T) {
	runtest.InSiteWith(t, 2, 2, func(w *runtest.World) {
		w.Hosts[1].Offered[1].Install("api-v0/0s")
		w.Hosts[2].Service.Install("v0/0s")
		w.Pass(10 * time.Second)
		defer runtest.After(time.Second, func() {
			if all := w.Hosts[2].Offered; !all[0].IsDrained() || all[1].IsDrained() {
				w.T.Error("the drain is not that of http alone")
			}
		})()
		c := w.Deploy("v1")
		c.Service, c.Drain, c.Tags = "http", 5*time.Second, map[string]string{"port_http": "80"}
		c.Want("n1 ok", "n2 ok")
		if !slices.Equal(w.Starts, []string{"n2 deploy v1", "n1 deploy v1"}) {
			w.T.Errorf("started %q", w.Starts)
		}
	})
}

func TestSignatureCoversTheService(t *testing.T) {
	runtest.InSiteWith(t, 1, 2, func(w *runtest.World) {
		for _, forged := range []string{"", "api"} {
			c := w.Command("deploy", "n1")
			c.Service = "http"
			c.Intercept = func(q *wire.Request, pass func(*wire.Request) *wire.Reply) *wire.Reply {
				q.Run.Tags = wire.WithService(nil, forged)
				return pass(q)
			}
			if err := c.Run(w.T.Context()); err != nil || c.Results["n1"].Outcome != wire.Denied {
				w.T.Errorf("as %q: %v, %+v", forged, err, c.Results)
			}
		}
		c := w.Command("deploy", "n0")
		c.Service = "http"
		c.Want("n0 denied: its tags do not match")
		w.WantStarts()
	})
}

func TestUnsignedDrainNeedsTheRightOfTheClient(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		w.Hosts[1].Handlers["deploy"] = runhost.Match{Handlers: 1}
		w.DrainOnly("v1").Want("n1 ok") // the agent itself calls Relay
		c := w.DrainOnly("v1")
		c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
			return w.Hosts[0].Relay.Send(ctx, member, body, false), nil
		}
		c.Want("n1 denied: -drain requires a signed handler or the operator role")
	})
}

func TestStreamsGiveNoRightToDrainByDefault(t *testing.T) {
	runtest.InSite(t, 1, func(w *runtest.World) {
		h := w.Hosts[1]
		h.Network.Serve(func(_ context.Context, r runlink.Request) []byte { return fmt.Append(nil, r.MayDrain) })
		if got, err := w.Hosts[0].Network.Exchange(w.T.Context(), h.Agent.View().Local.Addr, nil); string(got) != "false" {
			w.T.Errorf("may drain = %q, %v; want false", got, err)
		}
	})
}
