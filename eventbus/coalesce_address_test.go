package eventbus

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// hosts is the state of the members a and b, which share the addresses 1 and 2. The zero value has
// no member. It is copied for each branch of a search.
type hosts [2]struct {
	member *Member // nil before the first join, and after a reap
	last   EventType
}

// modelMembers has the Member for each name and address.
var modelMembers = func() (all [2][3]*Member) {
	for i := range all {
		for addr := range all[i] {
			all[i][addr] = &Member{Name: "ab"[i : i+1], Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(addr)}), 7946)}
		}
	}
	return all
}()

func nameIndex(m *Member) int { return int(m.Name[0] - 'a') }
func addrIndex(m *Member) int { return int(m.Addr.Addr().As4()[3]) }

// apply returns the change that the member table reports for an event of m.
func (h *hosts) apply(typ EventType, m *Member) Change {
	host, change := &h[nameIndex(m)], Change{Member: m, Type: typ, Last: NoEvent}
	if host.member != nil {
		change.Last = host.last
	}
	if typ == MemberJoin || typ == MemberUpdate {
		change.Before = host.member
	}
	host.member, host.last = m, typ
	if typ == MemberReap {
		host.member = nil
	}
	return change
}

func (h *hosts) isAlive(i int) bool {
	return h[i].member != nil && (h[i].last == MemberJoin || h[i].last == MemberUpdate)
}

// modelStep is one or more events of a member that a window cannot separate.
type modelStep struct {
	member *Member
	types  []EventType
}

// steps returns all that can happen next. a is the local member, whose address can also change
// without a departure.
func (h *hosts) steps() (steps []modelStep) {
	for i, host := range h {
		add := func(m *Member, types ...EventType) { steps = append(steps, modelStep{m, types}) }
		for _, m := range modelMembers[i][1:] {
			switch isTaken := h.isAlive(1-i) && h[1-i].member.Addr == m.Addr; {
			case isTaken:
				// Two running members do not share an address.
			case !h.isAlive(i):
				add(m, MemberJoin)
			case m == host.member || i == 0:
				add(m, MemberUpdate)
			}
		}
		switch {
		case h.isAlive(i):
			add(host.member, MemberFailed)
			add(host.member, MemberLeave)
		case host.member != nil && host.last == MemberFailed:
			add(host.member, MemberLeave)
			add(host.member, MemberLeave, MemberReap)
			add(host.member, MemberReap)
		case host.member != nil:
			add(host.member, MemberReap)
		}
	}
	return steps
}

// scriptLists are the lists of a script that adds a member at member-join, and removes it at
// member-leave and member-failed.
type scriptLists struct {
	names [2]bool
	pairs [2][3]bool // by name and address
}

func (l *scriptLists) set(m *Member, listed bool) {
	l.names[nameIndex(m)], l.pairs[nameIndex(m)][addrIndex(m)] = listed, listed
}

func (l scriptLists) after(events []Event) scriptLists {
	for _, e := range events {
		for _, m := range e.Members {
			if e.Type != MemberUpdate && e.Type != MemberReap {
				l.set(m, e.Type == MemberJoin)
			}
		}
	}
	return l
}

func (h *hosts) lists() (l scriptLists) {
	for i, host := range h {
		if h.isAlive(i) {
			l.set(host.member, true)
		}
	}
	return l
}

// coalesced returns the events of one window.
func coalesced(period time.Duration, window []Change) []Event {
	c := NewCoalescer(period, period)
	for _, change := range window {
		c.Push(start, change)
	}
	c.Flush()
	return drain(c)
}

