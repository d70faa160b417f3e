package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"serf/agent/internal/app"
	"serf/agent/internal/link"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// Limits of messages in bytes.
const (
	// MessageBytesMax is the maximum length of a message for [Agent.Send]: 1 MiB.
	MessageBytesMax = eventbus.MessageBytesMax
	// BroadcastBytesMax is the maximum length of a message for [Agent.Publish], [Agent.Broadcast]
	// and [Agent.SendDatagram]: 1 KiB. A message must also fit into one packet, so the limit can be
	// lower with small packets, or with a label or a sender's name of about 64 bytes or more.
	BroadcastBytesMax = eventbus.BroadcastBytesMax
)

// Message is a message of another member's application. The receiver may keep and modify it.
type Message struct {
	From    string // name of the member
	Payload []byte
	// Broadcast reports that it was sent to all members.
	Broadcast bool
}

// newCalls returns the queue for the functions in cfg.
func newCalls(cfg *Config) *app.Calls {
	on := app.Callbacks{Missed: cfg.OnMissed, StateError: cfg.OnStateError, Probe: cfg.OnProbe}
	if receive := cfg.OnMessage; receive != nil {
		on.Message = func(from string, payload []byte, broadcast bool) { receive(Message{from, payload, broadcast}) }
	}
	return app.NewCalls(on, cfg.Log)
}

// Send sends payload to the application of one member, at most [MessageBytesMax] bytes. It returns
// when [Config.OnMessage] has returned there, after 10 s at most. Another member that has taken
// over the address rejects the message.
//
// If the error matches [ErrNotDelivered], the member has certainly not got the message, so it is
// safe to send it again or to another member. That is so for [ErrTooLarge], [ErrUnknownMember] and
// [ErrNoReceiver], if no connection could be made, and for [ErrBusy] if 32 messages already wait
// for that application. After all other errors, such as a timeout, a closed connection or a panic,
// the message may have been processed, or may still be.
//
// An agent runs at most 256 calls of Send and other commands concurrently, for all members
// together. Further calls fail with [ErrBusy] and [ErrNotDelivered]. Limit the calls for each
// member, because an unreachable member can otherwise block the messages to all others.
func (a *Agent) Send(ctx context.Context, member string, payload []byte) error {
	payload = bytes.Clone(payload)
	var decided atomic.Bool // by the event loop when it sends, or by the caller when it gives up
	_, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		isAbandoned := decided.Swap(true)
		if isAbandoned {
			return ctx.Err()
		}
		if err := l.cluster.Send(now, tok, member, payload); err != nil {
			return notDelivered(err)
		}
		return nil
	}})
	if err == nil {
		return nil
	}
	// The command may still be queued when ctx ends. After this swap it can no longer begin, so the
	// message is certainly not delivered unless it had begun.
	hasBegun := decided.Swap(true)
	switch {
	case !hasBegun:
		err = notDelivered(err)
	case errors.Is(err, io.EOF) && a.ignoresMessages(ctx, member):
		err = notDelivered(ErrNoReceiver)
	default:
		err = sendError(err)
	}
	if !errors.Is(err, ErrNotDelivered) {
		err = fmt.Errorf("%w; the message may have been processed", err)
	}
	return fmt.Errorf("failed to send to %s: %w", journal.QuoteUnprintable(member), err)
}

func notDelivered(err error) error { return &publicError{err, ErrNotDelivered} }

// sendError returns the error of Send for that of its stream.
//
// A peer can send only a text as its error, so the texts in package app are part of the wire
// format. Add a case only for an error that proves that the application did not get the message,
// because callers send it again after ErrNotDelivered.
func sendError(err error) error {
	replied := func(text string) bool {
		return errors.Is(err, swim.ErrRemote) && strings.HasSuffix(err.Error(), text)
	}
	stream, isStream := errors.AsType[*swim.StreamError](err)
	switch {
	case isStream && stream.Failure != swim.FailureNoReply:
		return notDelivered(err)
	case errors.Is(err, errDials), replied(app.NotDeliveredText + app.BusyText):
		return notDelivered(ErrBusy)
	case replied(app.NoReceiverText):
		return notDelivered(ErrNoReceiver)
	case replied(app.OtherReceiverText):
		return notDelivered(fmt.Errorf("%w: %s", ErrUnknownMember, app.OtherReceiverText))
	}
	return err
}

// ignoresMessages reports whether a member that has just closed the stream of a message is still
// running, and has no digests. HashiCorp Serf cannot reject a message in another way.
func (a *Agent) ignoresMessages(ctx context.Context, member string) bool {
	m := membership.FindMember(a.View(), member)
	if m == nil {
		return false
	}
	// The ping requests a digest of no events.
	ping := swim.AppendPing(nil, &swim.Ping{Node: []byte(member), Digest: []byte{0, 0}})
	r := a.link.Dial(ctx, link.Dial{To: m.Addr, Body: ping, WantReply: true, Deadline: time.Now().Add(a.link.StreamTimeout() / 4)})
	ack, err := swim.DecodeAck(r.Body)
	return r.Err == nil && err == nil && len(ack.Digest) == 0
}

// onMessage passes a message to the application. A message over a stream is passed on by the
// goroutine of the stream, which then replies.
func (l *loop) onMessage(m *membership.ApplicationMessage) {
	calls := l.agent.calls
	reply, open := l.accepted[m.Exchange]
	r := response{message: m}
	switch {
	case m.Exchange == 0: // a broadcast
		if calls.HasReceiver() {
			calls.Receive(context.Background(), m)
		}
		return
	case m.To != eventbus.ReceiverID(l.agent.name):
		r = response{body: app.Rejection(app.OtherReceiverText)}
	case !calls.HasReceiver():
		r = response{body: app.Rejection(app.NoReceiverText)}
	}
	if open {
		delete(l.accepted, m.Exchange)
		reply <- r
	}
}
