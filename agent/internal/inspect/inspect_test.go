package inspect

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/internal/health"
	"serf/agent/internal/keystore"
	"serf/agent/internal/views"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

var member = netip.MustParseAddrPort("10.0.0.1:7946")

// newInspector returns an Inspector that knows the members n1 and n2. It has no link, so it cannot
// send.
func newInspector() *Inspector {
	from := Sources{Settings: diag.Settings{ProbeInterval: time.Second}, Views: new(views.History), Failures: new(health.Failures)}
	from.Views.Publish(&membership.View{Members: []*membership.Member{
		{Name: "n1", Addr: member, Status: eventbus.StatusAlive}, {Name: "n2", Status: eventbus.StatusAlive},
	}})
	return New(nil, from)
}

func TestReportHasNoCallbackForStrangersOrBeyondTheLimit(t *testing.T) {
	other := netip.MustParseAddrPort("10.0.0.9:7946")
	for _, c := range []struct {
		name      string
		addr      netip.AddrPort
		callbacks int64
	}{{"n1", other, 0}, {"n9", other, 0}, {"n1", member, callbacksMax}} {
		x := newInspector()
		x.callbacks.Store(c.callbacks)
		ping := swim.AppendPing(nil, &swim.Ping{Source: c.addr, SourceNode: []byte(c.name)})
		r := diag.DecodeReply(x.Report(t.Context(), c.addr, diag.WantCallback, ping)).Report
		if r == nil || r.Callback != "" || r.From != c.addr.Addr() || r.Settings != x.from.Settings || x.callbacks.Load() != c.callbacks {
			t.Errorf("%+v: got %+v, and %d callbacks in progress", c, r, x.callbacks.Load())
		}
	}
}

func TestSilentMemberIsAskedForItsKeysAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, start := newInspector(), time.Now()
		x.from.AskForKeys = func(ctx context.Context, rings keystore.Rings) error {
			rings["n1"] = eventbus.KeyResponse{}
			<-ctx.Done()
			return ctx.Err()
		}
		if got := x.Keyrings(t.Context()); len(got) != 1 || time.Since(start) != 2*keyringsTimeout {
			t.Errorf("got %v after %v, want the keys of n1 after two attempts", got, time.Since(start))
		}
	})
}
