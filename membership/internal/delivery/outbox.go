package delivery

import (
	"cmp"
	"slices"
	"time"

	"serf/eventbus"
	"serf/membership/internal/spread"
)

const (
	// unconfirmedMax is the number of large events in the outbox at which later local events wait.
	// At the maximum size, they fill about a quarter of the history.
	unconfirmedMax = 256
	// confirmationAcks is the number of acks without a confirmation after which local events no
	// longer wait.
	confirmationAcks = 16
	// gossipedInALeave is the number of waiting events that a leave still gossips, which brings them
	// to all members sooner than their fetches would.
	gossipedInALeave = 2 * eventbus.InFlightMax
	// A handover leaves one in historyReserve times of the history to the events of other members.
	historyReserve = 40
)

// outbox holds each local event until a peer confirms it: by its gossip, offer, digest or
// push/pull. Package repair uploads the large ones, a leave hands all of them over, and a stop
// reports the rest.
//
// Invariants: events is sorted by Lamport time; large counts the large ones. Only keep adds events,
// in the order of their times, and only removeIf removes single ones. A clock that is set back
// replaces the whole outbox.
type outbox struct {
	events    []unconfirmed
	large     int
	abandoned uint64 // events that became too old for the history, and are not reported yet
	givenUp   uint64 // the Lamport time of the latest event that was abandoned or reported
	handed    uint64 // a peer has accepted the events before this Lamport time, and spreads them
	// acksLeft is the number of acks for which delaysSending may still hold events back.
	// confirmRange and the confirmation of a large event set it to confirmationAcks. Each ack takes
	// one.
	acksLeft int
	// hasTakenWaiting reports that a handover has filled the history: see storeWaiting. It is reset
	// once no event waits.
	hasTakenWaiting bool
}

type unconfirmed struct {
	key   eventbus.EventKey
	large bool
}

func anySize(unconfirmed) bool     { return true }
func onlyLarge(e unconfirmed) bool { return e.large }
func onlySmall(e unconfirmed) bool { return !e.large }

// delaysSending reports whether further local events must wait for confirmations.
//
// Offers are so short that gossip hardly slows a burst down. On a slow link, the burst would push
// its own start out of the history before any peer has it. But the wait must end if no peer
// confirms anything, because a member without TCP can still send small events.
func (o *outbox) delaysSending() bool { return o.large >= unconfirmedMax && o.acksLeft > 0 }

// start returns the position of the first event that is not before a Lamport time.
func (o *outbox) start(ltime uint64) int {
	at, _ := slices.BinarySearchFunc(o.events, ltime, func(e unconfirmed, t uint64) int { return cmp.Compare(e.key.LTime, t) })
	return at
}

// removeIf removes the selected events from one position up to another, and returns their number.
func (o *outbox) removeIf(from, to int, selects func(unconfirmed) bool) uint64 {
	kept := len(slices.DeleteFunc(o.events[from:to], func(e unconfirmed) bool {
		if e.large && selects(e) {
			o.large--
		}
		return selects(e)
	}))
	o.events = slices.Delete(o.events, from+kept, to)
	return uint64(to - from - kept)
}

// remove removes the event with this key, and reports whether it was in the outbox.
func (o *outbox) remove(key eventbus.EventKey) bool {
	at := o.start(key.LTime)
	return at < len(o.events) && o.events[at].key == key && o.removeIf(at, at+1, anySize) > 0
}

func (o *outbox) removeLatest(n int) { o.removeIf(max(0, len(o.events)-n), len(o.events), anySize) }

// abandonBefore gives up the events before a Lamport time. The next ack or the stop reports them.
func (o *outbox) abandonBefore(ltime uint64) {
	if n := o.start(ltime); n > 0 {
		o.givenUp = o.events[n-1].key.LTime
		o.abandoned += o.removeIf(0, n, anySize)
	}
}

// confirm notes that a peer has the event with this key, which need not be a local event.
func (o *outbox) confirm(key eventbus.EventKey) {
	large := o.large
	o.remove(key)
	if o.large < large {
		o.acksLeft = confirmationAcks
	}
}

// confirmRange notes that a peer has the selected events from one Lamport time up to another, which
// is excluded, and that its history has no room for earlier events.
func (o *outbox) confirmRange(from, to uint64, selects func(unconfirmed) bool) {
	o.abandonBefore(from)
	o.removeIf(0, o.start(to), selects)
	o.acksLeft = confirmationAcks
}

// onAck counts an ack, and returns the number of abandoned events to report. floor is the start of
// the local history.
func (o *outbox) onAck(floor uint64) (abandoned uint64) {
	o.acksLeft = max(0, o.acksLeft-1)
	o.abandonBefore(floor)
	abandoned, o.abandoned = o.abandoned, 0
	return abandoned
}

