//go:build real

package soak

import (
	"context"
	"syscall"

	"serf/agent/rpc"
	"serf/sim/real/process"
)

// stateTimeout is the time for an agent to join, leave or exit, and for an RPC request.
const stateTimeout = process.Timeout

// agent is one member, which can be restarted.
type agent struct {
	*process.Agent
	dir     string
	unwatch context.CancelFunc // ends the event stream of the current run
	run     *run               // nil while the agent is not expected to receive events
}

// stop sends a signal and waits for the exit.
func (a *agent) stop(s syscall.Signal) error {
	_, err := a.Stop(s, stateTimeout)
	return err
}

func (a *agent) dial(ctx context.Context) (*rpc.Client, error) {
	return rpc.Dial(ctx, rpc.Options{Addr: a.RPC, Timeout: stateTimeout})
}

// withClient calls do with a new RPC client and closes it.
func (a *agent) withClient(ctx context.Context, do func(*rpc.Client) error) error {
	c, err := a.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(c)
}
