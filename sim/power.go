package sim

import (
	"errors"
	"time"
)

// PowerOff stops host i like Crash, but the host also does not refuse connections for d, or until
// its next start.
func (w *World) PowerOff(i int, d time.Duration) {
	h := &w.hosts[i]
	h.crash()
	h.offUntil = max(h.offUntil, w.clock.now+int64(d))
}

// off reports whether the host has no power.
func (h *host) off() bool { return h.offUntil > h.world.clock.now }

// Replace powers host i off for good, and adds a host that is down, with another name and address
// and without a snapshot. The new host takes the place of i: it has its configuration and keys, and
// the same rules and partitions apply to it. Replace returns an error if no spare hosts are left.
func (w *World) Replace(i int) (added int, err error) {
	if len(w.hosts) == cap(w.hosts) {
		return 0, errors.New("sim: no spare hosts left")
	}
	old, place := &w.hosts[i], w.Network.place(i)
	old.crash()
	old.offUntil = never
	added = w.addHost()
	w.hosts[added].disk.keys = old.disk.keys
	if w.successors == nil {
		w.successors, w.Network.places = make(map[int]int), make(map[int]int)
	}
	w.successors[place], w.Network.places[added] = added, place
	return added, nil
}

// Successor returns the host that has the place of host i now. That is i, unless it was replaced.
func (w *World) Successor(i int) int {
	if latest, replaced := w.successors[w.Network.place(i)]; replaced {
		return latest
	}
	return i
}

// place returns the initial host whose place host i has.
func (n *Network) place(i int) int {
	if n.places != nil {
		if place, added := n.places[i]; added {
			return place
		}
	}
	return i
}

// placesOf returns the place of each host. It returns nil for nil.
func (n *Network) placesOf(hosts []int) []int {
	if n.places == nil || hosts == nil {
		return hosts
	}
	places := make([]int, len(hosts))
	for k, i := range hosts {
		places[k] = n.place(i)
	}
	return places
}
