package rpc

import (
	"context"

	"serf/agent/internal/control"
	"serf/agent/journal"
)

// command describes how a request is executed.
type command struct {
	// body reports whether a body follows the request header.
	body bool
	// beforeAuth reports whether the command is allowed before authentication.
	beforeAuth bool
	// op determines the role that the client needs.
	op control.Operation
	// kind is set for commands that wait for other members; they run in the background. Changing
	// tags is not one of them, because the next request must already show the new tags.
	kind kind
	// run executes the request and sends the reply. An error ends the connection.
	run func(c *conn, seq uint64, body []byte) error
	// fail sends an error with an empty body. It is nil if the reply has no body.
	fail func(c *conn, seq uint64, text string) error
}

// commands are all commands of the protocol.
var commands = map[string]command{
	"handshake":        {body: true, beforeAuth: true, run: (*conn).runHandshake},
	"auth":             {body: true, beforeAuth: true, run: (*conn).runAuth},
	"members":          {op: control.ReadMembers, run: (*conn).runMembers, fail: (*conn).failMembers},
	"members-filtered": {op: control.ReadMembers, body: true, run: (*conn).runMembersFiltered, fail: (*conn).failMembers},
	"members-strict":   {op: control.ReadMembers, body: true, run: (*conn).runMembersStrict, fail: (*conn).failMembers},
	"join":             {op: control.Join, body: true, kind: kindJoin, run: (*conn).runJoin, fail: (*conn).failJoin},
	"leave":            {op: control.Leave, run: (*conn).runLeave},
	"force-leave":      {op: control.ForceLeave, body: true, kind: kindLeave, run: (*conn).runForceLeave},
	"stats":            {op: control.ReadStats, run: (*conn).runStats, fail: (*conn).failStats},
	"stop":             {body: true, run: (*conn).runStop},
	"event":            {op: control.SendEvent, body: true, run: (*conn).runEvent},
	"tags":             {op: control.ChangeTags, body: true, run: (*conn).runTags},
	"stream":           {op: control.ReadEvents, body: true, run: (*conn).runStream},
	"monitor":          {op: control.ReadLog, body: true, run: (*conn).runMonitor},
	"query":            {op: control.SendQuery, body: true, run: (*conn).runQuery},
	"respond":          {op: control.SendQuery, body: true, run: (*conn).runRespond},
	"install-key":      {op: control.ManageKeys, body: true, kind: kindKeys, run: (*conn).runInstallKey, fail: (*conn).failKeys},
	"use-key":          {op: control.ManageKeys, body: true, kind: kindKeys, run: (*conn).runUseKey, fail: (*conn).failKeys},
	"remove-key":       {op: control.ManageKeys, body: true, kind: kindKeys, run: (*conn).runRemoveKey, fail: (*conn).failKeys},
	"list-keys":        {op: control.ManageKeys, kind: kindKeys, run: (*conn).runListKeys, fail: (*conn).failKeys},
	"doctor":           {op: control.RunDoctor, body: true, run: (*conn).runDoctor},
	"recent-events":    {op: control.ReadEvents, run: (*conn).runRecentEvents},
	"get-coordinate":   {op: control.ReadMembers, body: true, run: (*conn).runCoordinate, fail: (*conn).failCoordinate},
}

func (c *conn) runHandshake(seq uint64, body []byte) error {
	q, err := decodeHandshake(body)
	switch {
	case err != nil:
		return err
	case q.Version != protocolVersion:
		return c.reply(seq, textUnsupportedVersion)
	case c.handshakeDone:
		return c.reply(seq, textHandshakeAgain)
	}
	c.handshakeDone = true
	c.checkLogin()
	return c.reply(seq, "")
}

func (c *conn) runJoin(seq uint64, body []byte) error {
	q, err := decodeJoin(body)
	if err != nil {
		return err
	}
	n, err := c.server.backend.Join(c.ctx, q.Existing, q.Replay)
	return c.replyWith(seq, errorText(err), func(p *chunkWriter) {
		p.buf = appendJoinReply(p.buf, joinReply{Num: int64(n)})
	})
}

func (c *conn) failJoin(seq uint64, text string) error {
	return c.replyWith(seq, text, func(p *chunkWriter) { p.buf = appendJoinReply(p.buf, joinReply{}) })
}

func (c *conn) runForceLeave(seq uint64, body []byte) error {
	q, err := decodeForceLeave(body)
	if err != nil {
		return err
	}
	return c.reply(seq, errorText(c.server.backend.ForceLeave(c.ctx, q.Node, q.Prune)))
}

// runLeave completes a leave even if the client disconnects, then ends the connection. Earlier
// requests get their replies first.
func (c *conn) runLeave(seq uint64, _ []byte) error {
	c.background.wait()
	c.printf(journal.Info, "Graceful leave triggered")
	ctx, cancel := context.WithCancel(c.server.ctx)
	defer cancel()
	err := c.server.backend.Leave(ctx)
	if err != nil {
		c.printf(journal.Err, "leave failed: %v", err)
	}
	c.left = func() { c.server.notifyLeft(err) }
	if err := c.reply(seq, errorText(err)); err != nil {
		return err
	}
	return errHangUp
}

func (c *conn) runStats(seq uint64, _ []byte) error {
	stats := c.grant.VisibleStats(c.server.Stats())
	return c.replyWith(seq, "", func(p *chunkWriter) { p.buf = appendStats(p.buf, stats) })
}

func (c *conn) failStats(seq uint64, text string) error {
	return c.replyWith(seq, text, func(p *chunkWriter) { p.buf = appendStats(p.buf, nil) })
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
