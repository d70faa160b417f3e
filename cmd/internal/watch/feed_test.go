package watch

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
	"serf/sim/testutil"
)

// countedAgent is a mock agent with one failed member.
type countedAgent struct {
	rpc.Backend
	generation   atomic.Int64 // 0: it has no group "view", like HashiCorp Serf
	lists, score atomic.Int64
	changesSoon  atomic.Bool // the generation changes after the next list
}

func (a *countedAgent) RatedView() agent.RatedView {
	return agent.RatedView{View: &agent.View{Members: a.Members()}}
}

func (a *countedAgent) Members() []*eventbus.Member {
	a.lists.Add(1)
	if a.changesSoon.Swap(false) {
		a.generation.Add(1)
	}
	return []*eventbus.Member{{Name: "a", Status: eventbus.StatusFailed}}
}

func (a *countedAgent) LastFailure(member string) (agent.Failure, bool) {
	return agent.Failure{Member: member, Time: time.Now(), Cause: agent.CauseStopped}, true
}

func (a *countedAgent) Stats() map[string]map[string]string {
	groups := map[string]map[string]string{"serf": {"health_score": fmt.Sprint(a.score.Load())}}
	if n := a.generation.Load(); n > 0 {
		groups["view"] = map[string]string{"state": "joined", "generation": fmt.Sprint(n)}
	}
	return groups
}

// wantList checks whether the members were read since its last call.
func (a *countedAgent) wantList(t *testing.T, when string, want bool) {
	t.Helper()
	testutil.Want(t, "list "+when, a.lists.Swap(0) > 0, want)
}

// follow returns a function that loads the next snapshot into a state.
func (a *countedAgent) follow(t *testing.T) (load func() *state) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	server := rpc.NewServer(a, rpc.ServerConfig{LoginTimeout: testutil.HangTimeout, WriteTimeout: testutil.HangTimeout})
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	client, err := rpc.Dial(t.Context(), rpc.Options{Addr: listener.Addr().String(), Timeout: testutil.HangTimeout})
	testutil.Require(t, err)
	t.Cleanup(func() { client.Close() })
	s, shown := &session{client: client}, new(state)
	return func() *state {
		n, err := s.load(t.Context())
		testutil.Require(t, err)
		shown.update(n)
		return shown
	}
}

func TestMembersAreLoadedOnlyAfterAChange(t *testing.T) {
	a := new(countedAgent)
	a.generation.Store(1)
	load := a.follow(t)
	load()
	a.wantList(t, "at the start", true)
	a.score.Store(3)
	s := load()
	a.wantList(t, "without a change", false)
	if s.health != "3" || s.members["a"].failure == nil || len(s.changes) > 0 {
		t.Errorf("got %+v, want the new health score, and the member as it was", s)
	}
	a.generation.Add(1)
	a.changesSoon.Store(true)
	load()
	a.wantList(t, "after a change", true)
	load()
	a.wantList(t, "after a change during the last poll", true)
	load()
	a.wantList(t, "after that", false)
}

func TestAgentWithoutGenerationsSendsEachList(t *testing.T) {
	a := new(countedAgent)
	load := a.follow(t)
	for range 2 {
		testutil.Want(t, "requested the causes", load().failures != nil, false)
		a.wantList(t, "in each poll", true)
	}
}

func TestEachChangeReachesAViewThatWasDrawn(t *testing.T) {
	s := newState(newMember("a", "failed", ""))
	for _, tt := range []struct {
		change func()
		want   string
	}{
		{func() { s.event(now, rpc.Event{Type: "user", Name: "deploy"}) }, "deploy"},
		{func() { s.remember([]record{{at: now.Add(-time.Hour), kind: "member-failed", name: "a"}}) }, "  1h"},
		{func() { s.remember([]record{{at: now.Add(-time.Hour), kind: "member-leave", name: "b"}}) }, "member-leave"},
		{func() { s.update(snapshot{at: now, members: []rpc.Member{newMember("a", "alive", "")}}) }, "1 alive"},
	} {
		s.draw(size{80, 24}, now)
		tt.change()
		var text string
		for _, l := range s.draw(size{80, 24}, now) {
			text += l.text() + "\n"
		}
		if !strings.Contains(text, tt.want) {
			t.Errorf("got\n%swant %q", text, tt.want)
		}
	}
}
