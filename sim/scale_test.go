//go:build long

// With invariants, each change of a member table takes time in proportion to its size.

package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// crowd returns a cluster that has run for a few seconds.
func crowd(t *testing.T, seed uint64, hosts int, c membership.Config) *World {
	t.Helper()
	w := newWorld(t, Options{Seed: seed, Hosts: hosts, Network: lan, Direct: true, Shared: true, Cluster: &c})
	testutil.Require(t, w.Populate())
	w.Run(3 * time.Second)
	return w
}

func TestAllRepliesOfTenThousandMembersArrive(t *testing.T) {
	testutil.Long(t)
	const hosts = 10_000
	w := crowd(t, 1, hosts, membership.DefaultLAN())
	w.Respond = func(int, string) []byte { return []byte("ok") }
	begin, replies, last := w.Now(), 0, time.Duration(0)
	w.Observe = func(_ int, e *membership.Effect) {
		if e.Kind == membership.EffectAnswer {
			replies, last = replies+1, w.Now()-begin
		}
	}
	testutil.Require(t, w.Query(0, membership.QueryParams{Name: "uptime", Ack: true}))
	w.Run(3 * time.Second)
	t.Logf("%d acks and responses, the last after %v; %d packets dropped", replies, last, w.Counts().InboxFull)
	if replies != 2*hosts || last > 1500*time.Millisecond {
		t.Errorf("want %d within 1.5 s", 2*hosts)
	}
}

// churn changes the tags of random members.
type churn struct {
	*World
	rng      *rand.Rand
	versions []int // by host
}

func (c *churn) run(t *testing.T, interval time.Duration) {
	i := c.rng.IntN(c.Hosts())
	c.versions[i]++
	testutil.Require(t, c.SetTags(i, map[string]string{"version": strconv.Itoa(c.versions[i])}))
	c.At(interval, func() { c.run(t, interval) })
}

// lacks reports whether a host has not seen the given versions yet.
func (c *churn) lacks(host int, versions []int) bool {
	for i, want := range versions {
		if got, _ := strconv.Atoi(c.member(host, i).Tags["version"]); got < want {
			return true
		}
	}
	return false
}

// outage cuts a host off for a second. It calls repaired with the time from then until the host
// has all changes so far.
func (c *churn) outage(host int, repaired func(time.Duration)) {
	(&Fault{Kind: FaultPartition, For: time.Second, Hosts: []int{host}}).Apply(&Operator{World: c.World})
	c.At(time.Second, func() {
		end, versions := c.Now(), slices.Clone(c.versions)
		var look func()
		look = func() {
			if c.lacks(host, versions) {
				c.At(100*time.Millisecond, look)
			} else {
				repaired(c.Now() - end)
			}
		}
		look()
	})
}

func TestRepairKeepsUpWithThirtyChangesASecond(t *testing.T) {
	testutil.Long(t)
	const outages = 20
	for _, hosts := range []int{100, 1000} {
		t.Run(fmt.Sprint(hosts), func(t *testing.T) {
			c := &churn{crowd(t, 1, hosts, membership.DefaultLAN()), rand.New(rand.NewPCG(1, 1)), make([]int, hosts)}
			c.run(t, time.Second/30)
			var took []time.Duration
			for k, host := range c.rng.Perm(hosts)[:outages] {
				c.At(2*time.Second+time.Duration(k)*510*time.Millisecond, func() {
					c.outage(host, func(d time.Duration) { took = append(took, d) })
				})
			}
			if !c.RunUntil(30*time.Second, time.Second, func() bool { return len(took) == outages }) {
				t.Fatalf("only %d of %d members are repaired", len(took), outages)
			}
			slices.Sort(took)
			t.Logf("median %v, slowest %v", took[outages/2], took[outages-1])
			if took[outages/2] == 0 || took[outages-1] > 5*time.Second {
				t.Errorf("repairs took %v, want more than 0 and at most 5 s", took)
			}
		})
	}
}

// powerOff stops the given hosts. It returns, for the other members, the sorted times until they
// list all of them as failed, and the sorted numbers of member-failed events.
func powerOff(t *testing.T, w *World, lost []int) (took []time.Duration, runs []int) {
	t.Helper()
	begin, failed, events := w.Now(), make([]int, w.Hosts()), make([]int, w.Hosts())
	w.Observe = func(host int, e *membership.Effect) {
		switch {
		case e.Kind == membership.EffectEvent && e.Event.Type == eventbus.MemberFailed:
			events[host]++
		case e.Kind == membership.EffectNotice && e.Notice.Kind == membership.NoticeMember && e.Notice.Type == eventbus.MemberFailed:
			failed[host]++
			if failed[host] == len(lost) {
				took = append(took, w.Now()-begin)
			}
		}
	}
	for _, i := range lost {
		w.PowerOff(i, Forever)
	}
	w.Run(25 * time.Second)
	if err := w.Converged(); err != nil || w.Counts().Accused > 0 {
		t.Fatalf("%d false reports; %v", w.Counts().Accused, err)
	}
	for _, i := range w.Others(lost) {
		runs = append(runs, events[i])
	}
	slices.Sort(runs)
	return took, runs
}

func TestLossOfAThirdIsReportedSoonWithAnyNames(t *testing.T) {
	testutil.Long(t)
	const hosts = 300
	c := membership.DefaultLAN()
	c.Swim.ToleratedPause = 4 * time.Second
	random := rand.New(rand.NewPCG(1, 1)).Perm(hosts)
	for name, host := range map[string]func(k int) int{
		"first": func(k int) int { return k }, "middle": func(k int) int { return hosts/3 + k },
		"every third": func(k int) int { return 3 * k }, "random": func(k int) int { return random[k] },
	} {
		t.Run(name, func(t *testing.T) {
			lost := make([]int, hosts/3)
			for k := range lost {
				lost[k] = host(k)
			}
			for seed := range uint64(2) {
				took, runs := powerOff(t, crowd(t, seed, hosts, c), lost)
				median := len(took) / 2
				t.Logf("seed %d: median %v and %d runs, at most %v and %d", seed, took[median], runs[median], took[len(took)-1], slices.Max(runs))
				if took[median] > 9*time.Second || runs[median] > 2 {
					t.Errorf("seed %d: want a median of at most 9 s and 2 runs", seed)
				}
			}
		})
	}
}
