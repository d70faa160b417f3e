package delivery_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

// merge passes a push/pull of HashiCorp Serf with two events, one of them more than 512 times old.
func merge(p *parttest.Parts, o delivery.MergeOptions) {
	p.Events.Merge(p.Now, []*wire.EventSlot{
		{LTime: 999, Events: []wire.SlotEvent{{Name: "recent"}}}, {LTime: 100, Events: []wire.SlotEvent{{Name: "old"}}},
	}, 1000, o)
	p.Env.MarkSynced()
}

func TestBacklogDependsOnTheStartAndTheJoin(t *testing.T) {
	found, replay, ignore := delivery.MergeOptions{}, delivery.MergeOptions{Replay: true}, delivery.MergeOptions{IgnoreOld: true}
	two := []snapshot.JoinTarget{{Name: "m0"}, {Name: "m1"}}
	const both = "old recent"
	for _, tt := range []struct {
		what           string
		recovered      *snapshot.Recovered
		ignore, replay bool
		after          time.Duration
		merges         []delivery.MergeOptions
		want           string
	}{
		{what: "found", merges: []delivery.MergeOptions{found}},
		{what: "found late", after: time.Minute, merges: []delivery.MergeOptions{found}, want: "recent"},
		{what: "join with replay", merges: []delivery.MergeOptions{replay}, want: "recent"},
		{what: "found, then a join with replay", merges: []delivery.MergeOptions{found, replay, replay}, want: "recent"},
		{what: "join without, then with replay", merges: []delivery.MergeOptions{ignore, replay}},
		{what: "replay is announced", replay: true, merges: []delivery.MergeOptions{found}, want: "recent"},
		{what: "ignoring is announced", ignore: true, replay: true, after: time.Minute, merges: []delivery.MergeOptions{found, replay}},
		{what: "ignoring is announced, but the join replays", ignore: true, merges: []delivery.MergeOptions{replay}, want: "recent"},
		{what: "snapshot with a member", recovered: &snapshot.Recovered{Alive: two}, merges: []delivery.MergeOptions{found}, want: both},
		{what: "snapshot with a failed member", recovered: &snapshot.Recovered{Failed: two[1:]}, merges: []delivery.MergeOptions{found}, want: both},
		{what: "snapshot with a clock", recovered: &snapshot.Recovered{EventClock: 5}, merges: []delivery.MergeOptions{found}, want: both},
		{what: "snapshot with finished events", recovered: &snapshot.Recovered{EventsBefore: 5}, merges: []delivery.MergeOptions{found}, want: both},
		{what: "snapshot of a lone member", recovered: &snapshot.Recovered{Alive: two[:1]}, merges: []delivery.MergeOptions{found}},
		{what: "snapshot, ignoring is announced", recovered: &snapshot.Recovered{Alive: two}, ignore: true, merges: []delivery.MergeOptions{found}},
	} {
		p := parttest.New(2, func(c *env.Settings) {
			c.Recovered, c.IgnoreMissed, c.ReplayMissed, c.EventHold = tt.recovered, tt.ignore, tt.replay, 10*time.Second
		})
		p.Wait(tt.after)
		p.Events.FollowClock(1000)
		for _, o := range tt.merges {
			merge(p, o)
		}
		var got []string
		for line := range strings.SplitSeq(p.Did(), ", ") {
			if name, ok := strings.CutPrefix(line, "user "); ok {
				got = append(got, name)
			}
		}
		testutil.Want(t, tt.what, strings.Join(got, " "), tt.want)
	}
}

func TestRestartedMemberGetsAllMissedEventsOfAnyAge(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.Recovered = &snapshot.Recovered{EventClock: 5} })
	p.Events.FollowClock(1000)
	p.Events.Merge(p.Now, []*wire.EventSlot{
		{LTime: 100, Events: []wire.SlotEvent{{Name: "old", Age: 1e6}}}, {LTime: 999, Events: []wire.SlotEvent{{Name: "recent", Age: 1e6}}},
	}, 1000, delivery.MergeOptions{})
	testutil.Want(t, "deliveries", strings.Count(p.Did(), "user "), 2)
}

func TestOnlyTheAnnouncedJoinKeepsEventsSinceTheStart(t *testing.T) {
	for _, tt := range []struct{ announced, found, joined, delivered bool }{
		{true, false, false, true}, {true, true, false, true}, {true, false, true, true}, {true, true, true, false}, {false, false, false, false},
	} {
		p := parttest.New(2, func(c *env.Settings) { c.IgnoreMissed = tt.announced })
		if tt.found {
			p.Env.MarkSynced()
		}
		if tt.joined {
			p.Events.OnJoined()
		}
		p.Wait(time.Minute)
		slots := []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "a", Age: 30_000}}}}
		p.Events.Merge(p.Now, slots, 2, delivery.MergeOptions{IgnoreOld: true})
		testutil.Want(t, fmt.Sprintf("%+v", tt), p.Did() == "user a", tt.delivered)
	}
}

