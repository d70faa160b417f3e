package app

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"serf/agent/internal/logtext"
	"serf/agent/internal/updates"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
)

// supportTimeout is how long a broadcast waits until new members have shown that they support
// updates. A burst would otherwise fill the gossip queue within one round trip.
const supportTimeout = 250 * time.Millisecond

// Publisher sends the updates of the local application. It is not safe for concurrent use.
type Publisher struct {
	sender  *updates.Sender
	calls   *Calls // counts what is dropped
	start   time.Time
	view    *membership.View // from which sender has its members
	room    chan struct{}    // closed when there is room again; nil if no caller waits
	askedAt time.Time        // since then, not all members are known to support updates; or zero
}

// NewPublisher returns a publisher without members, whose datagrams have at most bytesMax bytes.
func NewPublisher(now time.Time, bytesMax int, calls *Calls) *Publisher {
	// The session must differ after a restart, even if Config.Rand has the same seed.
	return &Publisher{sender: updates.NewSender(rand.Uint64(), bytesMax), calls: calls, start: now}
}

// SetView sets the members that get the updates.
func (p *Publisher) SetView(now time.Time, view *membership.View) {
	if view == p.view {
		return
	}
	p.view = view
	p.sender.SetMembers(now.Sub(p.start), slices.DeleteFunc(slices.Clone(view.Members), func(m *membership.Member) bool {
		return m.Name == view.Local.Name || m.Status == eventbus.StatusLeft
	}))
}

// Add queues an update. It returns eventbus.ErrQueueFull if there is no room.
func (p *Publisher) Add(now time.Time, key string, payload []byte) error {
	err := errors.Join(
		CheckLength("key", len(key), eventbus.BroadcastBytesMax),
		CheckLength("payload", len(payload), min(eventbus.BroadcastBytesMax, p.sender.PayloadBytesMax())),
	)
	if err != nil {
		return err
	}
	added := p.sender.Add(now.Sub(p.start), key, payload)
	if !added {
		return fmt.Errorf("%d messages are queued for other members: %w", updates.QueueMax, eventbus.ErrQueueFull)
	}
	return nil
}

// CheckLength returns eventbus.ErrTooLarge, with the name what, if n bytes are above the limit.
func CheckLength(what string, n, limit int) error {
	if n > limit {
		return fmt.Errorf("%w: %s of %d bytes exceeds limit of %d bytes", eventbus.ErrTooLarge, what, n, limit)
	}
	return nil
}

// AwaitRoom returns a channel that is closed when there is room again, and the member that the
// updates wait for.
func (p *Publisher) AwaitRoom() (room <-chan struct{}, slowest string) {
	if p.room == nil {
		p.room = make(chan struct{})
	}
	return p.room, p.sender.Slowest()
}

// ReachesAll reports whether all members are known to support updates. Otherwise it asks them, and
// reports whether it is still worth waiting for their answers.
func (p *Publisher) ReachesAll(now time.Time) (all, asking bool) {
	all = p.sender.ReachesAll(now.Sub(p.start))
	if all {
		p.askedAt = time.Time{}
		return true, false
	}
	if p.askedAt.IsZero() {
		p.askedAt = now
	}
	return false, now.Sub(p.askedAt) < supportTimeout
}

// IsDelivering reports whether a member still waits for updates.
func (p *Publisher) IsDelivering(now time.Time) bool { return p.sender.IsDelivering(now.Sub(p.start)) }

// HandleAck processes a datagram of the kind updates.KindAck.
func (p *Publisher) HandleAck(now time.Time, from string, datagram []byte) error {
	return p.sender.HandleAck(now.Sub(p.start), from, datagram)
}

// Flush passes the datagrams that are due to send. With leaving, callers stop waiting for room.
func (p *Publisher) Flush(now time.Time, leaving bool, send func(member string, datagram []byte)) {
	p.sender.Flush(now.Sub(p.start), send)
	if p.room != nil && (p.sender.HasRoom() || leaving) {
		close(p.room)
		p.room = nil
	}
	if name := p.sender.Slowest(); p.room != nil && name != "" {
		p.calls.log.PrintfLimited("updates wait", journal.Info, "agent", "Publish is waiting for member %s", journal.QuoteUnprintable(name))
	}
	if n, members := p.sender.TakeDropped(); n > 0 {
		p.calls.messagesDropped.Add(uint64(n))
		p.calls.log.PrintfLimited("updates dropped", journal.Warn, "agent",
			"dropped updates for members that are slow or do not respond: %s", logtext.SomeNames(members))
	}
}

// Deadline returns the earlier of other and the time to call Flush. The zero time means none, and p
// may be nil.
func (p *Publisher) Deadline(other time.Time) time.Time {
	if p == nil {
		return other
	}
	if at, ok := p.sender.NextDeadline(); ok && (other.IsZero() || p.start.Add(at).Before(other)) {
		return p.start.Add(at)
	}
	return other
}

// LogUndelivered logs the updates that other members lack at shutdown. p may be nil.
func (p *Publisher) LogUndelivered(now time.Time) {
	if p == nil {
		return
	}
	if n, members := p.sender.Undelivered(now.Sub(p.start)); n > 0 {
		p.calls.log.Printf(journal.Warn, "agent", "dropped %d undelivered updates at shutdown, for %s", n, logtext.SomeNames(members))
	}
}
