package sim

import (
	"errors"

	"serf/swim"
)

// Assemble starts all hosts and sends each the complete member list, as in a push/pull. This is
// much cheaper than joins, which gossip each new member to all others. It returns an error if a
// host is already up.
func (w *World) Assemble() error {
	state := swim.State{}
	for i := range w.hosts {
		h := &w.hosts[i]
		if err := w.Start(i); err != nil {
			return err
		}
		state.Members = append(state.Members, h.cluster.DetectorView().Members...)
	}
	for i := range w.hosts {
		h := &w.hosts[i]
		h.open.admit(i)
		h.serve(caller{host: h}, letter{state: &state}) // the reply has no receiver
	}
	return nil
}

// Populate starts all hosts as a cluster that has existed for a long time: each has all others in
// its member table, and there are no updates to gossip. Hosts share one copy of the member data
// until it changes, so this needs little time and memory. It returns an error if a host is already
// up or if Options.Shared is not set.
func (w *World) Populate() error {
	if w.known == nil {
		return errors.New("sim: Populate requires Options.Shared")
	}
	var members []swim.Info
	for i := range w.hosts {
		h := &w.hosts[i]
		c := h.config()
		members = append(members, c.Identity())
	}
	for i := range w.hosts {
		h := &w.hosts[i]
		if i == 0 || w.options.apart {
			h.shared.Populate(members)
		}
	}
	w.populating = true
	defer func() { w.populating = false }()
	for i := range w.hosts {
		if err := w.Start(i); err != nil {
			return err
		}
	}
	return nil
}
