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
		w := &world{World: &agenttest.World{Agents: []*agent.Agent{a}}, t: t, hosts: []*host{{Server: server}}}

		h.Handle(eventbus.Event{Type: eventbus.Query, Name: "a", Deadline: time.Now().Add(time.Hour)})
		h.Set(after, handler.Options{})
		w.stop("b").want("n0 no-handler: no handler for b")
		w.stop("a").want("n0 ok: stopped 1 script")
	}
}
