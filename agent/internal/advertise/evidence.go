package advertise

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/views"
	"serf/swim"
)

// neighborsMax limits the members that askNeighbors pings.
const neighborsMax = 8

// judgeFirstChoice finds out whether the peer of p reaches the address that the agent has chosen at
// its start. The source address of p is another one.
func (c *Checker) judgeFirstChoice(ctx context.Context, p Path, acked func(swim.PathTest) bool) {
	var hasFailed atomic.Bool
	arrives, controls := c.pingBothWays(ctx, p.peer, func(t swim.PathTest) bool {
		if t.ReplyToSource {
			return acked(t)
		}
		arrives, err := c.ackedAt(ctx, p.advertised, t)
		if err != nil {
			hasFailed.Store(true)
		}
		return arrives
	})
	switch {
	case arrives:
		c.first.noteReached(p.peer.Addr())
	case hasFailed.Load():
		// The process may have no file descriptor left. That says nothing about the address.
	case controls >= reachControlsMin:
		c.askNeighbors(ctx, p.advertised.Addr(), acked)
		c.first.noteUnreached(ctx, p)
	}
}

// ackedAt sends the ping t, and reports whether its ack has arrived at the advertised address.
//
// A peer that does not list this agent at that address acks to the source of the packet instead.
// That is usual after a reboot, because the peer still has the previous address. The ping therefore
// comes from a new port, where such an ack is lost.
func (c *Checker) ackedAt(ctx context.Context, advertised netip.AddrPort, t swim.PathTest) (bool, error) {
	ping := swim.Ping{Sequence: rand.Uint32(), Source: advertised, SourceNode: []byte(c.cfg.Views.Latest().Local.Name)}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	arrived := make(chan struct{})
	noteAck := sync.OnceFunc(func() { close(arrived) })
	stop := c.cfg.Network.Tap(func(_ netip.AddrPort, _ time.Time, message []byte) bool {
		isAwaited := isAck(message, ping.Sequence)
		if isAwaited {
			noteAck()
		}
		return isAwaited
	})
	defer stop()
	if err := c.cfg.Network.SendFromNewPort(t.To, swim.AppendPing(nil, &ping)); err != nil {
		return false, err
	}
	select {
	case <-arrived:
		return true, nil
	case <-ctx.Done():
		return false, nil
	}
}

func isAck(message []byte, sequence uint32) bool {
	if len(message) == 0 || swim.MessageType(message[0]) != swim.TypeAck {
		return false
	}
	ack, err := swim.DecodeAck(message)
	return err == nil && ack.Sequence == sequence
}

// askNeighbors finds out whether members in the network of the advertised address reach it. A VPN
// may bring a seed that does not, together with members on the local network that do.
func (c *Checker) askNeighbors(ctx context.Context, advertised netip.Addr, acked func(swim.PathTest) bool) {
	var wg sync.WaitGroup
	defer wg.Wait()
	asked := 0
	for _, m := range c.cfg.Views.Latest().Members {
		ip := m.Addr.Addr()
		if !views.IsPresent(m) || c.first.host.source(ip) != advertised || c.first.host.has(ip) {
			continue
		}
		wg.Go(func() {
			if arrives, _ := c.pingBothWays(ctx, m.Addr, acked); arrives {
				c.first.noteReached(ip)
			}
		})
		asked++
		if asked == neighborsMax {
			return
		}
	}
}
