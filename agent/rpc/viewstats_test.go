package rpc

import (
	"reflect"
	"testing"

	"serf/sim/testutil"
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
			"agent": {"name": "a"}, "serf": {"health_score": "0"}, "suspects": {},
			"view": {"state": "joined", "generation": all["view"]["generation"]},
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
