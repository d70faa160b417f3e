package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"serf/membership"
	"serf/swim"
)

// PathTest is a ping that tests the network path to an address: see [Agent.TestPath].
//
//	To            netip.AddrPort
//	Name          string        // of the member; default: any member at the address responds
//	Timeout       time.Duration // required
//	Bytes         int           // length of the packet; default: as short as possible
//	Stream        bool          // use a stream instead of a packet
//	ReplyToSource bool          // request the ack at the source address, to pass a NAT device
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

// ResolveJoinAddr returns the IP addresses of a join address. Addresses of single hosts get
// defaultPort if they have none. Programs of exec: addresses are run.
func ResolveJoinAddr(ctx context.Context, text string, defaultPort uint16) ([]netip.AddrPort, error) {
	entries := listEntries([]string{text})
	list, err := parseJoinList(text)
	if list != nil {
		defaultPort = DefaultPort
		entries, err = list.read(ctx, SystemResolver)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to resolve %s: %w", text, err)
	}
	targets, failures := resolveAll(ctx, SystemResolver, entries, defaultPort)
	addrs := make([]netip.AddrPort, len(targets))
	for i, t := range targets {
		addrs[i] = t.Addr
	}
	return addrs, errors.Join(failures...)
}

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
