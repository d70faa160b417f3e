package checker

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/eventbus"
)

// informed checks that the last event that an application received about a member agrees with the
// member table, once no member events are queued. So must the list of a script that adds a member
// at member-join, and removes it at member-leave and member-failed, even if it
// keeps their addresses.
type informed struct {
	last []map[string]delivered // by host and member, for the present run
}

// delivered is the last event about a member.
type delivered struct {
	what   eventbus.EventType
	member *eventbus.Member
	listed bool // by the script
}

// then returns what an application knows after the next event about the member.
func (d delivered) then(what eventbus.EventType, m *eventbus.Member) delivered {
	switch what {
	case eventbus.MemberJoin:
		d.listed = true
	case eventbus.MemberLeave, eventbus.MemberFailed:
		d.listed = false
	}
	d.what, d.member = what, m
	return d
}

func newInformed() *informed { return new(informed) }

func (*informed) Name() string { return "applications-informed" }

func (c *informed) See(s *Sight) error {
	for len(c.last) <= s.Host {
		c.last = append(c.last, nil)
	}
	switch {
	case s.Kind == SawStart:
		c.last[s.Host] = make(map[string]delivered)
	case s.Kind == SawEvent && s.Event.Type.OfMember():
		for _, m := range s.Event.Members {
			before := c.last[s.Host][m.Name]
			if before.listed && before.member.Addr != m.Addr {
				return fmt.Errorf("n%05d delivered %v for %s at %v, but no departure at %v", s.Host, s.Event.Type, m.Name, m.Addr, before.member.Addr)
			}
			d := before.then(s.Event.Type, m)
			c.last[s.Host][m.Name] = d
			if d.what == eventbus.MemberUpdate && !d.listed {
				return fmt.Errorf("n%05d delivered member-update for %s, but no member-join", s.Host, m.Name)
			}
			if d.what == eventbus.MemberReap && d.listed {
				return fmt.Errorf("n%05d delivered member-reap for %s, but no departure", s.Host, m.Name)
			}
		}
	}
	return nil
}

func (c *informed) Settled(cluster Cluster, _ time.Duration) error {
	for i := range cluster.Hosts() {
		h := cluster.Host(i)
		if !h.stays() || i >= len(c.last) {
			continue
		}
		unknown := maps.Clone(c.last[i])
		for _, m := range cluster.Members(i) {
			delete(unknown, m.Name)
			if err := c.last[i][m.Name].agrees(m); err != nil {
				return fmt.Errorf("%s shows %s as %v at %v with tags %v, but %w", h.Name, m.Name, m.Status, m.Addr, m.Tags, err)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(unknown)) {
			if unknown[name].listed {
				return fmt.Errorf("%s has removed %s, but applications received no departure", h.Name, name)
			}
		}
	}
	return nil
}

// agrees returns an error if the event does not describe the member as the table does.
func (d delivered) agrees(m *eventbus.Member) error {
	there := d.member != nil && (d.what == eventbus.MemberJoin || d.what == eventbus.MemberUpdate)
	switch {
	case m.Status == eventbus.StatusLeaving:
		// Applications get no event for this status, so the member is still in their lists.
		if !d.listed {
			return errors.New("applications received no member-join")
		}
	case m.Status == eventbus.StatusAlive && d.member == nil:
		return errors.New("applications received no event about it")
	case there != (m.Status == eventbus.StatusAlive):
		return fmt.Errorf("the last event that applications received is %v", d.what)
	case there && (d.member.Addr != m.Addr || !maps.Equal(d.member.Tags, m.Tags)):
		return fmt.Errorf("applications received %v with address %v and tags %v", d.what, d.member.Addr, d.member.Tags)
	}
	return nil
}
