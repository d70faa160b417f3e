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
	r := newRecords(recordsMax, nil)
	err := c.begin(ctx, request{command: "stream", body: encode(streamRequest{filter}), records: r})
	if err != nil {
		c.abandon(err, r)
		return nil, err
	}
	return &Stream{c, r}, nil
}

// begin starts a subscription. After an error its records are discarded.
func (c *Client) begin(ctx context.Context, q request) error {
	q.timeout = c.timeout
	_, err := c.call(ctx, q)
	if err != nil {
		q.records.ignore()
	}
	return err
}

// Next waits for an event. It returns ErrClosed after Stop or when the connection has ended, and
// the error of ctx.
func (s *Stream) Next(ctx context.Context) (Event, error) {
	rec, err := s.records.next(ctx, s.client.done)
	if err != nil {
		return Event{}, err
	}
	e, err := decode[Event](rec.body)
	dropEmptyTags(e.Members)
	e.Dropped += rec.lost
	return e, s.client.checkDecoded(err)
}

// Stop ends the stream and discards unread events.
func (s *Stream) Stop(ctx context.Context) error { return s.client.stop(ctx, s.records) }

// stop ends a stream or monitor.
func (c *Client) stop(ctx context.Context, r *records) error {
	r.ignore()
	_, err := c.call(ctx, request{command: "stop", body: encode(stopRequest{r.seq}), timeout: c.timeout, ends: r.seq})
	return err
}

// abandon stops a stream or monitor if its request was sent, but the caller did not wait for the
// reply. Otherwise it would run until the connection ends.
func (c *Client) abandon(err error, r *records) {
	if r.seq != 0 && !errors.As(err, new(*RemoteError)) {
		go func() { _ = c.stop(context.Background(), r) }()
	}
}

// Monitor delivers the agent's log. One goroutine at a time may read it.
type Monitor struct {
	client  *Client
	records *records
}

// Monitor subscribes to log lines at or above level. The buffered lines come first. A client can
// have one monitor at a time.
func (c *Client) Monitor(ctx context.Context, level string) (*Monitor, error) {
	r := newRecords(recordsMax, nil)
	err := c.begin(ctx, request{command: "monitor", body: encode(monitorRequest{level}), records: r})
	if err != nil {
		c.abandon(err, r)
		return nil, err
	}
	return &Monitor{c, r}, nil
}

// Next waits for a line and returns it without a newline. lost is how many lines before it this
// client dropped because it read too slowly. If the agent dropped lines, a marker line says so.
// Next fails like Stream.Next.
func (m *Monitor) Next(ctx context.Context) (line string, lost uint64, err error) {
	rec, err := m.records.next(ctx, m.client.done)
	if err != nil {
		return "", 0, err
	}
	r, err := decode[logRecord](rec.body)
	return r.Log, rec.lost, m.client.checkDecoded(err)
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
		rec, err := q.records.next(ctx, q.client.done)
		if err != nil {
			return Answer{}, err
		}
		q.dropped += rec.lost
		a, err := decode[answerRecord](rec.body)
		switch {
		case err != nil:
			return Answer{}, q.client.checkDecoded(err)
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
