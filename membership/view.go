package membership

import (
	"slices"
	"strings"

	"serf/membership/internal/env"
	"serf/membership/internal/roster"
	"serf/swim"
)

// LocalState is the state of the local member: [StateAlive], [StateLeaving], [StateLeft] or
// [StateShutdown]. See [serf/membership/internal/env.State].
type LocalState = env.State

const (
	// StateAlive: the member participates in the cluster.
	StateAlive = env.Alive
	// StateLeaving: Leave was called.
	StateLeaving = env.Leaving
	// StateLeft: Leave has completed.
	StateLeft = env.Left
	// StateShutdown: Shutdown was called.
	StateShutdown = env.Shutdown
)

// View is an immutable snapshot of the cluster as this member sees it. Any number of goroutines may
// read it. Views share the members that have not changed between them.
type View struct {
	// Generation increases with every change of a member or of State.
	Generation uint64
	// Local is the local member.
	Local *Member
	// Members holds the members in all statuses, including the local one, sorted by name.
	Members []*Member
	// Remembered holds the members that have been absent since the start, sorted by name. A peer
	// or the snapshot has named them. They are failed or left, and not in Members. They cause no
	// events until they return. Tags is nil if they are unknown. It is empty before the first join.
	Remembered []*Member
	// State is the state of the local member.
	State LocalState

	known []*Member // nil without remembered members
}

// Known returns Members and Remembered, sorted by name. Use it to find out whether a job has reached
// all hosts: a restart of the local member does not change the answer. It must not be modified.
func (v *View) Known() []*Member {
	if v.known == nil {
		return v.Members
	}
	return v.known
}

// View returns the current members. It returns the same pointer as before if nothing has changed.
func (c *Cluster) View() *View {
	if generation := c.table.Generation() + c.env.Transitions(); c.view == nil || c.view.Generation != generation {
		c.view = &View{
			Generation: generation,
			Local:      c.table.Member(c.env.Name()),
			Members:    c.table.List(),
			Remembered: c.table.Remembered(),
			State:      c.env.State(),
		}
		if v := c.view; len(v.Remembered) > 0 {
			v.known = mergeByName(v.Members, v.Remembered)
		}
	}
	return c.view
}

// mergeByName merges two sorted lists.
func mergeByName(many, few []*Member) []*Member {
	merged := make([]*Member, 0, len(many)+len(few))
	for _, m := range few {
		i, _ := slices.BinarySearchFunc(many, m.Name, func(m *Member, name string) int { return strings.Compare(m.Name, name) })
		merged, many = append(append(merged, many[:i]...), m), many[i:]
	}
	return append(merged, many...)
}

// DetectorView returns an immutable snapshot of the failure detector's member table.
func (c *Cluster) DetectorView() *swim.View { return c.node.View() }

// DetectorGeneration grows with each change of the failure detector's member table.
func (c *Cluster) DetectorGeneration() uint64 { return c.node.Generation() }

// Detected returns the state of a member in the failure detector's table. Unlike DetectorView, it
// creates no snapshot.
func (c *Cluster) Detected(name string) (m swim.MemberState, known bool) { return c.node.Lookup(name) }

// LamportTimes returns the Lamport times that the next intent, user event and query will have.
func (c *Cluster) LamportTimes() (member, event, query uint64) {
	return c.table.Time(), c.events.Time(), c.queries.Time()
}

// Knows reports whether there is a member with the name, in any status.
func (c *Cluster) Knows(name string) bool { return c.table.Member(name) != nil }

// Removals names the latest members whose leave no view shows, because they were unknown or were
// pruned immediately. It is immutable, and nil has no names. It is for the packages of this module
// only, and may change in any release.
type Removals = roster.Removals

// Removals returns the current removals. It is for the packages of this module only, and may change
// in any release.
func (c *Cluster) Removals() *Removals { return c.table.Removals() }