// describe returns events in the form "failed a1, join a2 b1", with a digit for the address.
func describe(events []Event) string {
	var texts []string
	for _, e := range events {
		text := strings.TrimPrefix(e.Type.String(), "member-")
		for _, m := range e.Members {
			text += fmt.Sprint(" ", m.Name, addrIndex(m))
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, ", ")
}

func TestListsFollowAllShortSequencesOfTwoMembers(t *testing.T) {
	testutil.Slow(t)
	const length = 6
	// before is the state at the start of the window. The lists were right then.
	var explore func(before, now hosts, window []Change, steps int)
	explore = func(before, now hosts, window []Change, steps int) {
		for _, step := range now.steps() {
			next, longer := now, slices.Clip(window)
			for _, typ := range step.types {
				longer = append(longer, next.apply(typ, step.member))
			}
			events := coalesced(time.Second, longer)
			if got, want := before.lists().after(events), next.lists(); got != want {
				t.Fatalf("the window %q gives %q, so the lists go from %v to %v; want %v",
					describe(coalesced(0, longer)), describe(events), before.lists(), got, want)
			}
			if steps > 1 {
				explore(before, next, longer, steps-1)
				explore(next, next, nil, steps-1)
			}
		}
	}
	explore(hosts{}, hosts{}, nil, length)
}

func TestEventsOfMembersThatMoveOrShareAnAddress(t *testing.T) {
	for _, test := range []struct{ what, before, window, want string }{
		{"restart", "join a1", "failed a1, join a2", "failed a1, join a2, update a2"},
		{"restart after new tags", "join a1, update a1", "failed a1, join a2", "failed a1, join a2"},
		{"restart after a leave", "join a1", "leave a1, join a2", "leave a1, join a2, update a2"},
		{"restart after a prune", "join a1", "failed a1, leave a1, reap a1, join a2", "failed a1, join a2, update a2"},
		{"restart and failure", "join a1", "failed a1, join a2, failed a2", "failed a1, failed a2"},
		{"return to the first address", "join a1", "failed a1, join a2, failed a2, join a1", "update a1"},
		{"exchange of addresses", "join a1, join b2", "failed a1, failed b2, join a2, join b1",
			"failed a1 b2, join a2 b1, update a2 b1"},
		{"new address of the local member", "join a1", "update a2", "failed a1, join a2, update a2"},
		{"the same in the first window", "", "join a1, update a2", "join a2, update a2"},

		{"prune after a replacement", "join a1, failed a1, join b1", "leave a1, reap a1", "reap a1"},
		{"force-leave", "join a1, failed a1", "leave a1", "leave a1"},

		{"replacement of a failed member", "join a1", "failed a1, join b1", "failed a1, join b1"},
		{"replacement of one that has left", "join a1", "leave a1, join b1", "leave a1, join b1"},
		{"replacement at another address", "join a1", "failed a1, join b2", "join b2, failed a1"},
	} {
		var h hosts
		changes := func(text string) (list []Change) {
			for words := range slices.Chunk(strings.Fields(strings.ReplaceAll(text, ",", "")), 2) {
				list = append(list, h.apply(typeOf(t, "member-"+words[0]), modelMembers[words[1][0]-'a'][words[1][1]-'0']))
			}
			return list
		}
		changes(test.before)
		testutil.Want(t, test.what, describe(coalesced(time.Second, changes(test.window))), test.want)
	}
}

func TestNewLocalAddressWithoutCoalescing(t *testing.T) {
	var h hosts
	h.apply(MemberJoin, modelMembers[0][1])
	events := coalesced(0, []Change{h.apply(MemberUpdate, modelMembers[0][2])})
	testutil.Want(t, "events", describe(events), "failed a1, join a2, update a2")
	testutil.Want(t, "status at the old address", events[0].Members[0].Status, StatusFailed)
}

// Scripts get the IP address of a member, but not its port.
func TestDepartureAtAnotherPortComesBeforeTheJoin(t *testing.T) {
	var h hosts
	h.apply(MemberJoin, modelMembers[0][1])
	b := &Member{Name: "b", Addr: netip.AddrPortFrom(modelMembers[0][1].Addr.Addr(), 8000)}
	events := coalesced(time.Second, []Change{h.apply(MemberFailed, modelMembers[0][1]), h.apply(MemberJoin, b)})
	testutil.Want(t, "events", describe(events), "failed a1, join b1")
}
