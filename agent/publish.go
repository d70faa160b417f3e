package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"serf/agent/internal/app"
	"serf/agent/internal/updates"
	"serf/agent/journal"
	"serf/membership"
)

const (
	// supportInterval is how often Broadcast checks whether new members support updates.
	supportInterval = 5 * time.Millisecond
	// deliveryTimeout is how long Leave waits until the other members have all updates.
	deliveryTimeout = 5 * time.Second
)

// errPublishAfterLeave is the error of Publish as soon as Leave was called.
var errPublishAfterLeave = fmt.Errorf("cannot publish after Leave: %w", ErrClosed)

// Publish sends an update to [Config.OnMessage] of all other members. payload and key may each have
// [BroadcastBytesMax] bytes. Publish returns when the update is queued. [Agent.Leave] waits for
// queued updates. Once it was called, Publish returns [ErrClosed].
//
// While 8,192 updates are queued, Publish waits for room until ctx ends; its error then names the
// slowest member. It does not wait for a member that accepts no update for 5 s, or is 5 s behind
// another member. That one misses what does not fit into the queue or is 30 s old.
//
// Unless key is empty, the update replaces a queued one with the same key, and then needs no room.
// It also replaces the update of an earlier call that is still waiting for room. Members that do
// not have the older one yet get only the newer one. The key is not sent.
//
// Each member gets the updates of a sender once and in order; lost packets are repeated. In a
// cluster of 20, 99 % of 1,000 updates per second of 100 bytes arrive within 0.5 s, also if 10 % of
// all packets are lost. Longer updates have a lower rate. Updates are sent to each member directly,
// so the traffic of the sender grows with the cluster. They do not use gossip, and do not delay
// events and queries.
//
// A member that joins also gets the updates of the last 5 s. So does one that restarts, but only
// with the next update if it has neither left nor failed. If its previous run had no
// [Config.OnMessage], it can miss the updates of its first 10 s, and learns of that only when
// another update follows.
//
// Members also miss updates while they are failed, while UDP between the two is blocked, and while
// they run but the sender does not know them yet. As soon as the sender reaches such a member,
// [Config.OnMissed] is called there, that member logs it, and the two exchange their [State]. If
// the sender stops first, only the regular exchange of the State repairs the loss.
//
// HashiCorp Serf gets no updates.
func (a *Agent) Publish(ctx context.Context, key string, payload []byte) error {
	payload = bytes.Clone(payload)
	call := a.publishOrder.Begin(key)
	defer a.publishOrder.End(call)
	var slowest atomic.Value // the event loop may still run the function when ctx ends
	err := retryCommand(ctx, a, func(l *loop, now time.Time) (<-chan struct{}, error) {
		if l.isLeaving() {
			return nil, errPublishAfterLeave
		}
		p := l.publishing(now)
		err := a.publishOrder.Add(call, func() error { return p.Add(now, key, payload) })
		if errors.Is(err, ErrQueueFull) {
			room, name := p.AwaitRoom()
			slowest.Store(name)
			return room, nil
		}
		return nil, err
	})
	if name, _ := slowest.Load().(string); name != "" && err != nil && err == ctx.Err() {
		return fmt.Errorf("updates are waiting for member %s: %w", journal.QuoteUnprintable(name), err)
	}
	return err
}

// retryCommand executes try in the event loop. While it returns a channel, retryCommand waits for
// that and tries again.
func retryCommand[T any](ctx context.Context, a *Agent, try func(*loop, time.Time) (<-chan T, error)) error {
	for {
		again, err := ask(ctx, a, try)
		if again == nil {
			return err
		}
		select {
		case <-again:
		case <-ctx.Done():
			return ctx.Err()
		case <-a.stopped:
			return ErrClosed
		}
	}
}

// Broadcast sends payload to [Config.OnMessage] of all other members, at most [BroadcastBytesMax]
// bytes. It returns when the message is queued, or [ErrQueueFull] instead of waiting for room.
// Messages arrive at most once and in any order.
//
// A few messages per second are gossiped, which also reaches members without a direct path. More
// are sent like those of [Agent.Publish], at the same rate. While a member does not respond to
// those, because it has no direct path or runs HashiCorp Serf, Broadcast gossips all
// messages, which can delay events and queries by 0.2 s. It then accepts about 100 short ones per
// second, and only a few if there are more than 64 members.
//
// Unlike [Agent.UserEvent], a message is not visible to subscribers, event handlers and HashiCorp
// Serf. In logs and metrics, a gossiped one counts as a query.
func (a *Agent) Broadcast(ctx context.Context, payload []byte) error {
	payload = bytes.Clone(payload)
	return retryCommand(ctx, a, func(l *loop, now time.Time) (<-chan time.Time, error) {
		if !l.cluster.HasGossipRoom(now) && !l.isLeaving() {
			p := l.publishing(now)
			switch all, asking := p.ReachesAll(now); {
			case all:
				return nil, p.Add(now, "", payload)
			case asking:
				return time.After(supportInterval), nil
			}
		}
		return nil, l.cluster.Broadcast(now, payload)
	})
}

