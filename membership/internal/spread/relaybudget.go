package spread

import (
	"time"

	"serf/broadcast"
)

// The relay budget limits what members of HashiCorp Serf are asked to relay in their queue of
// queries. They send only GossipNodes packets in each GossipInterval, and queries before user
// events. A queue that grows there blocks all events.

const (
	// relayShare is the part (1/relayShare) of the gossip of HashiCorp Serf that optional messages
	// of this implementation may use.
	relayShare = 3
	// RelayBurst is the time for which they may use that part in advance.
	RelayBurst = 4 * time.Second
)

// MayRelay reports whether the budget allows another message at the given time.
func (g *Sender) MayRelay(at int64) bool { return g.RelayBacklog(at) < RelayBurst }

// RelayBacklog returns how long HashiCorp Serf still needs to relay the messages so far.
func (g *Sender) RelayBacklog(at int64) time.Duration { return time.Duration(g.relayedAt - at) }

// ChargeRelay counts a message of any member.
//
// It estimates how long HashiCorp Serf needs to relay the message. Without the budget, a series of
// queries would block the user events there. The backlog is limited, so that one burst does not
// slow down queries for minutes.
func (g *Sender) ChargeRelay(at int64, bytes int) {
	sent := int64(bytes * broadcast.TransmitLimit(g.cfg.RetransmitMult, g.members.Present()) * relayShare)
	takes := sent * int64(g.cfg.GossipInterval) / int64(max(1, g.cfg.GossipNodes)*g.cfg.PacketBytesMax)
	g.relayedAt = min(max(g.relayedAt, at)+takes, at+2*int64(RelayBurst))
}
