package runlink

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/keystore"
	"serf/agent/internal/link"
	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
	"serf/transport/memnet"
)

var here, there = netip.MustParseAddrPort("10.0.0.1:7946"), netip.MustParseAddrPort("10.0.0.2:7946")

// startStreams returns the Streams of a member whose name is its address.
func startStreams(t *testing.T, n *memnet.Network, addr netip.AddrPort) *Streams {
	e, err := n.Listen(addr)
	testutil.Require(t, err)
	t.Cleanup(func() { _ = e.Close() })
	cfg := Config{Views: new(views.History), Log: journal.New(journal.Options{})}
	cfg.Views.Publish(&membership.View{Local: &membership.Member{Addr: addr}})
	cfg.Link = link.New(t.Context(), link.Config{
		Transport: e, Keys: keystore.Open(keystore.Config{}, nil), Views: cfg.Views, Log: cfg.Log,
		StreamTimeout: 10 * time.Second, NonMembersMax: 2 * acceptsMax,
	})
	cfg.NewQuery = func(context.Context) (eventbus.QueryMessage, error) {
		return eventbus.QueryMessage{Name: []byte("_serf_run"), SourceNode: []byte(addr.String())}, nil
	}
	r := NewStreams(t.Context(), cfg)
	go cfg.Link.AcceptStreams(func(in *link.Request) { r.Respond(in) })
	return r
}

func TestRequestsBeyondTheLimitAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, release := memnet.New(memnet.Config{}), make(chan struct{})
		client, server := startStreams(t, n, here), startStreams(t, n, there)
		server.Serve(func(_ context.Context, r Request) []byte {
			<-release
			return append(r.Body, r.Name...)
		})
		for range acceptsMax {
			go func() {
				if got, err := client.Exchange(t.Context(), there, []byte("from ")); err != nil || string(got) != "from "+here.String() {
					t.Errorf("got %q, %v", got, err)
				}
			}()
		}
		synctest.Wait()
		if _, err := client.Exchange(t.Context(), there, nil); err == nil || !strings.Contains(err.Error(), "too many") || server.Rejected() != 1 {
			t.Errorf("got %v, and %d rejected requests", err, server.Rejected())
		}
		close(release)
		synctest.Wait()
	})
}
