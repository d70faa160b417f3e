package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/eventbus"
)

// runEvent sends a user event.
func (c *conn) runEvent(seq uint64, q eventRequest) error {
	_, err := c.sendAndReply(seq, func(ctx context.Context) error {
		return c.server.backend.UserEvent(ctx, q.Name, q.Payload, q.Coalesce)
	})
	return err
}

// sendAndReply calls send, which sends an event or a query, and replies with its result. It holds
// the output lock meanwhile, so that a stream of this client shows the event after the reply.
func (c *conn) sendAndReply(seq uint64, send func(context.Context) error) (rejected, err error) {
	err = c.sendReply(func(p *chunkWriter) {
		// A client that exits without reading its replies resets the connection. That must not
		// cancel an event or a query that waits for the first join.
		rejected = send(c.server.ctx)
		p.buf = appendReplyHeader(p.buf, replyHeader{Error: errorText(rejected), Seq: seq})
	})
	return rejected, err
}

// runTags changes the tags of the local member.
func (c *conn) runTags(seq uint64, q tagsRequest) error {
	return c.reply(seq, errorText(c.server.backend.UpdateTags(c.ctx, q.Tags, q.DeleteTags)))
}

// runQuery starts a query and sends its responses as they arrive.
func (c *conn) runQuery(seq uint64, q queryRequest) error {
	if n := c.server.cfg.QueriesMax; c.stats.queries.Load() >= int64(n) {
		c.server.counters.subscriptionsRejected.Add(1)
		return c.reply(seq, fmt.Sprintf(textTooManyQueries, n))
	}
	var answers Answers
	rejected, err := c.sendAndReply(seq, func(ctx context.Context) (err error) {
		answers, err = c.server.backend.Query(ctx, q.params())
		return err
	})
	if rejected != nil {
		return err
	}
	if err != nil {
		if answers != nil { // nil: the connection had failed before the query was sent
			answers.Close()
		}
		return err
	}
	c.start(seq, control.SendQuery, &c.stats.queries, func(ctx context.Context) error {
		defer answers.Close()
		if !q.NoDelay {
			_ = await(ctx, nil, firstAnswerDelay-firstRecordDelay) // sendAnswers checks ctx
		}
		return c.sendAnswers(ctx, seq, answers, q.NoDelay)
	})
	return nil
}

// Clients of HashiCorp Serf depend on the timing of its agents, whose responses arrive over seconds
// and whose queries end only at the timeout. The records of a query are therefore delayed, unless
// the client has set NoDelay.
const (
	// firstAnswerDelay is the minimum time between the reply and the first record. The C++ library
	// serf-cpp reads for up to 50 ms before it listens for records, and drops earlier ones.
	firstAnswerDelay = 60 * time.Millisecond
	// doneDelay is the minimum time between the last ack or response and the record "done". These
	// clients drop what they have not handled when it arrives.
	doneDelay = 100 * time.Millisecond
	// batchDelay follows each batch of batchRecords acks and responses. These clients buffer 128,
	// and drop the rest.
	batchDelay   = 10 * time.Millisecond
	batchRecords = 32
)

// sendAnswers sends the responses and the final record. It returns nil if the query, the client or
// the agent has ended.
func (c *conn) sendAnswers(ctx context.Context, seq uint64, answers Answers, noDelay bool) error {
	send := func(record answerRecord) error {
		return c.record(seq, noLoss, func(p *chunkWriter) { p.buf = appendAnswer(p.buf, record) })
	}
	var lastSent time.Time
	for n := 1; ctx.Err() == nil; n++ {
		a, err := answers.Next(ctx)
		switch {
		case err == io.EOF:
			if !noDelay && await(ctx, nil, time.Until(lastSent.Add(doneDelay))) != nil {
				return nil
			}
			return send(answerRecord{Type: answerDone})
		case err != nil:
			return nil
		case a.Kind == agent.ReplyAck:
			a.Payload = nil
		}
		if err := send(answerRecord{Type: a.Kind.String(), From: a.From, Payload: a.Payload}); err != nil {
			return err
		}
		lastSent = time.Now()
		if !noDelay && n%batchRecords == 0 {
			_ = await(ctx, nil, batchDelay) // the loop checks ctx
		}
	}
	return nil
}

// runRespond responds to a query that a stream delivered to this client.
func (c *conn) runRespond(seq uint64, q respondRequest) error {
	id, ok := c.openQueries.find(time.Now(), q.ID)
	if !ok {
		return c.reply(seq, textUnknownQuery)
	}
	return c.reply(seq, respondText(c.server.backend.Respond(c.ctx, id, q.Payload)))
}

// respondText returns the error text of a reply to respond.
func respondText(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, eventbus.ErrQueryUnknown):
		return textUnknownQuery
	case errors.Is(err, eventbus.ErrResponded):
		return textRespondFailed + eventbus.ErrResponded.Error()
	case errors.Is(err, eventbus.ErrDeadline):
		return textRespondFailed + eventbus.ErrDeadline.Error()
	}
	return textRespondFailed + err.Error()
}

// openQueriesMax limits the queries that one client can respond to at a time. Above it, the oldest
// are removed.
const openQueriesMax = 1024

// openQueries holds the queries that were delivered to one client and that it can respond to, by
// numbers that count from 1. It is safe for concurrent use. The zero value is ready to use.
//
// Invariants: the keys of open are in [oldest, last]; there are at most openQueriesMax.
type openQueries struct {
	mu           sync.Mutex
	open         map[uint64]openQuery
	oldest, last uint64
}

type openQuery struct {
	id       eventbus.QueryID
	deadline time.Time // zero: unknown
}

// add adds the query in e and returns its number.
func (d *openQueries) add(e *eventbus.Event) uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open == nil {
		d.open = make(map[uint64]openQuery)
	}
	d.last++
	d.open[d.last] = openQuery{e.QueryID(), e.Deadline}
	now := time.Now()
	if len(d.open) > openQueriesMax {
		// The loop below stops at a query with a long timeout, so later ones stay after their end.
		maps.DeleteFunc(d.open, func(_ uint64, q openQuery) bool { return q.over(now) })
	}
	for ; d.oldest < d.last; d.oldest++ {
		q, ok := d.open[d.oldest]
		if ok && !q.over(now) && len(d.open) <= openQueriesMax {
			break
		}
		delete(d.open, d.oldest)
	}
	return d.last
}

// find returns the query with a number, unless its deadline has passed.
func (d *openQueries) find(now time.Time, number uint64) (eventbus.QueryID, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	q, ok := d.open[number]
	return q.id, ok && !q.over(now)
}

func (q openQuery) over(now time.Time) bool { return !q.deadline.IsZero() && !now.Before(q.deadline) }
