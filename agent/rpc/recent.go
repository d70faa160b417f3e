package rpc

import (
	"context"
	"time"

	"serf/swim/msgpack"
)

// RecentEvent is a user event, a query or a change of a member that happened before the request.
type RecentEvent struct {
	Event   string // such as "user", "query", "query-sent", "run-sent" or "member-failed"
	Name    string // of the event, or of the member
	Payload []byte
	Age     time.Duration // since its delivery; the clocks of client and agent can differ
}

type recentReply struct{ Events, Changes []RecentEvent }

// runRecentEvents sends the latest user events and queries, and the latest changes of members.
// HashiCorp Serf does not know this command.
func (c *conn) runRecentEvents(seq uint64) error {
	events := c.server.backend.RecentEvents()
	changes := c.server.backend.RecentChanges()
	return c.replyWith(seq, "", func(p *chunkWriter) {
		p.buf = msgpack.AppendMap(p.buf, 2)
		p.buf = msgpack.AppendArray(msgpack.AppendStr8String(p.buf, "Events"), len(events))
		for _, e := range events {
			writeRecent(p, RecentEvent{e.Type.String(), e.Name, e.Payload, time.Since(e.Time)})
		}
		p.buf = msgpack.AppendArray(msgpack.AppendStr8String(p.buf, "Changes"), len(changes))
		for _, e := range changes {
			writeRecent(p, RecentEvent{e.Type.String(), e.Member, nil, time.Since(e.Time)})
		}
	})
}

func writeRecent(p *chunkWriter, e RecentEvent) {
	p.buf = msgpack.AppendMap(p.buf, 4)
	p.buf = msgpack.AppendStr8String(msgpack.AppendStr8String(p.buf, "Event"), e.Event)
	p.buf = msgpack.AppendStr8String(msgpack.AppendStr8String(p.buf, "Name"), e.Name)
	p.buf = msgpack.AppendBin(msgpack.AppendStr8String(p.buf, "Payload"), e.Payload)
	p.buf = msgpack.AppendInt(msgpack.AppendStr8String(p.buf, "Age"), int64(e.Age))
	p.flushFull()
}

// RecentEvents returns the latest user events and queries that the agent has delivered, oldest
// first. HashiCorp Serf rejects it as an unsupported command and closes the connection.
func (c *Client) RecentEvents(ctx context.Context) ([]RecentEvent, error) {
	reply, err := fetch[recentReply](ctx, c, request{command: "recent-events"})
	return reply.Events, err
}

// RecentChanges is like [Client.RecentEvents], but returns the latest changes of members. The list
// is empty only if the agent does not record them, because its own join is a change.
func (c *Client) RecentChanges(ctx context.Context) ([]RecentEvent, error) {
	reply, err := fetch[recentReply](ctx, c, request{command: "recent-events"})
	return reply.Changes, err
}
