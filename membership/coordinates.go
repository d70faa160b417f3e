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
	accepted := false
	if c.coordinates != nil {
		accepted = c.coordinates.HandleAck(id, e.Payload, e.RTT, c.env.Rand()) == nil // it counts errors
	}
	if accepted {
		c.announceCoordinate()
	}
	if c.cfg.ReportProbes {
		c.reportProbe(e, accepted)
	}
}

// reportProbe passes a probe to the driver, which keeps the coordinates of peers for its readers.
func (c *Cluster) reportProbe(e *swim.Event, hasCoordinate bool) {
	n := Notice{Kind: NoticeSwim, Swim: *e}
	if hasCoordinate {
		c.probed, _ = coordinate.DecodePayload(e.Payload) // HandleAck has accepted it
		n.Coordinate = &c.probed
	}
	c.env.Notice(n)
}

// announceCoordinate adds the local coordinate to future acks.
func (c *Cluster) announceCoordinate() {
	if c.coordinates == nil {
		return
	}
	local := c.coordinates.Coordinate()
	c.node.SetAckPayload(coordinate.AppendPayload(c.node.AckPayload()[:0], &local))
}
