package eventbus

import (
	"math"
	"testing"

	"serf/membership/lamport"
)

func TestWitnessPeerRejectsForgedClocks(t *testing.T) {
	u, q := newUser(t), newQueries(t)
	for _, ltime := range []uint64{math.MaxUint64, math.MaxUint64 - 1, lamport.AheadMax + 3} {
		if u.WitnessPeer(ltime) || q.WitnessPeer(ltime) || u.Time() != 1 || q.Time() != 1 {
			t.Errorf("%d was accepted: the clocks are %d and %d", ltime, u.Time(), q.Time())
		}
	}
	if !u.WitnessPeer(7) || !u.WitnessPeer(0) || u.Time() != 7 {
		t.Errorf("got the clock %d, want 7", u.Time())
	}
}

func TestStartAtIgnoresEarlierEvents(t *testing.T) {
	u := newUser(t)
	u.StartAt(5)
	if u.MinTime() != 5 || !arrive(u, 5, "new").Deliver {
		t.Errorf("got the minimum %d, want 5 and the event of that time", u.MinTime())
	}
}

func TestLostEndsTheWaitForAMember(t *testing.T) {
	q, members := newQueries(t), cluster(2)
	id, _ := ask(t, q, QueryParams{Name: "q"}, members)
	handleReply(t, q, 0, id, members[0].Name, []byte("x"))
	q.Lost(members[1].Name)
	wantUpdates(t, q, "n00000: x", "end complete expected=2 acks=0 responses=1")
}

// A forged message advanced the clock of a new member. It is gossiped for a while after peers have
// set the clock back.
func TestEventIsNotRepeatedAfterClockIsSetBack(t *testing.T) {
	const far = lamport.AheadMax + 5
	u := newUser(t)
	receive := func(ltime uint64, wantNew bool) {
		t.Helper()
		m := UserMessage{LTime: ltime, Name: []byte("deploy")}
		if _, isNew, err := u.Receive(AppendUser(nil, &m)); err != nil || isNew != wantNew {
			t.Errorf("event of time %d: new %v, error %v, want %v", ltime, isNew, err, wantNew)
		}
	}
	setBack := func() {
		t.Helper()
		u.FollowPeer(5)
		if outcome := u.FollowPeer(5); outcome != lamport.SetBack || u.Time() != 5 {
			t.Fatalf("outcome %v, clock %d, want the clock to be set back to 5", outcome, u.Time())
		}
	}
	receive(5, true)
	receive(far, true)
	setBack()
	receive(far, false)
	setBack()
	receive(5, true) // another event with the same content
}

func TestFollowPeerKeepsTheSumOfTheOtherEvents(t *testing.T) {
	const far = lamport.AheadMax + 5
	u, want := newUser(t), newUser(t)
	for _, ltime := range []uint64{4, 5, far} {
		arrive(u, ltime, "a")
	}
	u.FollowPeer(5)
	u.FollowPeer(5)
	arrive(want, 4, "a")
	arrive(want, far, "a")
	if u.Sum(0, far+1) != want.Sum(0, far+1) {
		t.Error("the sum differs from that of a member without the removed event")
	}
}
