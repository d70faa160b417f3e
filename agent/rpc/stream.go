package rpc

import (
	"context"
	"fmt"

	"serf/agent/internal/control"
	"serf/agent/journal"
	"serf/eventbus"
)

// runStream starts to send events. It subscribes before the reply, so that the client misses no
// event after it.
func (c *conn) runStream(seq uint64, q streamRequest) error {
	f, err := parseStreamFilter(q.Type)
	switch _, exists := c.subscriptions.streams[seq]; {
	case err != nil:
		return c.reply(seq, textFilterInvalid)
	case exists:
		return c.reply(seq, textStreamExists)
	case len(c.subscriptions.streams) >= c.server.cfg.StreamsMax:
		c.server.counters.subscriptionsRejected.Add(1)
		return c.reply(seq, fmt.Sprintf(textTooManyStreams, c.server.cfg.StreamsMax))
	}
	cost := min(1, len(c.subscriptions.streams)) + len(q.Type)/streamFilterBytes
	if !c.server.budget.addStreams(cost) {
		c.server.counters.subscriptionsRejected.Add(1)
		c.limited("streams", journal.Warn, "Rejecting a stream for client %s: too many streams across all connections", c.peer)
		return c.reply(seq, textStreamsFull)
	}
	s := &stream{conn: c, seq: seq, cost: cost, events: c.server.backend.Subscribe(f, c.server.cfg.EventsMax, eventbus.DropOldest)}
	if err := c.reply(seq, ""); err != nil {
		s.close()
		return err
	}
	c.subscriptions.streams[seq] = c.start(seq, control.ReadEvents, &c.stats.streams, s.run)
	return nil
}

// parseStreamFilter parses the filter of an event handler, or one of two that select records
// which no other filter matches: "sent" for queries and runs for other members, and "value".
func parseStreamFilter(text string) (eventbus.Filter, error) {
	if text == "sent" {
		return eventbus.FilterTypes(eventbus.QuerySent, eventbus.RunSent), nil
	}
	if text == "value" {
		return eventbus.FilterTypes(eventbus.ValueChanged), nil
	}
	return eventbus.ParseFilter(text)
}

// stream sends events to a client. If the client is too slow, the oldest events are dropped, and
// the next record reports how many.
type stream struct {
	conn     *conn
	seq      uint64
	events   Events
	cost     int    // in budget.streams
	reported uint64 // dropped events that were reported to the client
}

func (s *stream) close() {
	s.events.Close()
	s.conn.server.budget.addStreams(-s.cost)
}

func (s *stream) run(ctx context.Context) error {
	defer s.close()
	defer func() { s.missed(s.lost()) }()
	for ctx.Err() == nil {
		e, err := s.events.Next(ctx)
		if err != nil {
			return nil // stopped, or the agent has ended
		}
		if err := s.send(e); err != nil {
			return err
		}
	}
	return nil
}

// lost returns how many dropped events the client was not informed about.
func (s *stream) lost() uint64 { return s.events.Dropped() - s.reported }

// missed counts events that the client did not get.
func (s *stream) missed(lost uint64) {
	s.conn.stats.dropped.Add(lost)
	s.conn.server.counters.droppedEvents.Add(lost)
}

// eventsPerWrite limits how long a stream keeps the replies of its connection waiting.
const eventsPerWrite = 16

// noWait makes Events.Next fail unless an event is ready.
var noWait = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// send writes e together with the events that are ready, since the system call costs the most.
func (s *stream) send(e eventbus.Event) error {
	before := s.reported
	err := s.conn.record(s.seq, s.lost, func(p *chunkWriter) {
		s.appendEvent(p, &e)
		for range eventsPerWrite - 1 {
			p.flushFull()
			next, err := s.events.Next(noWait)
			if err != nil {
				return
			}
			p.buf = appendReplyHeader(p.buf, replyHeader{Seq: s.seq})
			s.appendEvent(p, &next)
		}
	})
	if err == nil && s.reported > before {
		s.conn.logDropped("event", s.reported-before)
	}
	return err
}

// appendEvent appends the body of a record, with the number of events dropped before it.
func (s *stream) appendEvent(p *chunkWriter, e *eventbus.Event) {
	lost := s.lost()
	if lost > 0 {
		s.reported += lost
		s.missed(lost)
	}
	switch {
	case e.Type.OfMember():
		appendMemberEvent(p, e, lost)
	case e.Type == eventbus.Query:
		p.buf = appendQueryEvent(p.buf, e, s.conn.openQueries.add(e), lost)
	case e.Type == eventbus.ValueChanged:
		p.buf = appendValueEvent(p.buf, e, lost)
	default:
		p.buf = appendUserEvent(p.buf, e, lost)
	}
}

// runStop ends the stream or monitor with the given Seq. An unknown Seq is not an error.
func (c *conn) runStop(seq uint64, q stopRequest) error {
	if f := c.subscriptions.streams[q.Stop]; f != nil {
		f.stop()
		delete(c.subscriptions.streams, q.Stop)
	}
	if f := c.subscriptions.monitor; f != nil && f.seq == q.Stop {
		f.stop()
		c.subscriptions.monitor = nil
	}
	return c.reply(seq, "")
}
