//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"syscall"
)

// This file observes an agent through its gossip ports alone.

// table returns the reply to a push/pull without members, which changes nothing.
func (a *agentProc) table() state {
	reader := &peer{t: a.t, name: "reader", key: a.key}
	return reader.pushPull(a, false, nil)
}

// tableMembers returns the members of the table. Suspects count as alive, and the dead as failed.
func (a *agentProc) tableMembers() (list []rpcMember) {
	for _, n := range a.table().nodes {
		m := rpcMember{Name: n.Name, Addr: n.Addr, Port: n.Port}
		m.Status = map[int]string{stateAlive: "alive", stateSuspect: "alive", stateDead: "failed", stateLeft: "left"}[n.State]
		if v4 := net.IP(n.Addr).To4(); v4 != nil {
			m.Addr = v4
		}
		if len(n.Meta) > 0 {
			m.Tags = decodeAs[map[string]string](n.Meta[1:])
		}
		list = append(list, m)
	}
	return list
}

// userState returns the decoded user state of the agent.
func (a *agentProc) userState() serfStateFields {
	s := a.table()
	a.t.relyOn(stateEndsPushPull, func() {
		a.t.expect(len(s.user) > 0 && s.user[0] == serfPushPull, "a user state that is Serf message 2", s.user)
	})
	return decodeAs[serfStateFields](s.user[1:])
}

// awaitIntent waits until the last intent about a member has a Lamport time.
func (a *agentProc) awaitIntent(name string, ltime uint64) {
	a.t.eventually(fmt.Sprintf("StatusLTimes has %d for %s", ltime, name), func() (any, bool) {
		times := a.userState().StatusLTimes
		return times, times[name] == ltime
	})
}

// awaitLeft waits until the user state lists a member as left.
func (a *agentProc) awaitLeft(name string) {
	a.t.eventually("LeftMembers has "+name, func() (any, bool) {
		left := a.userState().LeftMembers
		return left, slices.Contains(left, name)
	})
}

// awaitNotLeft waits until the user state does not list a member as left.
func (a *agentProc) awaitNotLeft(name string) {
	a.t.eventually("LeftMembers lacks "+name, func() (any, bool) {
		left := a.userState().LeftMembers
		return left, !slices.Contains(left, name)
	})
}

// awaitStored waits until the user state has an event with a name, and returns all of its events.
func (a *agentProc) awaitStored(name string) (events []slotEvent) {
	a.t.eventually("the user state has the event "+name, func() (any, bool) {
		events = nil
		for _, slot := range a.userState().Events {
			if slot != nil {
				events = append(events, slot.Events...)
			}
		}
		return events, slices.ContainsFunc(events, func(e slotEvent) bool { return e.Name == name })
	})
	return events
}

// awaitAllStored waits until the user state has the events of these messages, which must lack CC.
func (a *agentProc) awaitAllStored(events ...[]byte) {
	a.t.eventually(fmt.Sprintf("the user state has all %d events", len(events)), func() (any, bool) {
		stored, slots := map[string]bool{}, a.userState().Events
		for _, slot := range slots {
			if slot == nil {
				continue
			}
			for _, e := range slot.Events {
				stored[string(event(slot.LTime, e.Name, either(len(e.Payload) > 0, e.Payload, nil)))] = true
			}
		}
		i := slices.IndexFunc(events, func(m []byte) bool { return !stored[string(m)] })
		if i < 0 {
			return nil, true
		}
		missing := decodeAs[userEvent](events[i][2:])
		return plain(fmt.Sprintf("it lacks %s; with that time, it has %s", describe(typeUser, events[i][1:]), describeSlots(slots, missing.LTime))), false
	})
}

// describeSlots returns the events of a user state that have a Lamport time.
func describeSlots(slots []*eventSlot, ltime uint64) string {
	for _, slot := range slots {
		if slot != nil && slot.LTime == ltime {
			return describeValues(body(slot.Events))
		}
	}
	return "no event"
}

// interrupt makes the agent leave. It first waits for a probe, because HashiCorp Serf handles
// signals only some time after its start.
func (p *peer) interrupt(a *agentProc) {
	p.awaitPings(2)
	a.exitExpected = true
	a.signal(syscall.SIGINT)
}
