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
	"serf/membership/internal/spread"
	"serf/membership/internal/wire"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func message(ltime uint64, name string, coalesce bool) []byte {
	return eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: ltime, Name: []byte(name), Coalesce: coalesce})
}

func send(p *parttest.Parts, count int) {
	for range count {
		p.Events.Accept(eventbus.PendingEvent{Name: "own"})
	}
	p.Events.SendPending(p.Now)
}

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

func TestEventsOfAPushPullAreCounted(t *testing.T) {
	p := parttest.New(2)
	p.Env.MarkSynced()
	events := []wire.SlotEvent{{Name: "a"}, {Name: "a"}, {Payload: make([]byte, eventbus.UserBytesMax+1)}}
	p.Events.Merge(p.Now, []*wire.EventSlot{{LTime: 1, Events: events}}, 2, delivery.MergeOptions{})
	p.Events.MergeFetched(p.Now, []byte{1}, 0)
	testutil.Want(t, "result", p.Counted()+"; "+p.Did(), "MessageMalformed StateEventNews StateEventFailed; user a, log dropped")
}

func TestStartupBufferEndsAtItsDeadline(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Second })
	testutil.Want(t, "deadline while empty", p.Events.Deadline(), env.Never)
	b := message(5, "a", false)
	p.Events.OnMessage(p.Now, b, 0)
	clear(b)
	p.Events.OnMessage(p.Now, []byte{3}, 0)
	testutil.Want(t, "buffered", fmt.Sprint(p.Counted(), p.Did(), " ", p.Events.Time(), p.Events.Deadline()), "Held×2 6 1000000000")
	p.Wait(time.Second)
	p.Events.OnMessage(p.Now, message(6, "b", false), 0)
	testutil.Want(t, "at the deadline", p.Counted()+"; "+p.Did(), "MessageMalformed; user a, log dropped, user b")
}

func TestStartupBufferForwardsOnlyRecentEvents(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
	p.Events.OnMessage(p.Now, message(1, "old", false), 0)
	p.Wait(2 * time.Second)
	p.Events.OnMessage(p.Now, message(2, "new", false), 0)
	p.Events.ReleaseStartupBuffer(p.Now)
	testutil.Want(t, "delivered", p.Did(), "user old, user new")
	testutil.Want(t, "forwarded", p.Gossip.Len(spread.Events), 1)
}

func TestLocalEventsAreReportedIfNoPeerMayHaveThem(t *testing.T) {
	for _, tt := range []struct {
		what  string
		after func(p *parttest.Parts, sent []byte)
		want  string
	}{
		{"no sign", func(*parttest.Parts, []byte) {}, "EventLost×2; log unsent"},
		{"ack", func(p *parttest.Parts, _ []byte) { p.Events.OnAck() }, "; "},
		{"echo", func(p *parttest.Parts, sent []byte) { p.Events.OnMessage(p.Now, sent, 0) }, "; "},
		{"ack, far behind", func(p *parttest.Parts, _ []byte) { p.Events.FollowClock(20000); p.Events.OnAck() }, "EventLost×2; log unsent"},
		{"unsent", func(p *parttest.Parts, _ []byte) { p.Events.DropUnsent(); p.Events.DropUnsent() }, "EventLost×2; log unsent"},
	} {
		p := parttest.New(2)
		send(p, 2)
		p.Forget()
		tt.after(p, message(1, "own", false))
		p.Events.CountUnheard("")
		p.Events.CountUnheard("")
		testutil.Want(t, tt.what, p.Counted()+"; "+p.Did(), tt.want)
	}
}

func TestLoneMemberQueuesFewEventsForItsJoin(t *testing.T) {
	for synced, want := range map[bool]int{false: eventbus.InFlightMax, true: 0} {
		p := parttest.New(1)
		if synced {
			p.Env.MarkSynced()
		}
		send(p, 400)
		testutil.Want(t, "queued", fmt.Sprint(p.Gossip.Len(spread.Events), p.Events.Pending(), p.Counted()), fmt.Sprint(want, " 0EventUnheard×400"))
	}
}

func TestFullPacerRejectsAndCountsEvents(t *testing.T) {
	p := parttest.New(2)
	for p.Events.Accept(eventbus.PendingEvent{Payload: make([]byte, 450)}) == nil {
	}
	testutil.Want(t, "counters", p.Counted(), "EventRefused")
}

