package values

import (
	"errors"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/membership/valuetable"
	"serf/sim/testutil"
	"serf/swim"
)

func TestFetchesWithoutAUsableReplyMakeTheTableStale(t *testing.T) {
	for _, tt := range []struct {
		name  string
		reply swim.Event
		want  string
	}{
		{"error", swim.Event{Err: errors.New("refused")}, "m1"},
		{"empty reply", swim.Event{}, "m1"},
		{"malformed reply", swim.Event{Payload: []byte(`{"table":1}`)}, "m1"},
		{"same table", swim.Event{Payload: []byte(`{}`)}, ""},
	} {
		p := parttest.New(2)
		newQuery := func() eventbus.QueryMessage { return eventbus.QueryMessage{} }
		k := New(&p.Settings, &p.Env, &p.Node, &p.Table, &p.Gossip, newQuery)
		k.Enable(p.Now, valuetable.Table{}, false)
		for range retriesMax + 1 {
			p.Now = p.Now.Add(time.Minute)
			k.OnOffer(p.Now, wire.JoinIntent{Node: "m1", ValueSum: 1})
			k.Fire(p.Now)
			tt.reply.Exchange = k.fetches[0].exchange
			k.OnExchange(p.Now, &tt.reply)
		}
		testutil.Want(t, tt.name, k.Replica().Unfetched, tt.want)
	}
}
