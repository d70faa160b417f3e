package agent

import (
	"context"
	"net/netip"
	"time"

	"serf/membership"
	"serf/swim"
)

// PathTest is a ping that tests the network path to an address: see [Agent.TestPath]. See
// [swim.PathTest] for its fields; To and Timeout are required.
type PathTest = swim.PathTest

// PathResult is the result of a successful PathTest.
type PathResult struct {
	// From is the address that has sent the ack.
	From netip.AddrPort
	RTT  time.Duration
}

// Errors of TestPath, for use with errors.Is. Tests over a stream can also return errors of package
// net.
var (
	// ErrNoAck means that no ack arrived before the timeout.
	ErrNoAck = swim.ErrNoAck
	// ErrUnsent means that the operating system did not send the packet. The log has the reason.
	ErrUnsent = swim.ErrUnsent
)

// TestPath sends one ping, from the gossip socket of this agent, and waits for the ack. The result
// does not affect the status of the member. Path tests do not count as probes.
func (a *Agent) TestPath(ctx context.Context, t PathTest) (PathResult, error) {
	done, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		return l.cluster.TestPath(now, tok, t)
	}})
	return PathResult{From: done.From, RTT: done.RTT}, err
}

// TestReturnPath asks a member to send a long packet back to this agent. It arrives as a response
// of that member to q, which must have QueryParams.WaitFull. The error is membership.ErrNoRelay for
// members that do not support this.
func (q *Query) TestReturnPath(ctx context.Context, member string) error {
	_, err := q.agent.do(ctx, command{run: func(l *loop, now time.Time) error {
		return l.cluster.TestReturnPath(now, q.id, member)
	}})
	return err
}