func TestEventsAreRecordedBeforeTheyAreDeliveredOrReplaced(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) {
		c.Recovered, c.UserCoalescePeriod, c.UserQuiescentPeriod, c.EventOrderWait = new(snapshot.Recovered), 1, 1, time.Minute
	})
	p.Events.OnMessage(p.Now, message(1, "a", true), 0)
	p.Events.OnMessage(p.Now, message(2, "a", true), 0)
	testutil.Want(t, "replaced in the window", p.Did(), "record event 1, record event clock 1")
	p.Wait(1)
	p.Events.FireCoalescers(p.Now)
	p.Events.Deliver(eventbus.Event{Type: eventbus.Query, Name: "q"})
	testutil.Want(t, "before a query", p.Did(), "record event 2, record event 2, record event clock 2, user a, query q")
	p.Events.OnMessage(p.Now, eventbus.AppendUser(nil, &eventbus.UserMessage{LTime: 1, Name: []byte("a"), Payload: []byte("x"), Coalesce: true}), 0)
	testutil.Want(t, "replaced later", p.Counted()+"; "+p.Did(), "EventsReplaced; record event 1, log dropped")
	p.Events.OnMessage(p.Now, message(9, "b", true), 0)
	p.Events.Stop(p.Now)
	testutil.Want(t, "at the stop", p.Did(), "record event 9, record event 9, record event clock 9, user b")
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

func TestAgeOfAnEventIncludesItsTimeInTransit(t *testing.T) {
	peer := parttest.New(2)
	peer.Events.OnMessage(peer.Now, message(1, "a", false), 0)
	for want, arrive := range map[string]func(*parttest.Parts){
		"2s 3s": func(p *parttest.Parts) {
			p.Events.OnMessage(p.Now, message(1, "a", false), time.Second)
			p.Wait(2 * time.Second)
			p.Events.ReleaseStartupBuffer(p.Now)
		},
		"0s 4s": func(p *parttest.Parts) {
			slots := []*wire.EventSlot{{LTime: 1, Events: []wire.SlotEvent{{Name: "a", Age: 1}}}}
			p.Events.Merge(p.Now, slots, 2, delivery.MergeOptions{Transit: 4 * time.Second})
		},
		"0s 5s": func(p *parttest.Parts) {
			p.Events.FollowClock(2)
			reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
			p.Events.MergeFetched(p.Now, reply, 5*time.Second)
		},
	} {
		p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
		arrive(p)
		testutil.Want(t, "age", fmt.Sprint(p.Events.Age(p.Now, &eventbus.Event{LTime: 1, Name: "a"})), want)
	}
}

func TestSetBackClockReleasesAndReplacesNothing(t *testing.T) {
	const far = 1 << 40
	p := parttest.New(2, func(c *env.Settings) { c.Recovered, c.EventOrderWait = new(snapshot.Recovered), time.Minute })
	p.Events.FollowClock(far)
	p.Events.OnMessage(p.Now, message(far, "a", true), 0)
	p.Events.EndReorderWait(p.Now.Add(time.Minute))
	p.Events.OnMessage(p.Now, message(far+2, "b", false), 0)
	p.Forget()
	p.Events.FollowClock(5)
	p.Events.FollowClock(5)
	p.Events.OnMessage(p.Now, message(6, "c", false), 0)
	p.Events.OnMessage(p.Now, message(5, "a", true), 0)
	testutil.Want(t, "effects", p.Did(), "record event clock 0, user b, record event 5, record event 5, record event clock 5, user a, "+
		"record event 6, record event clock 6, user c")
}

func TestEventDoesNotWaitForTimesThatCannotArrive(t *testing.T) {
	for what, before := range map[string]func(*parttest.Parts){
		"new member": func(p *parttest.Parts) { p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{Replay: true}) },
		"ignored": func(p *parttest.Parts) {
			p.Env.MarkSynced()
			p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{IgnoreOld: true})
		},
		"window": func(*parttest.Parts) {},
	} {
		p := parttest.New(2, func(c *env.Settings) {
			if c.EventOrderWait = time.Minute; what == "window" {
				c.User.Window = 1
			}
		})
		p.Events.FollowClock(100)
		before(p)
		p.Events.OnMessage(p.Now, message(100, "a", false), 0)
		p.Events.ReportMissed(100)
		testutil.Want(t, what, strings.TrimSuffix(p.Did(), map[bool]string{true: ", log missed"}[what == "window"]), "user a")
	}
}

func TestFetchedEventsDoNotWaitForThoseThatThePeerHasRemoved(t *testing.T) {
	peer := parttest.New(2, func(c *env.Settings) { c.User.Window = 2 })
	for ltime, name := range []string{"a", "b", "c", "d"} {
		peer.Events.OnMessage(peer.Now, message(1+uint64(ltime), name, false), 0)
	}
	p := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Minute })
	p.Events.FollowClock(peer.Events.Time())
	reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
	p.Events.MergeFetched(p.Now, reply, 0)
	testutil.Want(t, "delivered", p.Did(), "user c, user d")
}

