package repair_test

import (
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/wire"
	"serf/sim/testutil"
)

func TestOnlyRepairsWithoutNewsBackOff(t *testing.T) {
	for learned, want := range map[bool]string{false: "[1s 2s 4s 8s 16s 32s 1m2s]", true: "[1s 2s 3s 4s 5s 6s 7s]"} {
		s := newScene(2)
		s.Node.Absent = true
		for range 70 {
			s.ack(1, otherMembers)
			s.rp.OnPushPullFailed(nil)
			s.rp.OnCompared(learned)
			s.Wait(time.Second)
		}
		testutil.Want(t, "repairs", fmt.Sprint(s.Times("push/pull")[:7]), want)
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
		s.rp.OnPushPullFailed(errRefused)
		s.rp.OnCompared(false)
	}
	testutil.Want(t, "mixed", s.Env.HasPlainMembers(), false)
}
