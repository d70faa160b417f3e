package agent

import (
	"net/netip"
	"time"

	"serf/membership"
	"serf/swim"
)

// Suppose that web2 expects the new key, but is cut off, so that the operator locks it out too. It
// keeps the old key, and receives the events of the excluded host. If its link returns, any alive
// message under the new key would make it follow the switch, and bring those events in. So after a
// switch, alive messages go only to members that are alive.

// aliveFilterTime is how long after a switch an excluded member can still get packets: until its
// failure is detected, and then while dead members get gossip.
const aliveFilterTime = removalTimeout + time.Minute

// aliveFilter keeps alive messages from the members that a switch has left behind. It passes all
// other messages, so that a member that has the key after all can refute its prune. The zero value
// passes everything.
type aliveFilter struct {
	until time.Time        // zero unless a switch is recent
	view  *membership.View // from which alive was built
	alive map[netip.AddrPort]bool
}

// begin starts the filter at a switch.
func (f *aliveFilter) begin(now time.Time, view *membership.View) {
	f.until = now.Add(aliveFilterTime)
	f.observe(now, view)
}

// observe takes the current view, and ends the filter when its time is over.
func (f *aliveFilter) observe(now time.Time, view *membership.View) {
	switch {
	case f.until.IsZero():
	case !now.Before(f.until):
		*f = aliveFilter{}
	case view != f.view:
		f.view = view
		f.alive = make(map[netip.AddrPort]bool)
		for _, m := range view.Known() {
			if m.Status == StatusAlive {
				f.alive[m.Addr] = true
			}
		}
	}
}

// apply returns the packet to send instead of e, or nil if no message remains.
func (f *aliveFilter) apply(e *swim.Effect) *swim.Effect {
	if f.until.IsZero() || f.alive[e.To] {
		return e
	}
	filtered := new(*e)
	filtered.Batch.Body, filtered.Batch.Sizes = nil, nil
	rest := e.Batch.Body
	for _, size := range e.Batch.Sizes {
		if message := rest[:size]; swim.MessageType(message[0]) != swim.TypeAlive {
			filtered.Batch.Body = append(filtered.Batch.Body, message...)
			filtered.Batch.Sizes = append(filtered.Batch.Sizes, size)
		}
		rest = rest[size:]
	}
	if len(filtered.Batch.Sizes) == 0 {
		return nil
	}
	return filtered
}
