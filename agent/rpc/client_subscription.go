package rpc

import (
	"context"
	"errors"
	"io"

	"serf/agent"
)

// Stream delivers events. One goroutine at a time may read it.
type Stream struct {
	client  *Client
	records *records
}

// Stream subscribes to the events that match filter. It has the syntax of event handlers without
// scripts, for example "member-join,user:deploy". Empty means all events.
func (c *Client) Stream(ctx context.Context, filter string) (*Stream, error) {
	r, err := c.subscribe(ctx, "stream", streamRequest{filter})
	if err != nil {
		return nil, err
	}
	return &Stream{c, r}, nil
}

// begin starts a subscription. After an error its records are discarded.
func (c *Client) begin(ctx context.Context, q request) error {
	err := c.do(ctx, q)
	if err != nil {
		q.records.ignore()
	}
	return err
}

// Next waits for an event. It returns ErrClosed after Stop or when the connection has ended, and
// the error of ctx.
func (s *Stream) Next(ctx context.Context) (Event, error) {
	e, lost, err := nextRecord[Event](ctx, s.client, s.records)
	dropEmptyTags(e.Members)
	e.Dropped += lost
	return e, err
}

// Stop ends the stream and discards unread events.
func (s *Stream) Stop(ctx context.Context) error { return s.client.stop(ctx, s.records) }

// stop ends a stream or monitor.
func (c *Client) stop(ctx context.Context, r *records) error {
	r.ignore()
	return c.do(ctx, request{command: "stop", body: encode(stopRequest{r.seq}), ends: r.seq})
}

// subscribe starts a stream or monitor. It stops it again if the request was sent, but the caller
// did not wait for the reply. Otherwise it would run until the connection ends.
func (c *Client) subscribe(ctx context.Context, command string, body any) (*records, error) {
	r := newRecords(recordsMax, nil)
	err := c.begin(ctx, request{command: command, body: encode(body), records: r})
	if err != nil && r.seq != 0 && !errors.As(err, new(*RemoteError)) {
		go func() { _ = c.stop(context.Background(), r) }()
	}
	return r, err
}

// nextRecord waits for a record of r, and also returns how many were dropped before it.
func nextRecord[T any](ctx context.Context, c *Client, r *records) (v T, lost uint64, err error) {
	rec, err := r.next(ctx, c.done)
	if err != nil {
		return v, 0, err
	}
	v, err = decode[T](rec.body)
	return v, rec.lost, c.checkDecoded(err)
}

// Monitor delivers the agent's log. One goroutine at a time may read it.
type Monitor struct {
	client  *Client
	records *records
}

// Monitor subscribes to log lines at or above level. The buffered lines come first. A client can
// have one monitor at a time.
func (c *Client) Monitor(ctx context.Context, level string) (*Monitor, error) {
	r, err := c.subscribe(ctx, "monitor", monitorRequest{level})
	if err != nil {
		return nil, err
	}
	return &Monitor{c, r}, nil
}

// Next waits for a line and returns it without a newline. lost is how many lines before it this
// client dropped because it read too slowly. If the agent dropped lines, a marker line says so.
// Next fails like Stream.Next.
func (m *Monitor) Next(ctx context.Context) (line string, lost uint64, err error) {
	r, lost, err := nextRecord[logRecord](ctx, m.client, m.records)
	return r.Log, lost, err
}

// Stop ends the monitor and discards unread lines.
func (m *Monitor) Stop(ctx context.Context) error { return m.client.stop(ctx, m.records) }

// Query delivers the acks and responses of a query. One goroutine at a time may read it.
type Query struct {
	client  *Client
	records *records
	dropped uint64
	over    bool
}

// Answer is an ack or a response.
type Answer = agent.Reply

// Query sends a query to the members that match p.
func (c *Client) Query(ctx context.Context, p QueryParams) (*Query, error) {
	r := newRecords(answersMax, lastAnswer)
	err := c.begin(ctx, request{command: "query", body: encodeQuery(p), records: r})
	if err != nil {
		return nil, err
	}
	return &Query{client: c, records: r}, nil
}

func lastAnswer(body []byte) bool {
	a, err := decode[answerRecord](body)
	return err == nil && a.Type == answerDone
}

// Next waits for an ack or a response. It returns io.EOF when the query is complete, ErrClosed
// after Close or when the connection has ended, and the error of ctx.
func (q *Query) Next(ctx context.Context) (Answer, error) {
	for !q.over {
		a, lost, err := nextRecord[answerRecord](ctx, q.client, q.records)
		q.dropped += lost
		switch {
		case err != nil:
			return Answer{}, err
		case a.Type == answerDone:
			q.over = true
		case a.From == "": // HashiCorp Serf sends an empty record at the end of some queries
		case a.Type == agent.ReplyAck.String():
			return Answer{Kind: agent.ReplyAck, From: a.From}, nil
		case a.Type == agent.ReplyResponse.String():
			return Answer{Kind: agent.ReplyResponse, From: a.From, Payload: a.Payload}, nil
		}
	}
	return Answer{}, io.EOF
}

// Dropped returns how many acks and responses before the latest one were dropped because they were
// read too slowly.
func (q *Query) Dropped() uint64 { return q.dropped }

// Close stops reading. The query continues in the agent.
func (q *Query) Close() { q.records.ignore() }
