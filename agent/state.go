package agent

import (
	"time"

	"serf/agent/internal/app"
	"serf/agent/journal"
	"serf/membership"
)

// StateBytesMax is the maximum length of the state that [State].Local returns: 8 MiB.
const StateBytesMax = membership.ApplicationStateMax

// State is state that the application shares with its instances on other members. Members exchange
// it when one joins the other, and regularly with a random member: every 30 s with [Default]. This
// also merges the states of both sides after a partition. Changes that must arrive earlier can be
// sent with [Agent.Publish] in addition. A member that misses such updates exchanges the state with
// their sender immediately, and then at most every 10 s.
//
// Merging must give the same result in any order and however often it is repeated, for example by
// keeping the latest version of each entry. Except in joins, a state of more than 32 KiB is not
// sent to a member that has merged it before, or whose own state is equal. Local should therefore
// return the same bytes while nothing changes.
//
// The agent calls these methods and [Config.OnMessage] one at a time, in a separate goroutine, and
// possibly before [Start] returns. While one of them is running, members still detect failures and
// exchange their member lists, but not the state. A panic is logged and reported to
// [Config.OnStateError].
type State interface {
	// Local returns the encoded local state, at most [StateBytesMax] bytes, within 2 s. The slice
	// must not be modified later. join reports whether one of the two members joins the other.
	// Members that join together share one call.
	Local(join bool) []byte
	// Merge adds the state of another member to the local state. from is the name of that member.
	// Merge may keep and modify the slice.
	Merge(from string, state []byte, join bool)
}

// pendingMerge is a call of State.Merge that one join waits for.
type pendingMerge struct {
	call   *app.MergeCall
	target membership.JoinTarget // if the state is a response to this join
}

// onState passes the state of another member to the application, and informs the joins that wait
// for it.
func (l *loop) onState(peer *membership.ApplicationState) {
	if l.agent.state == nil {
		return
	}
	call := l.agent.state.Merge(peer, l.cluster.Knows(peer.From))
	if call == nil {
		return
	}
	for _, token := range peer.Joins {
		m := pendingMerge{call: call}
		if token == peer.Dialer {
			m.target = peer.Target
		}
		if l.merges == nil {
			l.merges = make(map[membership.Token][]pendingMerge)
		}
		l.merges[token] = append(l.merges[token], m)
	}
}

// onMissed is called when updates of a member will never arrive.
func (l *loop) onMissed(member string) {
	l.agent.log.PrintfLimitedFor(member, "updates missed", journal.Warn, "agent",
		"missed updates from member %s", journal.QuoteUnprintable(member))
	if l.agent.state != nil {
		l.repairs.Add(l.last, member)
	}
}

// repairState starts the exchange that is due, if any.
func (l *loop) repairState(now time.Time) {
	name, ok := l.repairs.Next(now)
	if !ok {
		return
	}
	m := membership.FindMember(l.cluster.View(), name)
	if m == nil || m.Status == StatusLeft {
		return
	}
	l.agent.state.WantFrom(m.Addr)
	started := l.cluster.PushPull(now, name)
	if !started && m.Status == StatusAlive {
		l.repairs.Add(now, name)
	}
	l.drain()
}
