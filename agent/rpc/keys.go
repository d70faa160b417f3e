package rpc

import (
	"context"
	"encoding/base64"
	"maps"

	"serf/agent"
	"serf/agent/internal/control"
)

// changeKey returns the handler of install-key, use-key or remove-key.
func changeKey(change func(Backend, context.Context, string, KeyOptions) (*agent.KeyResult, error)) handler {
	return handler{body: true, run: func(c *conn, h requestHeader, body []byte) error {
		q, err := decodeRequest[keyRequest](h.Command, body)
		if err != nil {
			return err
		}
		if _, err := base64.StdEncoding.DecodeString(q.Key); err != nil {
			return c.replyKeys(h.Seq, nil, err, false)
		}
		options := KeyOptions{Force: h.Force, InputEnded: c.inputEnded}
		result, err := change(c.server.backend, c.ctx, q.Key, options)
		return c.replyKeys(h.Seq, result, err, false)
	}}
}

// LockOut replaces the key without sending it to members: see [agent.Agent.SwitchKey].
//
// These are commands of their own. An agent that ignored an option of install-key would send the key
// to all members.
type LockOut interface {
	ExpectKey(ctx context.Context, key string) error
	SwitchKey(ctx context.Context, without []string, force bool) (*agent.KeyResult, error)
}

func hasLockOut(cfg *ServerConfig) bool { return cfg.LockOut != nil }

func (c *conn) runExpectKey(seq uint64, q keyRequest) error {
	err := c.server.cfg.LockOut.ExpectKey(c.ctx, q.Key)
	return c.replyKeys(seq, nil, err, false)
}

func (c *conn) runSwitchKey(h requestHeader, q switchRequest) error {
	result, err := c.server.cfg.LockOut.SwitchKey(c.ctx, q.Without, h.Force)
	return c.replyKeys(h.Seq, result, err, false)
}

func (c *conn) runListKeys(seq uint64) error {
	result, err := c.server.backend.ListKeys(c.ctx)
	return c.replyKeys(seq, result, err, true)
}

// replyKeys sends result, which may be nil. list adds the keys.
func (c *conn) replyKeys(seq uint64, result *agent.KeyResult, err error, list bool) error {
	if result == nil {
		result = new(agent.KeyResult)
	}
	reply := KeyResult{
		Messages:  emptyIfNil(result.Messages),
		NumNodes:  result.NumNodes,
		NumErr:    result.NumErr,
		NumResp:   result.NumResp,
		NotStored: result.NotStored,
		Failed:    result.Failed,
		Left:      result.Left,
		Unnamed:   result.Unnamed,
	}
	if list {
		reply.Keys = emptyIfNil(result.Keys)
		reply.PrimaryKeys = maps.Clone(result.PrimaryKeys)
		delete(reply.PrimaryKeys, "") // members that do not report it
		reply.Doubt = errorText(control.Doubt(c.server.backend.RatedView(), 0))
	}
	return c.replyBody(seq, errorText(err), reply)
}

// runCoordinate sends the network coordinate of a member.
func (c *conn) runCoordinate(seq uint64, q coordinateRequest) error {
	return c.replyBody(seq, "", newCoordinateReply(c.server.backend.Coordinate(q.Node)))
}
