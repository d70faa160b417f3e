package reconnect_test

import (
	"slices"
	"testing"
	"time"

	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func TestLostMembersAreUsableAndDistinct(t *testing.T) {
	s := newScene(1, lost(parttest.Target(1), parttest.Target(1), parttest.Target(0), at(2)[0],
		snapshot.JoinTarget{Name: "old", Addr: parttest.Addr(0)}, snapshot.JoinTarget{Name: "nowhere"}))
	testutil.Want(t, "lost", s.rc.Lost(), 2)
	testutil.WantList(t, "lost: LostNames", s.rc.LostNames(), "m1")
	s.otherCluster("m1", 9)
	testutil.Want(t, "other cluster elsewhere", s.Did(), "log other cluster")
	s.otherCluster("m1", 1)
	testutil.Want(t, "other cluster", s.Did(), "log other cluster, record gone m1")
}

func TestLostMembersExpireOnlyInACluster(t *testing.T) {
	for members, want := range map[int]int{1: 2, 2: 0} {
		s := newScene(members, lost(targets(5, 6)...))
		s.run(59 * time.Minute)
		testutil.Want(t, "lost before the timeout", s.rc.Lost(), 2)
		s.run(2 * time.Minute)
		testutil.Want(t, "lost after it", s.rc.Lost(), want)
		testutil.Want(t, "records", len(s.Times("record gone")), 2-want)
	}
}

func TestFirstPushPullRemovesLeftMembersBeyondTheLostOnes(t *testing.T) {
	for synced, want := range map[bool]string{false: "record gone m1030", true: ""} {
		s := newScene(1, lost(targets(1, 1030)...))
		s.Join(1029, 1029)
		if synced {
			s.Env.MarkSynced()
		}
		s.rc.AbandonLeft([]string{"m1029", "m1030", "m2000"})
		testutil.Want(t, "records", s.Did(), want)
		testutil.Want(t, "lost members", s.rc.Lost(), 1024)
	}
}

// The alive members of a push/pull are merged before its left members.
func TestLeftMemberIsRemovedAfterAllLostOnesHaveReturned(t *testing.T) {
	s := newScene(1, lost(targets(1, 1030)...))
	for i := 1; i < 1030; i++ {
		s.Join(i, i)
	}
	s.run(time.Millisecond)
	testutil.Want(t, "lost members", s.rc.Lost(), 0)
	s.rc.AbandonLeft([]string{"m1030"})
	testutil.Want(t, "records", s.Did(), "record gone m1030")
}

func TestLostMemberIsAbandonedOnlyOnce(t *testing.T) {
	s := newScene(1, lost(targets(1, 2)...))
	for range 2 {
		s.rc.AbandonLost("m1")
	}
	testutil.Want(t, "records", s.Did(), "record gone m1")
	testutil.WantList(t, "lost members", s.rc.LostNames(), "m2")
}

func TestLostMemberAtTheAddressOfAnAliveOneIsAbandoned(t *testing.T) {
	s := newScene(2, lost(snapshot.JoinTarget{Name: "former", Addr: parttest.Addr(1)}))
	s.run(20 * s.Settings.ReconnectInterval)
	testutil.Want(t, "effects", s.Did(), "record gone former")
}

func TestPushPullAbandonsOnlyTheLostMembersThatHaveLeft(t *testing.T) {
	s := newScene(1, lost(slices.Concat(at(9), targets(1, 4))...))
	s.rc.AbandonLeft([]string{"m7", "m1", "m3"})
	testutil.Want(t, "records", s.Did(), "record gone m1, record gone m3")
	testutil.WantList(t, "lost members", slices.Sorted(slices.Values(s.rc.LostNames())), "m2", "m4")
}
