package membership

import (
	"time"

	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/swim"
)

// This file has the inputs with which a driver locks hosts out. The driver holds the new key.

// SetKeyProof sets eventbus.KeyResponse.Proof of the local member until end. It has no effects.
func (c *Cluster) SetKeyProof(proof string, end time.Time) { c.queries.SetKeyProof(proof, end) }

// DropQueries drops the queries that wait to be gossiped. It has no effects.
//
// Suppose that a host that is being locked out has asked all members to install a key of its own.
// If this member passed that query on under the new key, members that have switched would obey it.
func (c *Cluster) DropQueries() { c.gossip.Clear(spread.Queries) }

// Prune is ForceLeave with prune for a member that lacks the cluster's key. It does not count as a
// command in progress, so any number of members can be pruned together.
//
// It also sends the intent directly to peers. If most members are locked out, most gossip goes to
// members that cannot read it. It returns the intent as a message for HandlePacket, or nil.
func (c *Cluster) Prune(now time.Time, node string, peers []*Member) (message []byte) {
	m := wire.LeaveIntent{LTime: roster.Later(c.table.Time()), Node: node, Prune: true}
	intent := wire.AppendLeave(nil, m)
	if c.env.Stopped() || c.gossip.Check(intent) != nil {
		return nil // no member has a name that is too long to be gossiped
	}
	// This only fails if too many intents are stored.
	c.table.OnLeaveIntent(c.env.At(now), m.LTime, m.Node, m.Prune)
	c.repair.NoteIntent(m.LTime)
	c.deliverChanges(now)
	c.gossip.Push(now, spread.Intents, intent)
	for _, peer := range peers {
		c.gossip.Send(now, peer.Addr, intent, false)
	}
	c.endInput(now)
	return append([]byte{byte(swim.TypeUser)}, intent...)
}

// IsPrune reports whether a message of a packet is an intent to prune a member.
func IsPrune(message []byte) bool {
	if len(message) < 2 || swim.MessageType(message[0]) != swim.TypeUser {
		return false
	}
	m, err := wire.DecodeLeave(message[1:])
	return err == nil && m.Prune
}