func TestWindowsOfBothCoalescersEnd(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) {
		c.CoalescePeriod, c.QuiescentPeriod, c.UserCoalescePeriod, c.UserQuiescentPeriod = time.Second, time.Second, time.Minute, time.Minute
	})
	p.Events.PushMember(p.Now, eventbus.Change{Type: eventbus.MemberUpdate, Member: p.Table.Member("m1")})
	p.Events.OnMessage(p.Now, message(1, "a", true), 0)
	p.Run(time.Hour, func() int64 {
		p.Events.FireCoalescers(p.Now)
		p.Events.DeliverCoalesced()
		return p.Events.Deadline()
	})
	testutil.Want(t, "deliveries", fmt.Sprint(p.Times("member-update"), p.Times("user a")), "[1s] [1m0s]")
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
	testutil.Want(t, "deliveries", fmt.Sprint(p.Times("user first"), p.Times("user later")), "[] [10s]")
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
	testutil.Want(t, "all deliveries, and those of b", fmt.Sprint(len(p.Times("user")), len(p.Times("user b"))), "1 1")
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

func TestFirstPushPullReleasesEventsThatWaitForOldOnes(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Minute })
	p.Events.OnMessage(p.Now, message(100, "a", false), 0)
	testutil.Want(t, "before", p.Did(), "")
	p.Events.Merge(p.Now, nil, 100, delivery.MergeOptions{})
	testutil.Want(t, "afterwards", p.Did(), "user a")
}

func TestFetchedEventWaitsForOneThatThePeerLacks(t *testing.T) {
	p, peer := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Minute }), parttest.New(2)
	peer.Events.OnMessage(peer.Now, message(2, "b", false), 0)
	p.Events.FollowClock(3)
	reply, _, _ := peer.Events.FetchReply(peer.Now, p.Events.FetchRequest(eventbus.FetchRequest{}))
	p.Events.MergeFetched(p.Now, reply, 0)
	p.Events.OnMessage(p.Now, message(1, "a", false), 0)
	testutil.Want(t, "delivered", p.Did(), "user a, user b")
}

func TestStepOfTheWallClockWidensOnlyEarlierAges(t *testing.T) {
	p := parttest.New(2)
	p.Events.OnMessage(p.Now, message(1, "a", false), 0)
	p.Events.StepWallClock(time.Hour)
	p.Events.OnMessage(p.Now, message(2, "a", false), 0)
	for ltime, want := range map[uint64]string{1: "0s 1h0m0s", 2: "0s 0s"} {
		testutil.Want(t, fmt.Sprint("age of event ", ltime), fmt.Sprint(p.Events.Age(p.Now, &eventbus.Event{LTime: ltime, Name: "a"})), want)
	}
}

func TestLocalEventNamesItsPredecessorOnlyWhileThatMayBeOnItsWay(t *testing.T) {
	for pause, want := range map[time.Duration]bool{time.Second - 1: true, time.Second: false} {
		p := parttest.New(2, func(c *env.Settings) { c.EventOrderWait = time.Second })
		send(p, 1)
		p.Gossiped(spread.Events)
		p.Wait(pause)
		send(p, 1)
		m, _ := eventbus.DecodeUser(p.Gossiped(spread.Events)[0])
		testutil.Want(t, fmt.Sprint("named after ", pause), m.After != 0, want)
		testutil.Want(t, "local deliveries", p.Did(), "user own, user own")
	}
}

func TestLeavingMemberExpectsNoSignOfItsEvents(t *testing.T) {
	p := parttest.New(2)
	p.Env.SetState(env.Leaving)
	send(p, 1)
	p.Events.CountUnheard("")
	testutil.Want(t, "counters", p.Counted(), "")
}

func TestStopReportsUnsentEventsAndDeliversMemberEvents(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.CoalescePeriod, c.QuiescentPeriod = time.Hour, time.Hour })
	p.Events.PushMember(p.Now, eventbus.Change{Type: eventbus.MemberUpdate, Member: p.Table.Member("m1")})
	p.Events.Accept(eventbus.PendingEvent{Name: "own"})
	p.Events.Stop(p.Now)
	testutil.Want(t, "result", p.Counted()+"; "+p.Did(), "EventLost; log unsent, member-update")
}

func TestStartupBufferIsBoundedAndEndsWithItsRelease(t *testing.T) {
	p := parttest.New(2, func(c *env.Settings) { c.EventHold = time.Minute })
	m := message(1, "a", false)
	for range 8193 {
		p.Events.OnMessage(p.Now, m, 0)
	}
	testutil.Want(t, "full", p.Counted()+"; "+p.Did(), "Held×8192 HeldDropped; log dropped")
	p.Events.ReleaseStartupBuffer(p.Now)
	p.Events.OnMessage(p.Now, message(2, "b", false), 0)
	testutil.Want(t, "released", p.Did(), "user a, user b")
}
