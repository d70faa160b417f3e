package repair_test

import (
	"fmt"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/wire"
	"serf/sim/testutil"
	"serf/swim"
)

func TestOnlyRepairsWithoutNewsBackOff(t *testing.T) {
	const sec = time.Second
	for learned, want := range map[bool][]time.Duration{
		false: {1 * sec, 2 * sec, 4 * sec, 8 * sec, 16 * sec, 32 * sec, 62 * sec},
		true:  {1 * sec, 2 * sec, 3 * sec, 4 * sec, 5 * sec, 6 * sec, 7 * sec},
	} {
		s := newScene(2)
		s.Node.Absent = true
		for range 70 {
			s.ack(1, otherMembers)
			s.rp.OnCompared(learned)
			s.Wait(time.Second)
		}
		testutil.WantList(t, "repairs", s.Times("push/pull")[:7], want...)
	}
}

func TestFourEqualDigestsInARowEndTheBackoff(t *testing.T) {
	for digests, want := range map[string]int{"===!=": 0, "====": 1} {
		s := newScene(2)
		s.Node.Absent = true
		s.ack(1, otherMembers)
		s.ack(1, otherMembers)
		s.Did()
		for _, c := range digests + "!!" {
			s.ack(1, func(d *wire.Digest) { d.Members += uint64('=' - c) })
		}
		testutil.Want(t, "repairs after "+digests, len(s.Times("push/pull")), want)
	}
}

func TestOnlyFailuresInARowMakeTheClusterMixed(t *testing.T) {
	s := newScene(2)
	for range 5 {
		s.rp.OnPushPullFailed(s.Now, &swim.Event{Err: errRefused})
		s.rp.OnCompared(false)
	}
	testutil.Want(t, "mixed", s.Env.HasPlainMembers(), false)
}

func TestEqualDigestsEndTheBackoffOfFetches(t *testing.T) {
	for equal, want := range map[int]int{3: 0, 4: 1} {
		s := newScene(2)
		s.ack(1, otherEvents)
		s.finish(s.partUpTo(eventbus.EventKey{}), nil)
		s.Did()
		for range equal {
			s.ack(1)
		}
		s.ack(1, otherEvents)
		testutil.Want(t, fmt.Sprint("fetches after ", equal, " equal digests"), len(s.Times("request")), want)
	}
}

func TestPeerThatRefusesStreamsDelaysOnlyItself(t *testing.T) {
	s := newScene(16)
	fetchesFrom := func(member int) bool {
		s.Did()
		s.ack(member, otherEvents)
		return len(s.Times("request")) > 0
	}
	for range 4 {
		s.Wait(time.Second)
		for member := 1; member <= 12; member++ {
			testutil.Want(t, fmt.Sprint("fetch from member ", member), fetchesFrom(member), true)
			s.finish(nil, errRefused)
		}
	}
	testutil.Want(t, "fetch from a member that keeps refusing", fetchesFrom(12), false)
	testutil.Want(t, "fetch from a member that has not refused", fetchesFrom(13), true)
}

func TestMemberWithoutStreamsDoesNotDialAfterEachAck(t *testing.T) {
	s, fetches := newScene(200), 0
	for member := 1; member < 200; member++ {
		s.Did()
		if s.ack(member, otherEvents); len(s.Times("request")) > 0 {
			fetches++
			s.finish(nil, errRefused)
		}
		s.Wait(time.Second)
	}
	if fetches > 50 {
		t.Errorf("%d fetches after 199 acks", fetches)
	}
}
