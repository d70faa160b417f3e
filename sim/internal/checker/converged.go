package checker

import (
	"errors"
	"fmt"
	"maps"

	"serf/eventbus"
)

// ErrDepartureDiffers means that a host that is down is failed in some tables and left in others.
var ErrDepartureDiffers = errors.New("members disagree about a departure")

// Converged returns the first difference between the member tables and the real state, or nil.
// sim.World.Converged states the rules.
func Converged(c Cluster) error {
	hosts := make([]Host, c.Hosts())
	for i := range hosts {
		hosts[i] = c.Host(i)
	}
	gone := make([]eventbus.Status, len(hosts)) // of hosts that are down
	compared := make(map[listID]bool)
	for i := range hosts {
		viewer := &hosts[i]
		if !viewer.stays() {
			continue
		}
		// In a large cluster, equal tables share one list, which needs only one comparison.
		members := c.Members(i)
		if compared[idOf(members)] {
			continue
		}
		compared[idOf(members)] = true
		if err := agrees(viewer.Name, members, hosts, gone); err != nil {
			return err
		}
	}
	return nil
}

// listID identifies a list of members by its memory. Lists never change.
type listID struct {
	first **eventbus.Member
	len   int
}

func idOf(members []*eventbus.Member) listID {
	if len(members) == 0 {
		return listID{}
	}
	return listID{&members[0], len(members)}
}

func agrees(viewer string, members []*eventbus.Member, hosts []Host, gone []eventbus.Status) error {
	for i := range hosts {
		h := &hosts[i]
		if !h.Started {
			continue
		}
		for len(members) > 0 && members[0].Name < h.Name {
			members = members[1:]
		}
		status, tags, addr := eventbus.StatusNone, map[string]string(nil), h.Addr
		if len(members) > 0 && members[0].Name == h.Name {
			status, tags, addr = members[0].Status, members[0].Tags, members[0].Addr
		}
		departed := status == eventbus.StatusFailed || status == eventbus.StatusLeft
		switch {
		case h.stays():
			if status != eventbus.StatusAlive {
				return fmt.Errorf("%s sees %s as %v, but it is up", viewer, h.Name, status)
			}
			if !maps.Equal(tags, h.Tags) {
				return fmt.Errorf("%s sees %s with tags %v, not %v", viewer, h.Name, tags, h.Tags)
			}
			if addr != h.Addr {
				return fmt.Errorf("%s sees %s at %v, not %v", viewer, h.Name, addr, h.Addr)
			}
		case h.Up:
			if status != eventbus.StatusLeft && status != eventbus.StatusNone {
				return fmt.Errorf("%s sees %s as %v, but it has left", viewer, h.Name, status)
			}
		case status == eventbus.StatusNone:
			// The host is down, and the viewer has removed it or never knew it.
		case departed && gone[i] != eventbus.StatusNone && gone[i] != status:
			return fmt.Errorf("%w: %s sees %s as %v, but other members see it as %v", ErrDepartureDiffers, viewer, h.Name, status, gone[i])
		case status == eventbus.StatusLeft && h.Left, status == eventbus.StatusFailed:
			gone[i] = status
		default:
			return fmt.Errorf("%s sees %s as %v, but it is down", viewer, h.Name, status)
		}
	}
	return nil
}
