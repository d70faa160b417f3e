//go:build unix

package run

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
	"serf/agent/journal"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/handler"
	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/eventbus"
	"serf/sim/testutil"
)

// realMember is the member n0 with real sockets and scripts.
type realMember struct {
	*Server
	handlers *handler.Handlers
	world    *runtest.World
}

func serveHandler(t *testing.T, spec string) realMember {
	cfg := agent.Default("n0")
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	a, err := agent.Start(cfg)
	testutil.Require(t, err)
	t.Cleanup(func() { a.Shutdown() })
	log := journal.New(journal.Options{})
	scripts, err := handler.ParseAll([]string{spec})
	testutil.Require(t, err)
	h := handler.Start(a, log, scripts, handler.Options{})
	t.Cleanup(func() { h.Close(t.Context()) }) // that context has ended, so scripts are killed
	checks := func() []check.Status { return runtest.Passing() }
	return realMember{Serve(a, h, checks, "", log), h, &runtest.World{World: &agenttest.World{Agents: []*agent.Agent{a}}, T: t}}
}

func (m realMember) command(name string) *runtest.Trial {
	c := m.world.Command(name)
	c.List = nil
	c.Relay = func(ctx context.Context, member string, q []byte) ([]byte, error) {
		return m.Relay(ctx, member, q), nil
	}
	return c
}

func TestStopEndsQueryScriptWhoseHandlerWasReplaced(t *testing.T) {
	for _, specs := range [][]string{nil, {"query:a=true", "query:a=false"}} {
		m := serveHandler(t, "query:a=sleep 600")
		after, _ := handler.ParseAll(specs)
		m.handlers.Handle(eventbus.Event{Type: eventbus.Query, Name: "a", Deadline: time.Now().Add(time.Hour)})
		m.handlers.Set(after, handler.Options{})
		stop := func(name string) *runtest.Trial {
			c := m.command(name)
			c.StopScripts, c.Payload = true, nil
			return c
		}
		stop("b").Want("n0 no-handler: no handler for b")
		stop("a").Want("n0 ok: stopped 1 script")
	}
}

func TestSetServicesLetsARunDrain(t *testing.T) {
	m := serveHandler(t, "query:a=true")
	run := func(want string) {
		c := m.command("a")
		c.Drain = time.Millisecond
		c.Want(want)
	}
	run("n0 unsupported: no checks for -drain")
	var ended atomic.Int64
	m.SetServices(runtest.DrainFunc(func() (func(), error) { return func() { ended.Add(1) }, nil }))
	run("n0 ok")
	testutil.Want(t, "drains", ended.Load(), 1)
	testutil.Want(t, "runs", m.Counts()[wire.OK], 1)
}

func TestZeroValuesHaveNothingToReport(t *testing.T) {
	var s Server
	s.SetSignersFile("")
	s.SetLists(nil)
	testutil.Want(t, "counts", len(s.Counts()), 0)
	testutil.Want(t, "statuses", len(new(releasemember.Releases).Statuses()), 0)
}