// Otherwise the next run would deliver them as missed events.
func TestIgnoredEventsAreRecordedAsFinished(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) })
	p.Events.FollowClock(1000)
	merge(p, delivery.MergeOptions{IgnoreOld: true})
	testutil.Want(t, "push/pull", p.Did(), "record before 1000")
}

func TestJoinThatIgnoresOldEventsEndsTheReplay(t *testing.T) {
	for ignore, want := range map[bool]string{false: "user old", true: ""} {
		p := parttest.New(2, func(c *env.Settings) { c.ReplayMissed = true })
		p.Events.Merge(p.Now, nil, 1, delivery.MergeOptions{IgnoreOld: ignore})
		p.Env.MarkSynced()
		slots := []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "old", Age: 1e6}}}}
		p.Events.Merge(p.Now, slots, 2, delivery.MergeOptions{})
		testutil.Want(t, fmt.Sprint("ignoring ", ignore), p.Did(), want)
	}
}

// A member that was cut off sends new events with low Lamport times. After a slow transfer, their
// age may reach back before the restart.
func TestRestartedMemberDeliversDoubtfulEventsThatTheFirstPeerLacked(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.Recovered = &snapshot.Recovered{EventClock: 5} })
	for _, name := range []string{"first", "later"} {
		p.Wait(5 * time.Second)
		slots := []*wire.EventSlot{{LTime: 3, Events: []wire.SlotEvent{{Name: name, Age: 1}}}}
		p.Events.Merge(p.Now, slots, 6, delivery.MergeOptions{Transit: 20 * time.Second})
		p.Env.MarkSynced()
	}
	testutil.WantList(t, "deliveries: user first", p.Times("user first"))
	testutil.WantList(t, "deliveries: user later", p.Times("user later"), 10*time.Second)
}

func TestFetchedEventFromBeforeTheStartIsRecordedAsFinished(t *testing.T) {
	p, peer := parttest.New(2, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) }), parttest.New(2)
	peer.Events.Merge(peer.Now, []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "old", Age: 1e6}}}}, 2, delivery.MergeOptions{Replay: true})
	p.Events.FollowClock(2)
	reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
	p.Events.MergeFetched(p.Now, reply, 0)
	testutil.Want(t, "effects", p.Did(), "record before 2")
}

func TestRestartedMemberDeliversOnlyUnfinishedEvents(t *testing.T) {
	done := &eventbus.Event{LTime: 5, Name: "a", Coalesce: true}
	p := parttest.New(2, func(c *env.Settings) {
		c.Recovered = &snapshot.Recovered{EventClock: 5, EventsBefore: 3, Events: []eventbus.EventKey{done.Key(), eventbus.NameKey(done)}}
	})
	p.Events.Merge(p.Now, nil, 6, delivery.MergeOptions{})
	testutil.Want(t, "records that the snapshot already has", p.Did(), "")
	for _, m := range [][]byte{message(2, "early", false), message(5, "a", true), message(4, "a", true), message(4, "b", false)} {
		p.Events.OnMessage(p.Now, m, 0)
	}
	testutil.Want(t, "all deliveries", len(p.Times("user")), 1)
	testutil.Want(t, "those of b", len(p.Times("user b")), 1)
}

func TestOnlyANewMemberHasMissedNoEarlierEvents(t *testing.T) {
	for what, want := range map[string]int{"new": 0, "in the cluster": 1, "restarted": 1} {
		p := parttest.New(2, func(c *env.Settings) {
			if what == "restarted" {
				c.Recovered = &snapshot.Recovered{EventClock: 5}
			}
		})
		if what == "in the cluster" {
			p.Env.MarkSynced()
		}
		p.Events.FollowClock(100)
		p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{})
		p.Events.ReportMissed(100)
		testutil.Want(t, what+": reports", len(p.Times("log missed")), want)
	}
}

// A minute after its start, the member finds a host that has sent one event before that start, and
// one since.
func TestDiscoveryKeepsTheEventsSinceTheStart(t *testing.T) {
	for discovers, want := range map[bool]uint64{true: 1, false: 0} {
		p := parttest.New(2, func(c *env.Settings) { c.Discovers = discovers })
		p.Wait(time.Minute)
		p.Events.FollowClock(3)
		p.Events.Merge(p.Now, []*wire.EventSlot{
			{LTime: 1, Events: []wire.SlotEvent{{Name: "before", Age: 90_000}}},
			{LTime: 2, Events: []wire.SlotEvent{{Name: "since", Age: 30_000}}},
		}, 3, delivery.MergeOptions{IgnoreOld: true})
		testutil.Want(t, fmt.Sprint("new events with discovery ", discovers), p.Env.Stats.StateEventNews, want)
	}
}
