package rpc

import (
	"context"
	"time"

	"serf/eventbus"
	"serf/membership/coordinate"
	"serf/swim/msgpack"
)

// rttsReply has the estimates from one member to all other alive members.
type rttsReply struct {
	RTTs    map[string]time.Duration // by name
	Unknown int                      // the number of members without a coordinate
}

// runCoordinateOrRTTs sends the estimates of a member if q asks for them, and otherwise its
// coordinate.
func (c *conn) runCoordinateOrRTTs(seq uint64, q coordinateRequest) error {
	if q.AllRTTs {
		if at, ok := c.server.backend.Coordinate(q.Node); ok {
			return c.replyRTTs(seq, q.Node, &at)
		}
	}
	return c.runCoordinate(seq, q)
}

// replyRTTs sends an rttsReply.
func (c *conn) replyRTTs(seq uint64, from string, at *coordinate.Coordinate) error {
	done, err := c.server.load.Send(c.ctx)
	if err != nil {
		return c.replyBody(seq, c.server.overloaded(err), coordinateReply{})
	}
	defer done()
	type estimate struct {
		name string
		rtt  time.Duration
	}
	members := c.server.backend.Members()
	estimates, unknown := make([]estimate, 0, len(members)), 0
	for _, m := range members {
		if m.Status != eventbus.StatusAlive || m.Name == from {
			continue
		}
		if there, ok := c.server.backend.Coordinate(m.Name); ok {
			estimates = append(estimates, estimate{m.Name, at.DistanceTo(&there)})
		} else {
			unknown++
		}
	}
	return c.replyWith(seq, "", func(p *chunkWriter) {
		p.buf = msgpack.AppendMap(msgpack.AppendStr8String(msgpack.AppendMap(p.buf, 2), "RTTs"), len(estimates))
		for _, e := range estimates {
			p.buf = msgpack.AppendInt(msgpack.AppendStr8String(p.buf, e.name), int64(e.rtt))
			p.flushFull()
		}
		p.buf = msgpack.AppendInt(msgpack.AppendStr8String(p.buf, "Unknown"), int64(unknown))
	})
}

// RTTs returns the estimated round-trip times from node to all other alive members by name, and the
// number of these members that have no coordinate. The map is nil if node has no coordinate, or if
// the agent sends only single coordinates, as HashiCorp Serf does.
func (c *Client) RTTs(ctx context.Context, node string) (_ map[string]time.Duration, unknown int, _ error) {
	body := encode(coordinateRequest{Node: node, AllRTTs: true})
	reply, err := fetch[rttsReply](ctx, c, request{command: "get-coordinate", body: body})
	return reply.RTTs, reply.Unknown, err
}
