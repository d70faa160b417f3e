package rpc

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"serf/agent"
	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

func TestGenerationChangesOnlyWithTheMembers(t *testing.T) {
	_, addr := startServer(t, ForAgent(startAgent(t)), ServerConfig{})
	c := dialClient(t, addr, "")
	generation := func() string {
		t.Helper()
		all, err := c.Stats(t.Context())
		testutil.Require(t, err)
		got, err := c.ViewStats(t.Context())
		testutil.Require(t, err)
		want := statsReply{
			"agent": {"name": "a"}, "serf": {"health_score": "0", "lost_names": ""}, "suspects": {},
			"view": {"state": "joined", "generation": all["view"]["generation"], "removals": "0"},
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		return got["view"]["generation"]
	}
	first := generation()
	testutil.Require(t, c.UserEvent(t.Context(), "deploy", nil, false))
	testutil.Want(t, "generation after an event", generation(), first)
	testutil.Require(t, c.UpdateTags(t.Context(), map[string]string{"role": "web"}, nil))
	testutil.Want(t, "new generation after a new tag", generation() != first, true)
}

func TestForcedLeaveOfAnUnknownMemberReachesTheClientsOfEachAgent(t *testing.T) {
	cfg := agent.Default("b")
	cfg.Bind, cfg.Cluster.BroadcastTimeout = netip.MustParseAddrPort("127.0.0.1:0"), testutil.HangTimeout
	b, err := agent.Start(cfg)
	testutil.Require(t, err)
	defer b.Shutdown()
	a := startAgent(t)
	_, err = b.Join(t.Context(), []string{a.View().Local.Addr.String()}, false)
	testutil.Require(t, err)
	testutil.Require(t, b.ForceLeave(t.Context(), "dead\xff", true))
	for _, member := range []*agent.Agent{a, b} {
		_, addr := startServer(t, ForAgent(member), ServerConfig{})
		c := dialClient(t, addr, "")
		testutil.Eventually(t, "a removal at "+member.Name(), func() bool {
			stats, err := c.ViewStats(t.Context())
			testutil.Require(t, err)
			return stats["view"]["removals"] == "1"
		})
		names, err := c.Removed(t.Context())
		testutil.Require(t, err)
		testutil.WantList(t, "removed", names, "dead\xff")
	}
}

func TestHungEventLoopDoesNotConfirmItsView(t *testing.T) {
	hung, resume := make(chan struct{}), make(chan struct{})
	cluster := membership.DefaultLocal()
	cluster.Swim.Name = "b"
	cluster.Swim.AdmitMerge = func([]swim.MemberState) error {
		close(hung)
		<-resume
		return errors.New("no member is admitted")
	}
	a, err := agent.Start(agent.Config{Cluster: cluster, Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	testutil.Require(t, err)
	defer a.Shutdown()
	defer close(resume)
	_, addr := startServer(t, ForAgent(a), ServerConfig{})
	c, peer := dialClient(t, addr, ""), startAgent(t).View().Local.Addr.String()
	go func() { _, _ = a.Join(t.Context(), []string{peer}, false) }()
	<-hung
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if got, err := c.ViewStats(ctx); err == nil {
		t.Errorf("got %v, want no reply", got)
	}
}
