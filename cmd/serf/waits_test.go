package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/cmd/internal/run/releasecmd"
	"serf/eventbus"
	"serf/sim/testutil"
)

// This file tests the defaults that program.shortWaits and program.rpcTimeout replace elsewhere.

// hungBackend never ends a query, and returns no members until testEnded is closed.
type hungBackend struct {
	fakeBackend
	testEnded <-chan struct{}
}

func (b hungBackend) Members() []*eventbus.Member {
	<-b.testEnded
	return nil
}

func (hungBackend) Query(context.Context, eventbus.QueryParams) (rpc.Answers, error) {
	return endlessAnswers{}, nil
}

type endlessAnswers struct{}

func (endlessAnswers) Next(ctx context.Context) (agent.Reply, error) {
	<-ctx.Done()
	return agent.Reply{}, ctx.Err()
}

func (endlessAnswers) Dropped() uint64 { return 0 }
func (endlessAnswers) Close()          {}

// A busy machine only makes a wait longer, so the upper limit is that for a hang.
func TestCommandsWaitForAHungAgentByDefault(t *testing.T) {
	t.Parallel()
	silent := serve(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	// "serf run" selects from this view, and asks the backend only for its last list.
	view := agent.RatedView{View: &agent.View{Members: fakeBackend{}.Members()}}
	endRun := func(context.Context, string, []byte, bool) []byte { return []byte("not a reply") }
	hung := serveBackend(t, ratedBackend{hungBackend{testEnded: t.Context().Done()}, view}, rpc.ServerConfig{RelayRun: endRun})
	var all sync.WaitGroup
	for _, tt := range []struct {
		addr, command string
		want          time.Duration
	}{
		{silent, "members", 10 * time.Second},
		{silent, "doctor -quick -bind=127.0.0.1:0", 6 * time.Second},
		{hung, "query -rpc-timeout=1h -timeout=1ms up", 10 * time.Second},
		{hung, "run -rpc-timeout=1h -all deploy", 2 * time.Second},
	} {
		all.Go(func() {
			var out bytes.Buffer
			p := &program{stdin: strings.NewReader(""), stdout: &out, stderr: &out, getenv: func(string) string { return "" }}
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			defer cancel()
			name, rest, _ := strings.Cut(tt.command, " ")
			p.run(ctx, append([]string{name, "-rpc-addr=" + tt.addr}, strings.Fields(rest)...))
			if took := time.Since(began); took < tt.want || took >= testTimeout {
				t.Errorf("serf %s ended after %v, want %v:\n%s", tt.command, took, tt.want, &out)
			}
		})
	}
	all.Wait()
}

func TestReleaseWaitsForItsLastOverviewByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r releasecmd.Release
		r.Relay = func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		began := time.Now()
		new(program).lastOverview(interrupted, r)
		testutil.Want(t, "the wait", time.Since(began), 2*time.Second)
	})
}
