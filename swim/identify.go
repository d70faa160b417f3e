package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// An address is not an identity: another host may have it now, and belong to another cluster. A
// push/pull would merge the two clusters on both sides as soon as the request is sent. Before a
// node starts one on its own, the peer must therefore have acked a ping for the expected name.
// These steps use the same Exchange, one stream after the other.

// ErrOtherCluster means that the agent at an address is not the expected member, and knows no
// member of this cluster.
var ErrOtherCluster = errors.New("agent of another cluster")

// Rejoin is like Join, for an address that was known earlier. It merges only with the named member,
// or with a peer that knows a member of this cluster. Otherwise the EventExchange has
// ErrOtherCluster, and the peer has learned nothing. name may be empty.
func (n *Node) Rejoin(now time.Time, to netip.AddrPort, name string) (Exchange, error) {
	if err := n.mayDial(to, name); err != nil {
		return 0, fmt.Errorf("swim: join: %w", err)
	}
	n.beginInput(now)
	defer n.endInput()
	e := exchange{kind: exchangeJoin, to: n.withPort(to), name: name}
	x, _ := n.open(e)
	if name == "" {
		n.inspect(x, e)
	} else {
		n.identify(x, e)
	}
	return x, nil
}

// rejoinProber joins a member that has pinged this node by name, although this node knows no other
// member. It has restarted, and the others may not have noticed: without their table it would be
// listed as alive, but could not reply to their queries.
func (n *Node) rejoinProber(to netip.AddrPort, name string) {
	if n.now < n.pushPulls.proberUntil || n.cfg.Variant.PushPullsOnTime || name == n.cfg.Name || n.mayDial(to, name) != nil {
		return
	}
	n.pushPulls.proberUntil = n.now + n.contactGapMax()
	e := exchange{kind: exchangeJoin, to: to, name: name}
	x, _ := n.open(e)
	n.identify(x, e)
}

// pushPullWith starts a push/pull with a member. The caller has checked Config.ExchangesMax.
func (n *Node) pushPullWith(info *Info) {
	e := exchange{kind: exchangePushPull, to: info.Addr, name: info.Name}
	x, _ := n.open(e)
	if n.hasFreshAck() && n.pushPulls.last.info.Name == info.Name || info.Versions.ProtocolMax() < streamPingProtocol {
		n.sendState(x, e)
		return
	}
	n.identify(x, e)
}

// identify pings the expected member over a stream, as the first step of the push/pull e.
func (n *Node) identify(x Exchange, e exchange) {
	e.step, e.sequence = stepIdentify, n.newSequence()
	n.exchanges.open[x] = e
	d := n.dial(x, e.to)
	d.Body = n.encodePing(d.Body, e.sequence, e.name, nil)
}

// inspect requests the state of the peer with a push/pull that contains nothing.
func (n *Node) inspect(x Exchange, e exchange) {
	e.step = stepInspect
	n.exchanges.open[x] = e
	n.dial(x, e.to).State = &State{}
}

// Inspects reports whether the reply on x only identifies the peer, and is not merged.
func (n *Node) Inspects(x Exchange) bool { return n.exchanges.open[x].step == stepInspect }

// proceed starts the next step of a push/pull after the result err, and returns false if there is
// none. Agents close the stream of a ping for another name.
func (n *Node) proceed(x Exchange, e exchange, err error) bool {
	failure, isStream := errors.AsType[*StreamError](err)
	closed := errors.Is(err, ErrReply) || isStream && failure.Failure == FailureNoReply
	switch {
	case e.step == stepFinal || n.local.leaving:
		return false
	case err == nil:
		n.sendState(x, e)
	case e.step == stepIdentify && e.kind == exchangeJoin && closed:
		n.inspect(x, e)
	default:
		return false
	}
	return true
}

// checkCluster returns ErrOtherCluster unless the state of the peer of e has the expected member at
// its address, or another member that this node knows at the same address. Names alone prove
// nothing: many clusters have a "web1".
func (n *Node) checkCluster(e exchange, s *State) error {
	isPeer := func(m MemberState) bool { return m.Status <= Suspect && SameAddr(m.Info.Addr, e.to) }
	for _, m := range s.Members {
		known, ok := n.Lookup(m.Info.Name)
		if isPeer(m) && m.Info.Name == e.name || m.Status <= Suspect && ok && SameAddr(known.Info.Addr, m.Info.Addr) {
			return nil
		}
	}
	n.stats.OtherClusters++
	if i := slices.IndexFunc(s.Members, isPeer); i >= 0 {
		return fmt.Errorf("%w (%s)", ErrOtherCluster, quoteUnprintable(s.Members[i].Info.Name))
	}
	return ErrOtherCluster
}
