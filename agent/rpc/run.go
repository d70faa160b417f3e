package rpc

import (
	"context"

	"serf/agent/internal/control"
)

// relaysMax limits the requests of "serf run" that one connection has in progress. At the limit, no
// further request is read until one of them has its reply. There is room for 32 cancels, 48 other
// requests, and as many that the command has abandoned.
const relaysMax = 128

type relayRequest struct {
	Node    string
	Request []byte
}

type relayReply struct{ Reply []byte }

// runRelay passes a request of "serf run" to a member. Unlike other requests that wait for members,
// these run concurrently and are answered in any order.
func (c *conn) runRelay(seq uint64, q relayRequest) error {
	grant := c.grant
	return c.startTask(c.background.relays, func() {
		ctx, stop := grant.While(c.ctx, control.RelayRun)
		defer stop()
		mayDrain := grant.Allows(control.ChangeTags)
		reply := c.server.cfg.RelayRun(ctx, q.Node, q.Request, mayDrain)
		err := context.Cause(ctx)
		if err == nil {
			err = c.replyBody(seq, "", relayReply{reply})
		}
		if err != nil {
			c.closeWith(err)
		}
	})
}

// RelayRun calls [ServerConfig.RelayRun] of the agent, for "serf run". HashiCorp Serf rejects it as
// an unsupported command and closes the connection.
func (c *Client) RelayRun(ctx context.Context, member string, message []byte) ([]byte, error) {
	body := encode(relayRequest{Node: member, Request: message})
	reply, err := fetch[relayReply](ctx, c, request{command: "relay-run", body: body})
	return reply.Reply, err
}
