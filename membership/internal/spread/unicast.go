package spread

import (
	"bytes"
	"net/netip"
	"slices"
	"time"

	"serf/membership/internal/env"
	"serf/swim"
)

// unicastsMax is the maximum number of queued unicasts. They are sent by the next Flush,
// so this limits what one batch of received packets can cause.
const unicastsMax = 16384

// copyStreamsMax is the number of open streams at which SendCopy gives up. If a firewall drops TCP
// to a member that sends many queries, the copies would otherwise take all streams of the node,
// and joins and push/pulls with healthy members would fail.
const copyStreamsMax = 128

// unicast is a message to one address. It is sent by a separate call, since another input to the
// failure detector would overwrite the bytes of effects that the driver has not taken yet.
type unicast struct {
	at      int64 // when it is due
	to      netip.AddrPort
	message []byte // nil: a ping for name
	name    string
	stream  bool
	isCopy  bool // see SendCopy
	gossip  bool // message is a local query that has waited; see Hold
}

// Send queues a copy of the Serf message m for one address, in a separate packet or over a stream.
func (g *Sender) Send(now time.Time, to netip.AddrPort, m []byte, stream bool) {
	g.SendAfter(now, 0, to, m, stream)
}

// SendAfter is Send with a delay.
func (g *Sender) SendAfter(now time.Time, delay time.Duration, to netip.AddrPort, m []byte, stream bool) {
	g.queueUnicast(now, unicast{to: to, message: bytes.Clone(m), stream: stream}, delay)
}

// SendCopy is SendAfter over a stream, for a message that is also sent in a packet.
func (g *Sender) SendCopy(now time.Time, delay time.Duration, to netip.AddrPort, m []byte) {
	g.queueUnicast(now, unicast{to: to, message: bytes.Clone(m), stream: true, isCopy: true}, delay)
}

// Hold keeps a copy of a local query. Flush returns it after the delay.
func (g *Sender) Hold(now time.Time, delay time.Duration, m []byte) {
	g.queueUnicast(now, unicast{message: bytes.Clone(m), gossip: true}, delay)
}

// Ping queues a ping. EventPingAcked follows if an agent at the address uses the name.
func (g *Sender) Ping(now time.Time, name string, to netip.AddrPort) {
	g.queueUnicast(now, unicast{to: to, name: name}, 0)
}

func (g *Sender) queueUnicast(now time.Time, u unicast, delay time.Duration) {
	if len(g.unicasts) >= unicastsMax {
		g.env.Stats.SendsDropped++
		return
	}
	u.at = g.env.At(now) + int64(delay)
	g.unicasts = append(g.unicasts, u)
	g.wakeAt = min(g.wakeAt, u.at)
}

// Deadline returns when Flush and then the failure detector must be called.
func (g *Sender) Deadline() int64 { return g.wakeAt }

// Flush sends the unicasts that are due. It stops at each message of Hold that is due, and returns
// it. The caller may queue more messages then, and must call Flush until it returns nil.
func (g *Sender) Flush(now time.Time) (held []byte) {
	// A new pass recomputes wakeAt. An interrupted one must keep what it has found so far.
	if g.flushed == 0 {
		g.wakeAt = env.Never
	}
	if len(g.unicasts) == 0 {
		return nil
	}
	return g.flush(now)
}

// Stop sends all waiting messages, even those that are not due. It drops pings and held queries.
func (g *Sender) Stop(now time.Time) {
	g.unicasts = slices.DeleteFunc(g.unicasts, func(u unicast) bool { return u.gossip || u.message == nil })
	for i := range g.unicasts {
		g.unicasts[i].at = g.env.At(now)
	}
	g.Flush(now)
}

// flush continues a pass over unicasts, which it compacts in place. unicasts[:waiting] are kept for
// later, unicasts[waiting:flushed] are finished, and the rest has not been looked at. Both cursors
// are 0 between passes. They are fields because a pass is interrupted at each held message, and the
// caller may append unicasts meanwhile.
func (g *Sender) flush(now time.Time) (held []byte) {
	for g.flushed < len(g.unicasts) {
		u := g.unicasts[g.flushed]
		g.flushed++
		var err error
		// A copy is also a stream, so its limit comes first.
		switch {
		case u.at > g.env.At(now):
			g.unicasts[g.waiting], g.wakeAt = u, min(g.wakeAt, u.at)
			g.waiting++
		case u.gossip:
			return u.message
		case u.message == nil:
			err = g.node.Ping(now, u.name, u.to)
		case u.isCopy && len(g.streams) >= copyStreamsMax:
			err = swim.ErrBusy
		case u.stream:
			err = g.sendStream(now, u.to, u.message)
		default:
			err = g.node.SendUser(now, u.to, u.message)
		}
		if err != nil {
			g.env.Stats.SendsFailed++
		}
	}
	g.unicasts, g.flushed, g.waiting = slices.Delete(g.unicasts, g.waiting, len(g.unicasts)), 0, 0
	return nil
}

func (g *Sender) sendStream(now time.Time, to netip.AddrPort, m []byte) error {
	x, err := g.node.SendUserStream(now, to, m)
	if err == nil {
		g.streams = append(g.streams, x)
	}
	return err
}

// OnExchange reports whether e is the end of a unicast's stream, and counts its failure. If a
// firewall blocks TCP to the sender of a query, nothing else shows that large responses are lost.
func (g *Sender) OnExchange(e *swim.Event) bool {
	i := slices.Index(g.streams, e.Exchange)
	if i < 0 {
		return false
	}
	g.streams = slices.Delete(g.streams, i, i+1)
	if e.Err != nil {
		g.env.Stats.SendsFailed++
	}
	return true
}
