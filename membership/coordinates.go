package membership

import (
	"time"

	"serf/membership/coordinate"
	"serf/swim"
)

func (c *Cluster) initCoordinates() (err error) {
	if c.cfg.DisableCoordinates {
		return nil
	}
	cfg := coordinate.DefaultConfig()
	cfg.PeersMax = c.cfg.MembersMax
	if c.coordinateClient, err = coordinate.New(cfg); err != nil {
		return err
	}
	c.coordinates = &c.coordinateClient
	return nil
}

// Coordinate returns the network coordinate of the local member, or false if coordinates are
// disabled.
func (c *Cluster) Coordinate() (coordinate.Coordinate, bool) {
	if c.coordinates == nil {
		return coordinate.Coordinate{}, false
	}
	return c.coordinates.Coordinate(), true
}

// CachedCoordinate returns the network coordinate of a member as of its last probe, or false if
// there is none.
func (c *Cluster) CachedCoordinate(name string) (coordinate.Coordinate, bool) {
	id, known := c.table.ID(name)
	switch {
	case c.coordinates == nil || !known:
		return coordinate.Coordinate{}, false
	case name == c.env.Name():
		return c.coordinates.Coordinate(), true
	}
	return c.coordinates.Peer(id)
}

// onPinged updates the local coordinate with the round-trip time of a probe. An ack from another
// member with the local name belongs to a name conflict.
func (c *Cluster) onPinged(now time.Time, e *swim.Event) {
	id, failed, local, known := c.table.Probed(e.Member, e.Info.Name)
	switch {
	case !known:
		return
	case local:
		c.queries.OnClaimantAck(now, e.Info.Addr)
		return
	}
	c.leave.OnAck(now, e.Info.Name)
	if failed != nil {
		c.reconnect.OnFailedAck(now, failed)
		return
	}
	if c.cfg.ReportProbes {
		c.env.Notice(Notice{Kind: NoticeSwim, Swim: *e})
	}
	if c.coordinates == nil {
		return
	}
	if err := c.coordinates.HandleAck(id, e.Payload, e.RTT, c.env.Rand()); err != nil {
		return // counted by HandleAck
	}
	c.announceCoordinate()
}

// announceCoordinate adds the local coordinate to future acks.
func (c *Cluster) announceCoordinate() {
	if c.coordinates == nil {
		return
	}
	local := c.coordinates.Coordinate()
	c.node.SetAckPayload(coordinate.AppendPayload(c.node.AckPayload()[:0], &local))
}
