package run

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/agent/internal/runlink"
)

func TestServiceLimitsDrainHealthAndOrder(t *testing.T) {
	inSiteWith(t, 2, 2, func(w *world) {
		w.hosts[1].offered[1].install("api-v0/0s")
		w.hosts[2].service.install("v0/0s")
		w.Pass(10 * time.Second)
		defer after(time.Second, func() {
			if all := w.hosts[2].offered; !all[0].isDrained() || all[1].isDrained() {
				w.t.Error("the drain is not that of http alone")
			}
		})()
		c := w.deploy("v1")
		c.Service, c.Drain, c.Tags = "http", 5*time.Second, map[string]string{"port_http": "80"}
		c.want("n1 ok", "n2 ok")
		if !slices.Equal(w.starts, []string{"n2 deploy v1", "n1 deploy v1"}) {
			w.t.Errorf("started %q", w.starts)
		}
	})
}

func TestSignatureCoversTheService(t *testing.T) {
	inSiteWith(t, 1, 2, func(w *world) {
		for _, forged := range []string{"", "api"} {
			c := w.command("deploy", "n1")
			c.Service = "http"
			c.intercept = func(q *request, pass func(*request) *reply) *reply {
				q.Run.Tags = withService(nil, forged)
				return pass(q)
			}
			if err := c.Run(w.t.Context()); err != nil || c.results["n1"].Outcome != Denied {
				w.t.Errorf("as %q: %v, %+v", forged, err, c.results)
			}
		}
		c := w.command("deploy", "n0")
		c.Service = "http"
		c.want("n0 denied: its tags do not match")
		w.wantStarts()
	})
}

// asVersion makes all members claim a version, and check only the tag filters as older ones do.
func (c *trial) asVersion(version int) *trial {
	c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
		b, err := c.relay(ctx, member, body)
		envelope, _ := decode[relayed](b)
		r, replyErr := decode[reply](envelope.Reply)
		if err != nil || replyErr != nil || version == wireVersion {
			return b, err
		}
		q, _ := decode[request](body)
		r.Version, r.Down = version, ""
		if q.Step == stepPrepare && !matchTags(q.Run.Tags, c.listed(member).Tags) {
			r = *refusal(Denied, detailTagsDiffer)
		}
		return encode(relayed{Reply: encode(r)}), nil
	}
	return c
}

func (c *trial) listed(member string) Member {
	list, _ := c.List(context.Background())
	return list[slices.IndexFunc(list, func(m Member) bool { return m.Name == member })]
}

func TestOlderMemberTakesPartIfThatIsTheSame(t *testing.T) {
	const others = "n1 unsupported: an older version: -drain and -wait-healthy would concern its other services too"
	for _, c := range []struct {
		services    int
		drain, wait time.Duration
		isDown      bool
		want        string
	}{
		{1, time.Second, time.Minute, false, "n1 ok"},
		{2, 0, 0, false, "n1 ok"},
		{2, time.Second, 0, false, others},
		{2, 0, time.Minute, false, others},
		{1, 0, 0, true, "n1 unsupported: an older version: while http is down there, -service needs -node"},
	} {
		inSiteWith(t, 1, c.services, func(w *world) {
			if c.isDown {
				w.hosts[1].service.install("v0/0s")
				w.Pass(10 * time.Second)
			}
			run := w.deploy("v1").asVersion(drainVersion)
			run.Service, run.Tags, run.Drain, run.WaitHealthy = "http", map[string]string{"port_http": ".+"}, c.drain, c.wait
			run.want(c.want)
		})
	}
}

func TestSetDrainCannotDrainOneService(t *testing.T) {
	inSite(t, 1, func(w *world) {
		w.hosts[1].SetDrain(w.hosts[1].service.drain)
		c := w.drainOnly("v1")
		c.Service = "http"
		c.want("n1 unsupported: no check of http for -drain")
		w.drainOnly("v1").want("n1 ok")
	})
}

func TestUnsignedDrainNeedsTheRightOfTheClient(t *testing.T) {
	inSite(t, 1, func(w *world) {
		w.hosts[1].handlers["deploy"] = runlink.Match{Handlers: 1}
		w.drainOnly("v1").want("n1 ok") // the embedding program calls Relay
		c := w.drainOnly("v1")
		c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
			return c.relay(runlink.WithDrainRight(ctx, false), member, body)
		}
		c.want("n1 denied: -drain needs a signed handler, or the role operator on an upgraded agent")
	})
}

func TestStreamsGiveNoRightToDrainByDefault(t *testing.T) {
	inSite(t, 1, func(w *world) {
		h := w.hosts[1]
		h.network.Serve(func(_ context.Context, r runlink.Request) []byte { return fmt.Append(nil, r.MayDrain) })
		if got, err := w.hosts[0].network.Exchange(w.t.Context(), h.agent.View().Local.Addr, nil); string(got) != "false" {
			w.t.Errorf("may drain = %q, %v; want false", got, err)
		}
	})
}
