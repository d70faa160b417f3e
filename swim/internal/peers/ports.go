package peers

import (
	"slices"

	"serf/swim/internal/table"
)

// Ports stores which members accept streams from this node.
//
// A refused connection proves a crash only if the member has accepted one before. Otherwise a
// firewall may reject the port, or a router may forward only packets. Witnesses therefore test the
// port of each new member, and that of one other member in each push/pull period.
type Ports struct {
	unproven table.Set // not known to accept streams
	refusing table.Set // refused a stream and acked a ping of the same check
	untested table.Set // a witness must test it
	pending  bool      // a witnessed member may be untested
	turn     int       // selects the member of the next periodic test
}

// IsProven reports whether a member is known to accept streams.
func (p *Ports) IsProven(member uint32) bool { return !p.unproven.Has(member) }

// IsRefusing reports whether a member refuses streams although it is alive.
func (p *Ports) IsRefusing(member uint32) bool { return p.refusing.Has(member) }

// Reset forgets what is known about a member that is new, or has a new address.
func (p *Ports) Reset(member uint32) {
	p.unproven.Add(member)
	p.refusing.Remove(member)
	p.Retest(member)
}

// Retest schedules a test of a member.
func (p *Ports) Retest(member uint32) {
	p.untested.Add(member)
	p.pending = true
}

// NoteAccepted stores that a member has answered over a stream.
func (p *Ports) NoteAccepted(member uint32) {
	p.unproven.Remove(member)
	p.refusing.Remove(member)
	p.untested.Remove(member)
}

// NoteRefusing stores that a member has refused a stream, and acked a ping of the same check.
//
// A firewall probably passes only UDP. Further refusals of that member do not count as a crash.
func (p *Ports) NoteRefusing(member uint32) {
	if !p.refusing.Has(member) {
		p.unproven.Add(member)
		p.refusing.Add(member)
		p.Retest(member) // the member may only have restarted during the check
	}
}

// NoteUnanswered stores that the stream of a test was neither answered nor refused.
func (p *Ports) NoteUnanswered(member uint32) { p.unproven.Add(member) }

// noteDeparture stores that a member has departed, so that the node may witness another one.
func (p *Ports) noteDeparture() { p.pending = true }

// Renew schedules the periodic tests among the witnessed members.
//
// Firewall rules change while members run. Each unproven port is therefore tested again, and one
// further port in turn.
//
// It takes several push/pull periods to discover a firewall that starts to reject connections.
// Until then, a refusal counts as a sign of a crash, so a member that pauses briefly may be
// reported as failed.
func (p *Ports) Renew(witnessed []uint32) {
	p.turn++
	for i, member := range witnessed {
		if p.unproven.Has(member) || i == p.turn%len(witnessed) {
			p.Retest(member)
		}
	}
}

// MayHaveTest reports whether NextTest may return a member.
func (p *Ports) MayHaveTest() bool { return p.pending }

// NextTest returns a witnessed member whose test is scheduled, and counts that test as started.
func (p *Ports) NextTest(witnessed []uint32) (member uint32, ok bool) {
	i := slices.IndexFunc(witnessed, p.untested.Has)
	if i < 0 {
		p.pending = false
		return 0, false
	}
	p.untested.Remove(witnessed[i])
	return witnessed[i], true
}
