package query

import (
	"bytes"
	"fmt"
	"time"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/spread"
	"serf/swim"
)

// This file transfers messages of applications. Members without one, such as those of HashiCorp
// Serf, ignore them.

const (
	// broadcastsMax is the maximum number of application broadcasts that wait to be gossiped often
	// enough. They share a queue with queries.
	broadcastsMax = 256
	// broadcastQueueMax is the length of that queue at which broadcasts are rejected. The member
	// then gossips at its maximum rate, and more messages would only delay those of others.
	broadcastQueueMax = 400
	// broadcastDirectMax is the number of members up to which a broadcast can be sent to each of
	// them.
	broadcastDirectMax = 64
	// broadcastBurst is what HashiCorp Serf relays in about one round, before its user events.
	broadcastBurst = spread.RelayBurst / 8
)

// Broadcast implements Cluster.Broadcast.
//
// HashiCorp Serf relays queries before user events, so a busy application could starve the events
// of a mixed cluster. Beyond the relay budget, a broadcast therefore gets the flag that forbids
// HashiCorp Serf to relay it. It is then also sent to each member, because gossip alone may leave
// gaps.
func (qs *Service) Broadcast(now time.Time, payload []byte) error {
	relayed := qs.HasGossipRoom(now)
	direct := !relayed && qs.env.HasPlainMembers()
	queueFull := qs.gossip.InFlight(spread.Queries) >= broadcastsMax || qs.gossip.Len(spread.Queries) >= broadcastQueueMax
	tooManyReceivers := direct && qs.table.Present() > broadcastDirectMax
	if queueFull || tooManyReceivers {
		return fmt.Errorf("membership: %w", eventbus.ErrQueueFull)
	}
	m, err := qs.bus.Broadcast(payload, qs.env.Rand())
	if err != nil {
		return err
	}
	if relayed {
		qs.gossip.ChargeRelay(qs.env.At(now), len(m))
	} else {
		m = eventbus.WithBroadcast(m, false)
	}
	if direct {
		qs.sendToOthers(now, m)
	}
	if qs.table.OthersAlive(true) {
		_, err = qs.gossip.Track(now, spread.Queries, m)
	}
	return err
}

// HasGossipRoom implements Cluster.HasGossipRoom.
func (qs *Service) HasGossipRoom(now time.Time) bool {
	at := qs.env.At(now)
	if qs.table.Present() <= broadcastDirectMax {
		// A small cluster can fall back on direct packets, so broadcasts get a smaller burst there.
		at -= int64(spread.RelayBurst - broadcastBurst)
	}
	return qs.gossip.MayRelay(at)
}

// sendToOthers sends b to each other member that is alive.
func (qs *Service) sendToOthers(now time.Time, b []byte) {
	for m := range qs.table.All {
		if name := m.Name; name != qs.env.Name() && env.IsAlive(qs.node.Lookup(name)) {
			qs.gossip.Send(now, m.Addr, b, false)
		}
	}
}

// OnDirectMessage delivers a message of another application that was received over a stream. It
// returns false if m is another message.
func (qs *Service) OnDirectMessage(x swim.Exchange, m []byte) bool {
	if len(m) == 0 || eventbus.MessageType(m[0]) != eventbus.TypeQuery {
		return false
	}
	from, payload, err := eventbus.DecodeDirect(m)
	if err != nil {
		return false
	}
	q, _ := eventbus.DecodeQuery(m) // DecodeDirect has checked it
	qs.env.Emit(effect.Effect{Kind: effect.KindMessage, Message: &effect.ApplicationMessage{
		From: from, Payload: bytes.Clone(payload), Exchange: x, To: q.ID,
	}})
	return true
}

// DirectTo returns the message that carries payload to the named member over a stream.
func (qs *Service) DirectTo(member string, payload []byte) ([]byte, error) {
	return qs.bus.AppendDirectTo(nil, eventbus.ReceiverID(member), payload)
}

// DatagramTo is DirectTo for a packet.
func (qs *Service) DatagramTo(member string, payload []byte) ([]byte, error) {
	return qs.bus.DatagramTo(eventbus.ReceiverID(member), payload)
}

// DatagramBytesMax returns the maximum length of a payload for DatagramTo.
func (qs *Service) DatagramBytesMax() int { return qs.bus.DatagramBytesMax() }

// RunQuery implements Cluster.RunQuery.
func (qs *Service) RunQuery() eventbus.QueryMessage { return qs.bus.RunQuery() }
