package sim

import (
	"slices"
	"time"
)

// Rule changes the network in one direction, from some hosts to others. If several rules apply to a
// packet, their delays add up, and the highest loss counts.
type Rule struct {
	// From and To are the hosts; nil means all.
	From, To []int
	// Cut blocks all traffic. Streams need both directions.
	Cut bool
	// Reject makes a firewall refuse streams that Cut blocks, which otherwise time out. Without
	// Cut, it refuses the streams that are opened in this direction.
	Reject bool
	// Loss is the share of lost packets, 0 to 1.
	Loss float64
	// Delay is added to the latency.
	Delay time.Duration
}

// concerns reports whether r applies to traffic from one host to another.
func (n *Network) concerns(r *Rule, from, to int) bool {
	from, to = n.place(from), n.place(to)
	return (r.From == nil || slices.Contains(r.From, from)) && (r.To == nil || slices.Contains(r.To, to))
}

// AddRule applies r until it is removed. The caller must not change r until then.
func (w *World) AddRule(r *Rule) {
	n := &w.Network
	r.From, r.To = n.placesOf(r.From), n.placesOf(r.To)
	n.rules = append(n.rules, r)
}

// RemoveRules removes all rules.
func (w *World) RemoveRules() { w.Network.rules = nil }

// RemoveRule removes r, if present.
func (w *World) RemoveRule(r *Rule) {
	w.Network.rules = slices.DeleteFunc(w.Network.rules, func(o *Rule) bool { return o == r })
}

// Partition separates the given hosts from all others. Other hosts stay on their sides.
func (w *World) Partition(hosts ...int) {
	if w.Network.group == nil {
		w.Network.group = make([]int, w.options.Hosts)
	}
	side := slices.Max(w.Network.group) + 1
	for _, i := range w.Network.placesOf(hosts) {
		w.Network.group[i] = side
	}
	w.traceEvent("partition", hosts)
}

// CutOff separates the first two fifths of the hosts, and at least one, from the others.
func (w *World) CutOff() {
	side := make([]int, max(1, w.options.Hosts*2/5))
	for i := range side {
		side[i] = i
	}
	w.Partition(side...)
}

// Heal ends all partitions. Rules stay.
func (w *World) Heal() {
	var separated []int
	for i, side := range w.Network.group {
		if side != 0 {
			separated = append(separated, i)
		}
	}
	w.Network.group = nil
	w.traceEvent("heal", separated)
}
