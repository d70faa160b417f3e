package membership

import (
	"time"

	"serf/broadcast"
)

const (
	// relayShare is the part (1/relayShare) of the gossip of HashiCorp Serf that optional messages
	// of this implementation may use.
	relayShare = 3
	// relayBurst is the time for which they may use that part in advance.
	relayBurst = 4 * time.Second
)

// relayBudget limits what members of HashiCorp Serf are asked to relay in their queue of queries.
// They send only GossipNodes packets in each GossipInterval, and queries before user events. A
// queue that grows there blocks all events.
type relayBudget struct {
	spentUntil int64 // when the messages so far will have been relayed
}

// allows reports whether another message may be relayed.
func (b *relayBudget) allows(at int64) bool { return b.spentUntil-at < int64(relayBurst) }

// charge counts a message of any member.
func (b *relayBudget) charge(at int64, bytes, members int, cfg *Config) {
	s := &cfg.Swim
	sent := int64(bytes * broadcast.TransmitLimit(s.RetransmitMult, members) * relayShare)
	takes := sent * int64(s.GossipInterval) / int64(max(1, s.GossipNodes)*s.PacketBytesMax)
	b.spentUntil = min(max(b.spentUntil, at)+takes, at+2*int64(relayBurst))
}
