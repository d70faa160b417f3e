package app

import (
	"bytes"
	"context"

	"serf/membership"
	"serf/swim"
)

// Errors that the sender of a direct message receives.
const (
	NotDeliveredText = "not delivered: "

	BusyText          = "application is busy"
	NoReceiverText    = "no application receives messages"
	OtherReceiverText = "another member has the address"
	failedText        = "application failed to process the message"
	unfinishedText    = "application did not finish in time"
)

// onMessageName is the name of the calls that pass on messages.
const onMessageName = "Config.OnMessage"

// HasReceiver reports whether the application receives messages.
func (p *Calls) HasReceiver() bool { return p.on.Message != nil }

// ReceiveDatagram queues a message that its sender does not repeat.
func (p *Calls) ReceiveDatagram(from string, payload []byte) {
	queued := p.ReceiveAll(from, false, [][]byte{payload}, false)
	if !queued {
		p.messagesDropped.Add(1)
	}
}

// Receive queues a message for the application. It is skipped if ctx ends first.
func (p *Calls) Receive(ctx context.Context, m *membership.ApplicationMessage) <-chan error {
	done := p.add(ctx, onMessageName, len(m.Payload), func() {
		p.on.Message(m.From, m.Payload, m.Exchange == 0)
	})
	if done == nil {
		p.messagesDropped.Add(1)
	}
	return done
}

// ReceiveAll queues the messages of one packet, after a call of OnMissed if earlier ones were
// missed. It returns false if there is no room.
func (p *Calls) ReceiveAll(from string, missed bool, payloads [][]byte, broadcast bool) bool {
	first := 0
	if missed && p.on.Missed != nil {
		first = 1
	}
	return first+len(payloads) == 0 || p.addBulk(onMessageName, first+len(payloads), func(i int) {
		if i < first {
			p.on.Missed(from)
			return
		}
		p.on.Message(from, bytes.Clone(payloads[i-first]), broadcast)
	})
}

// Rejection returns the reply to a message that the application will never get.
func Rejection(reason string) []byte { return swim.AppendErrorMessage(nil, NotDeliveredText+reason) }

// Reply waits until the application has processed a direct message. It returns the reply for the
// sender.
func (p *Calls) Reply(ctx context.Context, m *membership.ApplicationMessage) []byte {
	select {
	case p.direct <- struct{}{}:
		defer func() { <-p.direct }()
	default:
		p.messagesDropped.Add(1)
		return Rejection(BusyText)
	}
	done := p.Receive(ctx, m)
	if done == nil {
		return Rejection(BusyText)
	}
	select {
	case err := <-done:
		if err == nil {
			return swim.AppendUserReply(nil)
		}
		if ctx.Err() == nil {
			return swim.AppendErrorMessage(nil, failedText)
		}
	case <-ctx.Done():
	}
	return swim.AppendErrorMessage(nil, unfinishedText)
}
