package delivery

import (
	"time"

	"serf/membership/internal/spread"
)

// This file tracks the local events of an outage. Peers fetch them when the outage has ended. If
// the local member leaves before that, it hands them over.

// outage holds the local events that were sent while all other members had departed, until the
// digest of a peer shows them.
type outage struct {
	unheardEvents
	handed uint64 // a peer has accepted the events before this Lamport time
}

// noteOutage adds a local event to the outage, if there is one.
func (p *Pipeline) noteOutage(ltime uint64) {
	if !p.gossip.OthersWillFetch() {
		return
	}
	if p.outage.count == 0 {
		// The outage has begun some seconds before the other members were listed as failed.
		p.outage = outage{unheardEvents: p.unheard}
	}
	p.outage.add(ltime)
}

// NeedsHandover reports whether there are local events of an outage, or large ones, that no peer is
// known to have.
func (p *Pipeline) NeedsHandover() bool { return p.outage.count > 0 || p.HasUnconfirmed() }

// CancelHandover notes that a peer sends no digests.
//
// HashiCorp Serf accepts a push/pull, but keeps only its latest events. That would look like a
// complete handover, and hide the loss of the other events.
func (p *Pipeline) CancelHandover() { p.outage = outage{} }

// AppendHandover appends the next events of the handover, encoded for a push/pull. end is the
// argument for OnHandedOver.
func (p *Pipeline) AppendHandover(now time.Time, dst []byte) (_ []byte, end uint64) {
	from := p.user.Time()
	if p.outage.count > 0 {
		from = max(p.outage.first, p.outage.handed)
	}
	if p.HasUnconfirmed() {
		from = min(from, p.unconfirmed.keys[0].LTime)
	}
	return p.userAt(now).AppendReplayFrom(dst, from)
}

// OnHandedOver notes that a peer has accepted the result of AppendHandover.
func (p *Pipeline) OnHandedOver(end uint64) {
	p.outage.handed = end
	p.confirmHandover(end)
	if p.outage.count == 0 || end <= p.outage.latest {
		return
	}
	handed, floor := p.outage, p.user.Floor()
	p.outage, p.unfetched = outage{}, unheardEvents{}
	if end == p.user.Time() {
		// The peer has all events, so it echoes none. Their repetitions would delay the leave.
		p.unheard = unheardEvents{}
		p.gossip.Clear(spread.Events)
	}
	if handed.first < floor {
		// The burst was longer than the history, or the cluster has sent that many events since.
		p.reportUnheard(min(handed.count, floor-handed.first), tooFarBehind)
	}
}
