package sim

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// wrongStates is a checker that finds running members that others show as failed, left or leaving.
type wrongStates struct {
	world *World
	// since is the time from which an observer has shown a member as departed, by observer and
	// member. It has an entry even while the member is down.
	since  map[[2]int]time.Duration
	failed int // running members shown as failed
	leave  map[int]bool
}

func (*wrongStates) Name() string { return "wrong-states" }

func (c *wrongStates) See(s *Sight) error {
	switch s.Kind {
	case SawStart:
		c.leave[s.Host] = false
		for pair := range c.since {
			if pair[0] == s.Host {
				delete(c.since, pair)
			} else if pair[1] == s.Host {
				c.since[pair] = s.At // wrong from now on
			}
		}
	case SawLeave:
		c.leave[s.Host] = true
	case SawStatus:
		pair := [2]int{s.Host, s.Member}
		delete(c.since, pair)
		if s.StatusIs != eventbus.StatusAlive && s.StatusIs != eventbus.StatusNone {
			c.since[pair] = s.At
		}
		if s.StatusIs == eventbus.StatusFailed && c.world.Up(s.Member) && !c.leave[s.Member] {
			c.failed++
		}
	}
	return nil
}

// longest returns how long any running member is shown wrongly by another one that stays.
func (c *wrongStates) longest() (longest time.Duration, example string) {
	for pair, since := range c.since {
		observer, member := pair[0], pair[1]
		if !c.world.Up(observer) || !c.world.Up(member) || c.leave[observer] || c.leave[member] {
			continue
		}
		if wrong := c.world.Now() - since; wrong > longest {
			longest, example = wrong, fmt.Sprintf("%s about %s", c.world.Name(observer), c.world.Name(member))
		}
	}
	return longest, example
}

// rollingRestart is a graceful restart of hosts in groups. Each group leaves when the previous one
// is back.
type rollingRestart struct {
	hosts, group, groups int
	down                 time.Duration
}

// run returns how often running members were shown as failed, and for how long one was shown
// wrongly.
func (r rollingRestart) run(t *testing.T, seed uint64) (failed int, longest time.Duration, example string) {
	w := newWorld(t, Options{Seed: seed, Hosts: r.hosts, Network: lan, Direct: true, Snapshots: true})
	c := &wrongStates{world: w, since: make(map[[2]int]time.Duration), leave: make(map[int]bool)}
	w.Check(c)
	form(t, w)
	w.Run(15 * time.Second)
	p := &Operator{World: w}
	observe := func(d time.Duration) {
		for end := w.Now() + d; w.Now() < end; w.Run(500 * time.Millisecond) {
			if d, e := c.longest(); d > longest {
				longest, example = d, e
			}
		}
	}
	for k := range r.groups {
		f := Fault{Kind: FaultLeave, For: r.down}
		for i := range r.group {
			f.Hosts = append(f.Hosts, (k*r.group+i)%r.hosts)
		}
		f.Apply(p)
		observe(leaveTakes + r.down + time.Second)
	}
	observe(time.Minute)
	testutil.Require(t, p.Err)
	testutil.Require(t, w.Converged())
	return c.failed, longest, example
}

// A member that has just restarted may receive the old leave of another one that is already running
// again. It pings that member after the maximum duration of a leave.
func TestRollingRestartsShowNoRunningMemberAsFailed(t *testing.T) {
	testutil.Long(t)
	c := membership.DefaultLAN()
	limit := 2*(c.BroadcastTimeout+c.LeavePropagateDelay) + 3*time.Second
	for _, r := range []rollingRestart{
		{hosts: 100, group: 1, groups: 5, down: time.Second},
		{hosts: 50, group: 5, groups: 5, down: time.Second},
		{hosts: 50, group: 17, groups: 3, down: 5 * time.Second},
		{hosts: 100, group: 67, groups: 1, down: 20 * time.Second},
	} {
		failed, longest, example := r.run(t, 2)
		t.Logf("%+v: running members were shown wrongly for at most %v", r, longest)
		if failed > 0 || longest > limit {
			t.Errorf("%+v: running members were shown as failed %d times, and wrongly for %v (%s), want %v at most",
				r, failed, longest, example, limit)
		}
	}
}

// The resumed host still has the member that left as alive, while the others have removed it from
// the failure detector.
func TestLeftMemberIsNotReportedFailedAfterAnotherHostResumes(t *testing.T) {
	const suspended, leaving, killed = 3, 4, 5
	for seed := range uint64(30) {
		w := newWorld(t, Options{Seed: seed, Hosts: 6, Network: lan, Direct: true, Shared: true})
		testutil.Require(t, w.Populate())
		w.Run(2*time.Second + time.Duration(seed)*time.Second)
		w.Observe = func(host int, e *membership.Effect) {
			if host < suspended && e.Kind == membership.EffectEvent && e.Event.Type == eventbus.MemberFailed &&
				e.Event.Members[0].Name == w.hosts[leaving].name {
				t.Errorf("seed %d: host %d reports the member that left as failed at %v", seed, host, w.Now())
			}
		}
		w.Suspend(suspended, 45*time.Second)
		testutil.Require(t, w.Leave(leaving))
		w.At(leaveTakes, func() { w.Crash(leaving) })
		w.Crash(killed)
		w.Run(2 * time.Minute)
	}
}
