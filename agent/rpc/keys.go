package rpc

import (
	"context"
	"encoding/base64"
	"maps"

	"serf/agent"
)

func (c *conn) runInstallKey(seq uint64, q keyRequest) error {
	return c.changeKey(seq, q, c.server.backend.InstallKey)
}

func (c *conn) runUseKey(seq uint64, q keyRequest) error {
	return c.changeKey(seq, q, c.server.backend.UseKey)
}

func (c *conn) runRemoveKey(seq uint64, q keyRequest) error {
	return c.changeKey(seq, q, c.server.backend.RemoveKey)
}

// changeKey executes install-key, use-key or remove-key.
func (c *conn) changeKey(seq uint64, q keyRequest, change func(context.Context, string) (*agent.KeyResult, error)) error {
	if _, err := base64.StdEncoding.DecodeString(q.Key); err != nil {
		return c.replyKeys(seq, nil, err, false)
	}
	result, err := change(c.ctx, q.Key)
	return c.replyKeys(seq, result, err, false)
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
		Messages: emptyIfNil(result.Messages),
		NumNodes: result.NumNodes,
		NumErr:   result.NumErr,
		NumResp:  result.NumResp,
	}
	if list {
		reply.Keys = emptyIfNil(result.Keys)
		reply.PrimaryKeys = maps.Clone(result.PrimaryKeys)
		delete(reply.PrimaryKeys, "") // members that do not report it
	}
	return c.replyBody(seq, errorText(err), reply)
}

// runCoordinate sends the network coordinate of a member.
func (c *conn) runCoordinate(seq uint64, q coordinateRequest) error {
	return c.replyBody(seq, "", newCoordinateReply(c.server.backend.Coordinate(q.Node)))
}
