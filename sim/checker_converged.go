package sim

import (
	"errors"
	"fmt"
	"maps"

	"serf/eventbus"
)

// ErrDepartureDiffers means that a host that is down is failed in some tables and left in others.
var ErrDepartureDiffers = errors.New("members disagree about a departure")

// Converged compares the member tables of all running hosts with the real state. It returns nil if
// they agree, otherwise an error with the first difference.
//
// Running hosts must be alive with their current tags and address. Hosts that are leaving must be
// left or removed. Hosts that are down must be failed or removed, or left if they ever left: the
// network may have lost all later updates. All tables that still have such a member must agree on
// its status.
//
// Hosts that never ran are ignored, and so are the tables of hosts that are leaving.
func (w *World) Converged() error {
	gone := make([]eventbus.Status, len(w.hosts)) // of hosts that are down
	for i := range w.hosts {
		viewer := &w.hosts[i]
		if !viewer.up || viewer.leaving {
			continue
		}
		if err := w.agrees(viewer, gone); err != nil {
			return fmt.Errorf("at %v %w", w.Now(), err)
		}
	}
	return nil
}

func (w *World) agrees(viewer *host, gone []eventbus.Status) error {
	members := viewer.cluster.View().Members
	for i := range w.hosts {
		h := &w.hosts[i]
		if h.lives == 0 {
			continue
		}
		for len(members) > 0 && members[0].Name < h.name {
			members = members[1:]
		}
		status, tags, addr := eventbus.StatusNone, map[string]string(nil), h.addr()
		if len(members) > 0 && members[0].Name == h.name {
			status, tags, addr = members[0].Status, members[0].Tags, members[0].Addr
		}
		switch {
		case h.up && !h.leaving:
			if status != eventbus.StatusAlive {
				return fmt.Errorf("%s sees %s as %v, it is up", viewer.name, h.name, status)
			}
			if !maps.Equal(tags, h.tags) {
				return fmt.Errorf("%s sees %s with tags %v, not %v", viewer.name, h.name, tags, h.tags)
			}
			if addr != h.addr() {
				return fmt.Errorf("%s sees %s at %v, not %v", viewer.name, h.name, addr, h.addr())
			}
		case h.up:
			if status != eventbus.StatusLeft && status != eventbus.StatusNone {
				return fmt.Errorf("%s sees %s as %v, it has left", viewer.name, h.name, status)
			}
		case status == eventbus.StatusNone:
		case gone[h.index] != eventbus.StatusNone && gone[h.index] != status:
			return fmt.Errorf("%w: %s sees %s as %v, others as %v", ErrDepartureDiffers, viewer.name, h.name, status, gone[h.index])
		case status == eventbus.StatusLeft && h.left, status == eventbus.StatusFailed:
			gone[h.index] = status
		default:
			return fmt.Errorf("%s sees %s as %v, it is down", viewer.name, h.name, status)
		}
	}
	return nil
}