// SendDatagram sends payload to [Config.OnMessage] of one member in a single packet, at most
// [BroadcastBytesMax] bytes. Unlike [Agent.Send], it opens no connection and does not wait: the
// packet may be lost. HashiCorp Serf ignores it. Errors are
// [ErrTooLarge] and [ErrUnknownMember].
func (a *Agent) SendDatagram(ctx context.Context, member string, payload []byte) error {
	if err := app.CheckLength("payload", len(payload), BroadcastBytesMax); err != nil {
		return err
	}
	datagram := append([]byte{updates.KindSingle}, payload...)
	_, err := a.do(ctx, command{run: func(l *loop, now time.Time) error {
		if err := app.CheckLength("payload", len(datagram)-1, l.cluster.DatagramBytesMax()-1); err != nil {
			return err
		}
		return l.cluster.SendDatagram(now, member, datagram)
	}})
	return err
}

// datagrams is the part of the event loop that sends and receives updates.
type datagrams struct {
	publisher *app.Publisher // nil before the first update
	receiver  updates.Receiver
	startedAt time.Time // updates since then count as missed
	acks      []pendingAck
	repairs   app.Repairs
	// leave is nil unless Leave waits for updates. It is set only if there is a publisher, because
	// sendDatagrams would otherwise never continue it.
	leave *pendingLeave
}

// pendingLeave is a leave that starts when all updates are delivered, or at the deadline. Members
// exchange no updates with one that has left.
type pendingLeave struct {
	token    membership.Token
	deadline time.Time
}

// isLeaving reports whether Leave was called.
func (l *loop) isLeaving() bool { return l.leave != nil || l.cluster.View().State != StateAlive }

// leaveAfterUpdates starts a leave when all updates are delivered, at the latest after wait.
func (l *loop) leaveAfterUpdates(now time.Time, token membership.Token, wait time.Duration) error {
	switch {
	case l.leave != nil:
		return membership.ErrLeaving
	case l.isLeaving() || l.publisher == nil || !l.publishing(now).IsDelivering(now):
		return l.cluster.Leave(now, token)
	}
	l.leave = &pendingLeave{token, now.Add(wait)}
	return nil
}

// continueLeave starts the pending leave if it is due. Until then, the publisher wakes the event
// loop in each updates.Interval.
func (l *loop) continueLeave(now time.Time) {
	leave := l.leave
	if leave == nil || (now.Before(leave.deadline) && l.publishing(now).IsDelivering(now)) {
		return
	}
	l.leave = nil
	if err := l.cluster.Leave(now, leave.token); err != nil {
		l.onDone(membership.Done{Token: leave.token, Err: err})
	}
	l.drain()
}

// pendingAck is sent at the end of the iteration, when the state machine accepts inputs again.
type pendingAck struct {
	to     string
	packet []byte
}

// publishing returns the publisher with the current members.
func (l *loop) publishing(now time.Time) *app.Publisher {
	if l.publisher == nil {
		l.publisher = app.NewPublisher(now, l.cluster.DatagramBytesMax(), l.agent.calls)
	}
	l.publisher.SetView(now, l.cluster.View())
	return l.publisher
}

// sendDatagrams sends the acks and updates that are due.
func (l *loop) sendDatagrams(now time.Time) {
	send := func(member string, packet []byte) {
		_ = l.cluster.SendDatagram(now, member, packet) // fails only if the member has departed
		l.drain()
	}
	for _, a := range l.acks {
		send(a.to, a.packet)
	}
	l.acks = nil
	l.repairState(now)
	if l.publisher == nil {
		return
	}
	// Also an idle publisher gets the members: one of them may have returned.
	l.publishing(now).Flush(now, l.isLeaving(), send)
	l.continueLeave(now)
}

// onDatagram processes a datagram of another agent. Those of unknown kinds are ignored.
func (l *loop) onDatagram(m *membership.ApplicationMessage) {
	if len(m.Payload) == 0 {
		return
	}
	var err error
	switch {
	case m.Payload[0] == updates.KindSingle && l.agent.calls.HasReceiver():
		l.agent.calls.ReceiveDatagram(m.From, m.Payload[1:])
	case m.Payload[0] == updates.KindBatch && l.cluster.Knows(m.From): // otherwise it is repeated
		err = l.onBatch(m)
	case m.Payload[0] == updates.KindAck && l.publisher != nil:
		err = l.publisher.HandleAck(l.last, m.From, m.Payload)
	}
	if err != nil {
		l.agent.stats.messagesRejected.Add(1)
		l.agent.log.PrintfLimited("datagram", journal.Warn, "agent",
			"dropped message: %v from=%s", err, journal.QuoteUnprintable(m.From))
	}
}

func (l *loop) onBatch(m *membership.ApplicationMessage) error {
	var deliver updates.Deliver
	if l.agent.calls.HasReceiver() {
		deliver = func(missed bool, payloads [][]byte) bool {
			accepted := l.agent.calls.ReceiveAll(m.From, missed, payloads, true)
			if accepted && missed {
				l.onMissed(m.From)
			}
			return accepted
		}
	}
	l.receiver.Prune(len(l.cluster.View().Members), l.cluster.Knows)
	// Only the wall clock advances while the host is suspended.
	uptime := max(l.last.Sub(l.startedAt), l.last.Round(0).Sub(l.startedAt))
	ack, err := l.receiver.Receive(uptime, m.From, m.Payload, deliver)
	if ack != nil {
		l.acks = append(l.acks, pendingAck{m.From, ack})
	}
	return err
}
