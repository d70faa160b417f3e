package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"serf/agent/internal/updates"
	"serf/agent/journal"
	"serf/membership"
)

const (
	// supportTimeout is how long Broadcast waits until new members have shown that they support
	// updates. A burst would otherwise fill the gossip queue within one round trip.
	supportTimeout = 250 * time.Millisecond
	// supportInterval is the time between two checks meanwhile.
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
// Members that do not have the older one yet get only the newer one. The key is not sent.
//
// Each member gets the updates of a sender once and in order; lost packets are repeated. In a
// cluster of 20, 99 % of 1,000 updates per second of 100 bytes arrive within 0.5 s, also if 10 % of
// all packets are lost. Longer updates have a lower rate. Updates are sent to each member directly,
// so the traffic of the sender grows with the cluster. They do not use gossip, and do not delay
// events and queries.
//
// A member that joins also gets the updates of the last 5 s. So does one that restarts, but only
// with the next update if it has neither left nor failed.
//
// Members also miss updates while they are failed, or if UDP between the two is blocked. As soon as
// the sender reaches such a member again, [Config.OnMissed] is called there, and the two exchange
// their [State]. Both log the name of the other. If the sender stops first, only the regular
// exchange of the State repairs the loss.
//
// HashiCorp Serf and releases without this method get no updates: see [Agent.Broadcast].
func (a *Agent) Publish(ctx context.Context, key string, payload []byte) error {
	payload = bytes.Clone(payload)
	var slowest atomic.Value // the event loop may still run the function when ctx ends
	err := retryCommand(ctx, a, func(l *loop, now time.Time) (<-chan struct{}, error) {
		if l.isLeaving() {
			return nil, errPublishAfterLeave
		}
		p := l.publishing(now)
		err := p.add(now, key, payload)
		if errors.Is(err, ErrQueueFull) {
			slowest.Store(p.Slowest())
			return p.awaitRoom(), nil
		}
		return nil, err
	})
	if name, _ := slowest.Load().(string); name != "" && err != nil && err == ctx.Err() {
		return fmt.Errorf("updates wait for member %s: %w", journal.QuoteUnprintable(name), err)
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
// are sent like those of [Agent.Publish], at the same rate. Unlike Publish, Broadcast also reaches
// earlier releases. In a cluster with them or with HashiCorp Serf, it therefore gossips all
// messages, which can delay events and queries by 0.2 s. It then accepts about 100 short ones per
// second, and only a few if there are more than 64 members.
//
// Unlike [Agent.UserEvent], a message is not visible to subscribers, event handlers and HashiCorp
// Serf. In logs and metrics, a gossiped one counts as a query.
func (a *Agent) Broadcast(ctx context.Context, payload []byte) error {
	payload = bytes.Clone(payload)
	return retryCommand(ctx, a, func(l *loop, now time.Time) (<-chan time.Time, error) {
		if !l.cluster.HasGossipRoom(now) && !l.isLeaving() {
			switch p := l.publishing(now); {
			case p.reachesAll(now):
				return nil, p.add(now, "", payload)
			case now.Sub(p.askedAt) < supportTimeout:
				return time.After(supportInterval), nil
			}
		}
		return nil, l.cluster.Broadcast(now, payload)
	})
}

// SendDatagram sends payload to [Config.OnMessage] of one member in a single packet, at most
// [BroadcastBytesMax] bytes. Unlike [Agent.Send], it opens no connection and does not wait: the
// packet may be lost. HashiCorp Serf and releases without this method ignore it. Errors are
// [ErrTooLarge] and [ErrUnknownMember].
func (a *Agent) SendDatagram(ctx context.Context, member string, payload []byte) error {
	if err := checkLength("payload", len(payload), BroadcastBytesMax); err != nil {
		return err
	}
	datagram := append([]byte{updates.KindSingle}, payload...)
	_, err := a.do(ctx, command{run: func(l *loop, now time.Time) error {
		if err := checkLength("payload", len(datagram)-1, l.cluster.DatagramBytesMax()-1); err != nil {
			return err
		}
		return l.cluster.SendDatagram(now, member, datagram)
	}})
	return err
}

func checkLength(what string, n, limit int) error {
	if n > limit {
		return fmt.Errorf("%w: %s of %d bytes exceeds limit of %d bytes", ErrTooLarge, what, n, limit)
	}
	return nil
}

// datagrams is the part of the event loop that sends and receives updates.
type datagrams struct {
	publisher *publisher // nil before the first update
	receiver  updates.Receiver
	acks      []pendingAck
	repairs   stateRepairs
	leave     *pendingLeave // nil unless Leave waits for updates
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
	case l.isLeaving() || l.publisher == nil || !l.publishing(now).isDelivering(now):
		return l.cluster.Leave(now, token)
	}
	l.leave = &pendingLeave{token, now.Add(wait)}
	return nil
}

// continueLeave starts the pending leave if it is due. Until then, the publisher wakes the event
// loop in each updates.Interval.
func (l *loop) continueLeave(now time.Time) {
	leave := l.leave
	if leave == nil || now.Before(leave.deadline) && l.publishing(now).isDelivering(now) {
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

// publisher sends the updates of the local application.
type publisher struct {
	*updates.Sender
	start   time.Time
	view    *View         // from which Sender has its members
	room    chan struct{} // closed when there is room again; nil if no caller waits
	askedAt time.Time     // since then, not all members are known to support updates; or zero
}

// publishing returns the publisher with the current members.
func (l *loop) publishing(now time.Time) *publisher {
	if l.publisher == nil {
		// The session must differ after a restart, even if Config.Rand has the same seed.
		l.publisher = &publisher{Sender: updates.NewSender(rand.Uint64(), l.cluster.DatagramBytesMax()), start: now}
	}
	p := l.publisher
	if view := l.cluster.View(); view != p.view {
		others := make([]*Member, 0, len(view.Members))
		for _, m := range view.Members {
			if m.Name != l.agent.name && m.Status != StatusLeft {
				others = append(others, m)
			}
		}
		p.view = view
		p.SetMembers(now.Sub(p.start), others)
	}
	return p
}

func (p *publisher) add(now time.Time, key string, payload []byte) error {
	err := errors.Join(
		checkLength("key", len(key), BroadcastBytesMax),
		checkLength("payload", len(payload), min(BroadcastBytesMax, p.PayloadBytesMax())),
	)
	if err == nil && !p.Add(now.Sub(p.start), key, payload) {
		err = fmt.Errorf("%d messages wait for other members: %w", updates.QueueMax, ErrQueueFull)
	}
	return err
}

// reachesAll reports whether all members are known to support updates, and asks them otherwise.
func (p *publisher) reachesAll(now time.Time) bool {
	all := p.ReachesAll(now.Sub(p.start))
	if all {
		p.askedAt = time.Time{}
	} else if p.askedAt.IsZero() {
		p.askedAt = now
	}
	return all
}

func (p *publisher) isDelivering(now time.Time) bool { return p.IsDelivering(now.Sub(p.start)) }

// logUndelivered logs the updates that other members lack at shutdown. p may be nil.
func (p *publisher) logUndelivered(now time.Time, log *journal.Journal) {
	if p == nil {
		return
	}
	if n, members := p.Undelivered(now.Sub(p.start)); n > 0 {
		log.Printf(journal.Warn, "agent", "dropped %d undelivered updates at shutdown, for %s", n, someNames(members))
	}
}

func (p *publisher) awaitRoom() <-chan struct{} {
	if p.room == nil {
		p.room = make(chan struct{})
	}
	return p.room
}

// deadline returns the earlier of other and the next deadline of p. The zero time means none, and p
// may be nil.
func (p *publisher) deadline(other time.Time) time.Time {
	if p == nil {
		return other
	}
	if at, ok := p.NextDeadline(); ok && (other.IsZero() || p.start.Add(at).Before(other)) {
		return p.start.Add(at)
	}
	return other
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
	p := l.publishing(now) // also when it is idle: a member may have returned
	p.Flush(now.Sub(p.start), send)
	l.continueLeave(now)
	if p.room != nil && (p.HasRoom() || l.isLeaving()) {
		close(p.room)
		p.room = nil
	}
	if name := p.Slowest(); p.room != nil && name != "" {
		l.agent.log.PrintfLimited("updates wait", journal.Info, "agent", "Publish waits for member %s", journal.QuoteUnprintable(name))
	}
	if n, members := p.TakeDropped(); n > 0 {
		l.agent.application.messagesDropped.Add(uint64(n))
		l.agent.log.PrintfLimited("updates dropped", journal.Warn, "agent",
			"dropped updates for members that are slow or cannot be reached: %s", someNames(members))
	}
}

// onDatagram processes a datagram of another agent. Those of unknown kinds are ignored.
func (l *loop) onDatagram(m *membership.ApplicationMessage) {
	if len(m.Payload) == 0 {
		return
	}
	var err error
	switch app := l.agent.application; {
	case m.Payload[0] == updates.KindSingle && app.onMessage != nil:
		if !app.receiveAll(m.From, false, [][]byte{m.Payload[1:]}, false) {
			app.messagesDropped.Add(1)
		}
	case m.Payload[0] == updates.KindBatch && l.cluster.Knows(m.From): // otherwise it is repeated
		err = l.onBatch(m)
	case m.Payload[0] == updates.KindAck && l.publisher != nil:
		err = l.publisher.HandleAck(l.last.Sub(l.publisher.start), m.From, m.Payload)
	}
	if err != nil {
		l.agent.stats.errors.messagesRejected.Add(1)
		l.agent.log.PrintfLimited("datagram", journal.Warn, "agent",
			"dropped message: %v from=%s", err, journal.QuoteUnprintable(m.From))
	}
}

func (l *loop) onBatch(m *membership.ApplicationMessage) error {
	var deliver updates.Deliver
	if app := l.agent.application; app.onMessage != nil {
		deliver = func(missed bool, payloads [][]byte) bool {
			accepted := app.receiveAll(m.From, missed, payloads, true)
			if accepted && missed {
				l.onMissed(m.From)
			}
			return accepted
		}
	}
	l.receiver.Prune(len(l.cluster.View().Members), l.cluster.Knows)
	ack, err := l.receiver.Receive(m.From, m.Payload, deliver)
	if ack != nil {
		l.acks = append(l.acks, pendingAck{m.From, ack})
	}
	return err
}
