//go:build unix

package run

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/check"
	"serf/agent/handler"
	"serf/agent/journal"
	"serf/agent/run/internal/runtest"
	"serf/eventbus"
)

func TestStopEndsQueryScriptWhoseHandlerWasReplaced(t *testing.T) {
	for _, specs := range [][]string{nil, {"query:a=true", "query:a=false"}} {
		cfg := agent.Default("n0")
		cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
		a, err := agent.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Shutdown()
		log := journal.New(journal.Options{})
		before, _ := handler.ParseAll([]string{"query:a=sleep 600"})
		after, _ := handler.ParseAll(specs)
		h := handler.Start(a, log, before, handler.Options{})
		ended, end := context.WithCancel(t.Context())
		end()
		defer h.Close(ended)
		server := Serve(a, h, func() []check.Status { return nil }, "", log)
		w := &runtest.World{World: &agenttest.World{Agents: []*agent.Agent{a}}, T: t}
		stop := func(name string) *runtest.Trial {
			c := w.Stop(name)
			c.List = nil
			c.Relay = func(ctx context.Context, member string, q []byte) ([]byte, error) {
				return server.Relay(ctx, member, q), nil
			}
			return c
		}

		h.Handle(eventbus.Event{Type: eventbus.Query, Name: "a", Deadline: time.Now().Add(time.Hour)})
		h.Set(after, handler.Options{})
		stop("b").Want("n0 no-handler: no handler for b")
		stop("a").Want("n0 ok: stopped 1 script")
	}
}
