package main

import (
	"testing"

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
