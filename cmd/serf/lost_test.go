package main

import (
	"strings"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// The hint about lost members advises this command, which must then not look like a failure.
func TestForceLeaveKnowsALostMember(t *testing.T) {
	c := startCommand("force-leave", "-rpc-addr="+serveBackend(t, &restarted{}, rpc.ServerConfig{}), "db")
	status, err := c.exitStatus()
	testutil.Require(t, err)
	testutil.Want(t, "status", status, 0)
	testutil.Want(t, "output", c.out.String(), "")
}

// unjoined is an agent whose attempts to join have failed so far.
type unjoined struct{ restarted }

func (*unjoined) Stats() map[string]map[string]string {
	return map[string]map[string]string{"view": {"state": "joining"}}
}

func (*unjoined) RatedView() agent.RatedView { return agent.RatedView{View: new(agent.View)} }

func TestForceLeaveWarnsIfTheAgentHasNotJoined(t *testing.T) {
	out, errs, status := runOn(serveBackend(t, &unjoined{}, rpc.ServerConfig{}), false, "force-leave", "-prune", "db")
	if status != 0 || out != "" || !strings.HasPrefix(errs, "warning: this agent has not joined") {
		t.Errorf("got status %d, %q and %q, want only a warning", status, out, errs)
	}
}
