package watch

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/sim/testutil"
	"serf/transport/memnet"
)

// The server has an empty log, so the history cannot come from there.
func TestHistoryComesAsData(t *testing.T) {
	endpoint, err := memnet.New(memnet.Config{}).Listen(netip.MustParseAddrPort("10.0.0.1:7946"))
	testutil.Require(t, err)
	cfg := agent.Default("a b 10.0.0.9")
	cfg.Transport = endpoint
	a, err := agent.Start(cfg)
	testutil.Require(t, err)
	defer a.Shutdown()
	testutil.Require(t, a.SetTags(t.Context(), map[string]string{"role": "web"}))
	testutil.Require(t, a.UserEvent(t.Context(), "deploy", []byte("v1"), false))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	server := rpc.NewServer(rpc.ForAgent(a), rpc.ServerConfig{Log: journal.New(journal.Options{})})
	defer server.Close()
	go server.Serve(listener)

	o := Options{Connect: func(ctx context.Context) (*rpc.Client, error) {
		return rpc.Dial(ctx, rpc.Options{Addr: listener.Addr().String(), Timeout: testutil.HangTimeout})
	}}
	client, err := o.Connect(t.Context())
	testutil.Require(t, err)
	defer client.Close()
	want := []string{"member-join|a b 10.0.0.9|", "member-update|a b 10.0.0.9|", "user|deploy|v1"}
	testutil.Eventually(t, "the whole history", func() bool {
		var got []string
		readHistory(t.Context(), client, o, func(list []record) {
			for _, r := range list {
				got = append(got, r.kind+"|"+r.name+"|"+r.text)
			}
		})
		return slices.Equal(got, want)
	})
}

func TestHistoryIsShownIfTheLogHasNoPause(t *testing.T) {
	before := time.Now()
	log := journal.New(journal.Options{Now: func() time.Time { return before }})
	go func() {
		for tick := time.Tick(time.Millisecond); t.Context().Err() == nil; <-tick {
			for range 10 {
				log.Printf(journal.Info, "serf", "EventMemberFailed: db 10.0.0.1")
			}
		}
	}()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	server := rpc.NewServer(nil, rpc.ServerConfig{Log: log})
	defer server.Close()
	go server.Serve(listener)

	o := Options{Connect: func(context.Context) (*rpc.Client, error) { return nil, rpc.ErrClosed }}
	dial := rpc.Options{Addr: listener.Addr().String(), Timeout: testutil.HangTimeout}
	var history []record
	testutil.Eventually(t, "an attempt that does not time out", func() bool {
		client, err := rpc.Dial(t.Context(), dial)
		testutil.Require(t, err)
		defer client.Close()
		began := time.Now()
		readHistory(t.Context(), client, o, func(list []record) { history = list })
		return len(history) > 0 || time.Since(began) < historyTimeout
	})
	if len(history) == 0 || history[0].name != "db" {
		t.Errorf("got %v, want the failures of db", history)
	}
}
