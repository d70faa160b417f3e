package repair_test

import (
	"testing"
	"time"

	"serf/membership/internal/delivery"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
	"serf/swim"
)

func TestInvalidUserStatesAreCounted(t *testing.T) {
	s := newUnsynced(2)
	testutil.Want(t, "empty: no state", s.rp.MergeStatuses(s.Now, nil, false) == nil, true)
	testutil.Want(t, "empty: counters", s.Counted(), "StateEmpty")
	testutil.Want(t, "empty: effects", s.Did(), "")
	testutil.Want(t, "malformed: no state", s.rp.MergeStatuses(s.Now, []byte{2}, false) == nil, true)
	testutil.Want(t, "malformed: counters", s.Counted(), "StateMalformed")
	testutil.Want(t, "malformed: effects", s.Did(), "log dropped")
	peer := newScene(20)
	for i := 2; i < 20; i++ { // the time 0 would not be stored
		peer.Table.OnJoinIntent(0, 1, parttest.Name(i))
	}
	state := s.rp.MergeStatuses(s.Now, peer.rp.WithUserState(s.Now, &swim.State{Members: s.Node.View().Members}).User, false)
	testutil.Want(t, "too many intents: counters", s.Counted(), "JoinStale×2 IntentStored×16 IntentFull×2")
	testutil.Want(t, "too many intents: effects", s.Did(), "log dropped")
	s.rp.MergeEvents(s.Now, state, delivery.MergeOptions{})
	testutil.Want(t, "in sync", s.Env.Synced(), true)
	testutil.Want(t, "digest for a malformed request", len(s.rp.AppendDigest(nil, []byte{0x80})), 0)
}

func TestJoiningPeerAdvancesTheClockAndEndsTheStartupBuffer(t *testing.T) {
	s, peer := newUnsynced(2, func(c *env.Settings) { c.EventHold = time.Minute }), newScene(2)
	s.receive(9)
	members := &swim.State{Members: make([]swim.MemberState, 1)}
	peer.rp.WithUserState(s.Now, members)
	peer.rp.Observe()
	peer.Table.FollowClock(50)
	s.rp.MergeEvents(s.Now, s.rp.MergeStatuses(s.Now, peer.rp.WithUserState(s.Now, members).User, true), delivery.MergeOptions{})
	testutil.Want(t, "clock", s.Table.Time(), 50)
	testutil.Want(t, "effects", s.Did(), "user e9")
}
