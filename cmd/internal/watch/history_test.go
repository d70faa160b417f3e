package watch

import (
	"context"
	"net"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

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
		return len(history) > 0 || time.Since(began) < historyTime
	})
	if len(history) == 0 || history[0].name != "db" {
		t.Errorf("got %v, want the failures of db", history)
	}
}
