package advertise

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/membership"
	"serf/swim"
)

// witnessesMax limits the members that askWitnesses pings.
const witnessesMax = 8

// judgeChoice finds out whether the peer of p reaches the address that the agent has chosen, and
// submits it as a finding if no member does. The source address of p is another one.
func (c *Checker) judgeChoice(ctx context.Context, p Path, acked func(swim.PathTest) bool) (isUnreached bool) {
	ctx, cancel := context.WithCancel(ctx)
	var others sync.WaitGroup
	defer others.Wait()
	defer cancel()
	source := c.host.permanent(p.local)
	h, err := readHost(c.host, c.cfg.Within)
	h.addrs = c.host.withGuestBridges(h.addrs)
	isReplaceable := err == nil && c.shared.get().mayCorrectTo(source, h)
	if isReplaceable && !p.isReturn {
		others.Go(func() { c.askWitnesses(ctx, p, acked) })
	}
	var hasFailed atomic.Bool
	arrives, controls := c.pingBothWays(ctx, p.peer, func(t swim.PathTest) bool {
		if t.ReplyToSource {
			return acked(t)
		}
		arrives, err := c.ackedAt(ctx, p.advertised, t)
		if err != nil {
			// The process may have no file descriptor left. That says nothing about the address.
			hasFailed.Store(true)
		}
		return arrives
	})
	if arrives {
		c.noteReached(p.advertised, p.peer.Addr())
	}
	if arrives || hasFailed.Load() || controls < reachControlsMin {
		return false
	}
	if isReplaceable {
		others.Wait()
		c.submit(ctx, finding{peer: p.peer.Addr(), input: func(d *decider, h hostState) decision {
			return d.onUnreached(p.advertised, source, h)
		}})
	}
	return true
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

// askWitnesses finds out whether other members reach the advertised address. A VPN may bring a seed
// that does not, together with members on the local network that do.
func (c *Checker) askWitnesses(ctx context.Context, p Path, acked func(swim.PathTest) bool) {
	select {
	case <-time.After(reachDelay): // the agent merges the push/pull meanwhile
	case <-ctx.Done():
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, member := range c.witnesses(p) {
		isNeighbor := c.host.source(member.Addr()) == p.advertised.Addr()
		wg.Go(func() {
			arrives := c.reaches(ctx, member, func(t swim.PathTest) bool {
				if isNeighbor {
					return acked(t) // the source address is the advertised one
				}
				arrives, _ := c.ackedAt(ctx, p.advertised, t) // the host may have no route there
				return arrives
			})
			if arrives {
				c.noteReached(p.advertised, member.Addr())
			}
		})
	}
}

// reaches is pingBothWays without the pings whose acks are requested at the source address.
func (c *Checker) reaches(ctx context.Context, peer netip.AddrPort, acked func(swim.PathTest) bool) bool {
	arrives, _ := c.pingBothWays(ctx, peer, func(t swim.PathTest) bool { return !t.ReplyToSource && acked(t) })
	return arrives
}

// witnesses returns the addresses of some members on other hosts, except the peer of p. Those in
// the network of the advertised address come first.
func (c *Checker) witnesses(p Path) (chosen []netip.AddrPort) {
	var neighbors, others []netip.AddrPort
	for _, m := range c.cfg.Views.Latest().Members {
		switch ip := m.Addr.Addr(); {
		case !membership.IsPresent(m) || m.Addr == p.peer || ip == p.advertised.Addr():
			// It cannot respond, is pinged anyway, or has made the same choice on its own host.
		case c.host.source(ip) == p.advertised.Addr():
			neighbors = append(neighbors, m.Addr)
		default:
			others = append(others, m.Addr)
		}
	}
	addrs := localAddrs(c.host)
	for _, member := range slices.Concat(neighbors, others) {
		if len(chosen) < witnessesMax && !isOnHost(addrs, member.Addr()) {
			chosen = append(chosen, member)
		}
	}
	return chosen
}
