package rpc

import (
	"context"
	"time"

	"serf/agent"
	"serf/swim/msgpack"
)

type failuresReply struct{ Failures []failureRecord }
type removedReply struct{ Names []string }

// failureRecord is an agent.Failure with an age, because the clocks of client and agent can differ.
type failureRecord struct {
	Member   string
	Age      time.Duration
	Cause    agent.Cause
	Detail   string
	Reporter string
}

// runFailures sends the latest failures of members. HashiCorp Serf does not know this command.
func (c *conn) runFailures(seq uint64) error {
	var list []agent.Failure
	for _, m := range c.server.backend.Members() {
		if f, ok := c.server.backend.LastFailure(m.Name); ok {
			list = append(list, f)
		}
	}
	return c.replyWith(seq, "", func(p *chunkWriter) { // after a partition there may be thousands
		p.buf = msgpack.AppendArray(msgpack.AppendStr8String(msgpack.AppendMap(p.buf, 1), "Failures"), len(list))
		for _, f := range list {
			p.buf = appendMessage(p.buf, failureRecord{f.Member, time.Since(f.Time), f.Cause, f.Detail, f.Reporter})
			p.flushFull()
		}
	})
}

// Failures returns the result of [agent.Agent.LastFailure] for each member that has one, sorted by
// name. Some of these members may have returned since. HashiCorp Serf rejects it as an unsupported
// command and closes the connection.
func (c *Client) Failures(ctx context.Context) ([]agent.Failure, error) {
	reply, err := fetch[failuresReply](ctx, c, request{command: "failures"})
	if err != nil {
		return nil, err
	}
	list, now := make([]agent.Failure, len(reply.Failures)), time.Now()
	for i, r := range reply.Failures {
		list[i] = agent.Failure{Member: r.Member, Time: now.Add(-r.Age), Cause: r.Cause, Detail: r.Detail, Reporter: r.Reporter}
	}
	return list, nil
}

func (c *conn) runRemoved(seq uint64) error {
	return c.replyBody(seq, "", removedReply{c.server.backend.Removed()})
}

// Removed returns the latest members whose leave no list shows, because the agent did not list them
// or pruned them immediately. Call it only if [Client.ViewStats] has view.removals.
func (c *Client) Removed(ctx context.Context) ([]string, error) {
	reply, err := fetch[removedReply](ctx, c, request{command: "removed"})
	return reply.Names, err
}
