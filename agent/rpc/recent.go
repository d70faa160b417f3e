package rpc

import (
	"context"
	"time"

	"serf/swim/msgpack"
)

// RecentEvent is a user event or a query that was delivered before the request.
type RecentEvent struct {
	Event   string // "user", "query", "query-sent" or "run-sent"
	Name    string
	Payload []byte
	Age     time.Duration // since its delivery; the clocks of client and agent can differ
}

type recentReply struct{ Events []RecentEvent }

// runRecentEvents sends the latest user events and queries, oldest first. HashiCorp Serf does not
// know this command.
func (c *conn) runRecentEvents(seq uint64) error {
	events := c.server.backend.RecentEvents()
	return c.replyWith(seq, "", func(p *chunkWriter) {
		p.buf = msgpack.AppendStr8String(msgpack.AppendMap(p.buf, 1), "Events")
		p.buf = msgpack.AppendArray(p.buf, len(events))
		for _, e := range events {
			p.buf = msgpack.AppendStr8String(msgpack.AppendStr8String(msgpack.AppendMap(p.buf, 4), "Event"), e.Type.String())
			p.buf = msgpack.AppendStr8String(msgpack.AppendStr8String(p.buf, "Name"), e.Name)
			p.buf = msgpack.AppendBin(msgpack.AppendStr8String(p.buf, "Payload"), e.Payload)
			p.buf = msgpack.AppendInt(msgpack.AppendStr8String(p.buf, "Age"), int64(time.Since(e.Time)))
			p.flushFull()
		}
	})
}

// RecentEvents returns the latest user events and queries that the agent has delivered, oldest
// first. HashiCorp Serf rejects it as an unsupported command and closes the connection.
func (c *Client) RecentEvents(ctx context.Context) ([]RecentEvent, error) {
	reply, err := fetch[recentReply](ctx, c, request{command: "recent-events"})
	return reply.Events, err
}
