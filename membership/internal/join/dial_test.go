package join_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
	"serf/swim"
)

func TestDialsGrowEachSecondUpToALimit(t *testing.T) {
	s := newScene(1)
	s.start(1, 30, false)
	s.run(time.Minute)
	times := s.Times("join")
	testutil.Want(t, "dials", len(times), 16)
	const sec = time.Second
	testutil.WantList(t, "times of the dials", slices.Compact(times), 0, sec, 2*sec, 3*sec, 4*sec, 5*sec, 6*sec, 7*sec)
	s.Did()
	s.end(2, errRefused)
	testutil.Want(t, "after a failure", s.Did(), "join m17")
	s.end(4, nil)
	s.js.Stop()
	testutil.Want(t, "at the stop: effects", s.Did(), "join m18, done 7: membership: shut down")
	testutil.Want(t, "at the stop: Joined", s.Done.Joined, 1)
	testutil.Want(t, "at the stop: Running", s.js.Running(), 0)
	testutil.Want(t, "at the stop: IsDialing", s.js.IsDialing(), false)
}

func TestEachJoinKeepsItsOwnPace(t *testing.T) {
	s := newScene(1)
	s.start(1, 3, false)
	s.run(300 * time.Millisecond)
	s.start(11, 13, false)
	s.run(time.Minute)
	testutil.WantList(t, "third dials: join m3", s.Times("join m3"), time.Second)
	testutil.WantList(t, "third dials: join m13", s.Times("join m13"), 1300*time.Millisecond)
}

func TestOnlyASuccessfulJoinAnnouncesTheMember(t *testing.T) {
	for _, tt := range []struct {
		targets        int
		dial, exchange error
		state          env.State

		err                     error
		failures, announcements int
	}{
		{targets: 1, state: env.Alive, announcements: 1},
		{targets: 1, state: env.Leaving},
		{targets: 0, state: env.Alive},
		{targets: 1, exchange: errRefused, state: env.Alive, err: effect.ErrJoinFailed, failures: 1},
		{targets: 3, dial: errRefused, state: env.Alive, err: effect.ErrJoinFailed, failures: 3},
	} {
		s := newScene(1)
		s.Node.Err = tt.dial
		s.start(1, tt.targets, false)
		s.Env.SetState(tt.state)
		s.end(2, tt.exchange)
		_, announced := s.Table.TakeChanges()
		testutil.Want(t, "results", len(s.Times("done 7")), 1)
		testutil.Want(t, fmt.Sprint(tt, ": error"), s.Done.Err, tt.err)
		testutil.Want(t, fmt.Sprint(tt, ": failures"), len(s.Done.Failures), tt.failures)
		testutil.Want(t, fmt.Sprint(tt, ": announcements"), len(announced), tt.announcements)
	}
}

func TestJoinEndsWithItsLastTarget(t *testing.T) {
	s := newScene(1)
	s.start(1, 2, false)
	s.end(2, errRefused)
	testutil.Want(t, "results after the first target", len(s.Times("done 7")), 0)
	s.end(4, nil)
	testutil.Want(t, "Err", s.Done.Err, nil)
	testutil.Want(t, "Joined", s.Done.Joined, 1)
	testutil.Want(t, "Failures", len(s.Done.Failures), 1)
}

func TestJoinWaitsForTargetsThatWereNotDialledYet(t *testing.T) {
	s := newScene(1)
	s.start(1, 3, false)
	for _, x := range []swim.Exchange{2, 4} {
		s.js.OnExchange(s.Now, &swim.Event{Exchange: x, Err: errRefused})
		s.js.Finish(s.Now)
	}
	s.run(0)
	testutil.Want(t, "effects", s.Did(), "join m1, join m2, join m3")
}

func TestEachFailureNamesItsOwnTarget(t *testing.T) {
	s := newScene(1)
	s.start(1, 3, false)
	s.end(4, nil)
	s.end(6, swim.ErrBusy)
	s.end(2, errRefused)
	testutil.WantList(t, "failures", s.Done.Failures,
		effect.JoinFailure{Target: parttest.Target(1), Err: errRefused}, effect.JoinFailure{Target: parttest.Target(3), Err: swim.ErrBusy})
}