// count returns the number of events that a stop would have to report.
func (o *outbox) count() uint64 { return o.abandoned + uint64(len(o.events)) }

// keep adds a local event to the outbox.
func (p *Pipeline) keep(key eventbus.EventKey, large bool) {
	o := &p.outbox
	if !p.env.Synced() {
		// This may be the first member of a cluster, which owes its history to no one.
		o.removeIf(0, o.start(key.LTime-min(key.LTime, eventbus.ReplaySlots)), onlySmall)
	}
	o.abandonBefore(p.user.Floor())
	if large {
		o.large++
	}
	// An event that storeWaiting takes is never gossiped, so only the handover can confirm it.
	reliesOnGossip := p.isLeaveKnown && !o.hasTakenWaiting
	if large || !reliesOnGossip {
		o.events = append(o.events, unconfirmed{key, large})
	}
}

// OnLeaveEchoed notes that a peer has the leave intent of the local member. Peers no longer gossip
// to it, so they confirm nothing, but its gossip is known to reach them.
func (p *Pipeline) OnLeaveEchoed() { p.isLeaveKnown = true }

// OnPlainAck notes an ack without a digest. HashiCorp Serf confirms nothing, so the small events
// count as delivered by gossip, unless their Lamport times are too low.
func (p *Pipeline) OnPlainAck() {
	p.outbox.abandonBefore(p.user.Floor())
	p.outbox.removeIf(0, len(p.outbox.events), onlySmall)
}

// IsFlushed reports whether a peer has confirmed each local event.
func (p *Pipeline) IsFlushed() bool { return p.pacer.Len()+len(p.outbox.events) == 0 }

// NeedsHandover reports whether a leave must pass the outbox to a peer. HashiCorp Serf does not
// gossip the events of a push/pull, so in a mixed cluster the gossip of small ones comes first.
func (p *Pipeline) NeedsHandover() bool {
	gossipsFirst := !p.gossip.Repaired() && p.gossip.InFlight(spread.Events) > 0
	return p.HasUnconfirmed() || (len(p.outbox.events) > 0 && !gossipsFirst)
}

// AppendHandover appends the next events of the handover, encoded for a push/pull. end is the
// argument for OnHandedOver.
//
// NeedsHandover must be true, so that the outbox is not empty.
func (p *Pipeline) AppendHandover(now time.Time, dst []byte) (_ []byte, end uint64) {
	p.releaseEarly(now)
	p.storeWaiting(now)
	return p.userAt(now).AppendReplayFrom(dst, p.outbox.events[0].key.LTime)
}

// storeWaiting moves the events that wait for gossip into the history and the outbox, as far as the
// history has room, so that the handover includes them.
//
// Suppose that an agent accepts a long burst in an outage, and leaves when the link returns. Gossip
// would send only about a thousand of the waiting events before the leave ends.
func (p *Pipeline) storeWaiting(now time.Time) {
	othersCanFetch := p.gossip.Repaired() && !p.env.HasPlainMembers()
	// Each large event would push many others out of the history, whose memory is limited.
	if !othersCanFetch || p.outbox.large > 0 || p.outbox.hasTakenWaiting {
		return
	}
	if p.pacer.Len() <= gossipedInALeave {
		return
	}
	// The members that fetch the burst from the peer need all of it to stay in its history.
	p.outbox.hasTakenWaiting = true
	first := p.outbox.events[0].key.LTime
	room := uint64(p.cfg.User.Window - p.cfg.User.Window/historyReserve)
	for p.user.Time() < first+room && p.outbox.large == 0 {
		d, ok := p.pacer.Next(0)
		if !ok {
			return
		}
		if _, e, ok := p.store(now, d, true); ok {
			p.deliverInOrder(now, e, eventbus.Predecessor{})
		}
	}
}

// OnHandedOver notes that a peer has accepted the result of AppendHandover.
//
// HashiCorp Serf accepts a push/pull, but discards the events before its last ReplaySlots times. A
// long burst before a leave would lose its start silently.
func (p *Pipeline) OnHandedOver(end uint64) {
	from, now := p.user.Floor(), p.user.Time()
	if p.env.HasPlainMembers() {
		from = max(from, now-min(now, eventbus.ReplaySlots))
	}
	p.outbox.confirmRange(min(from, end), end, anySize)
	p.reportUnheard(p.outbox.abandoned, "may be lost")
	p.outbox.abandoned = 0
	// Further parts follow, or some members cannot fetch the events and depend on their gossip.
	if end < now || !p.gossip.Repaired() {
		return
	}
	p.outbox.handed = end
	// The peer has all events, so it echoes none, and their repetitions would delay the leave. But
	// without the first transmissions, all other members would have to fetch a burst from that
	// peer.
	if p.gossip.Unsent(spread.Events) == 0 || p.gossip.OthersWillFetch() {
		p.gossip.Clear(spread.Events)
	}
}
