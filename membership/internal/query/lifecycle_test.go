package query_test

import (
	"errors"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

func TestEachCommandEndsAtTheStop(t *testing.T) {
	s := newScene(t, 3, withKeys)
	testutil.Want(t, "invalid keys", s.qs.SetKeys(1, nil) != nil && s.Did() == "", true)
	s.qs.SetKeys(1, [][]byte{key(5)})
	testutil.Want(t, "unknown generation", s.qs.OnKeysStored(s.Now, 9, true, nil), false)
	s.qs.OnKeysStored(s.Now, 1, false, errors.New("full"))
	testutil.Want(t, "stored keys", s.Did(), "keys, done 1: full")
	s.qs.SetKeys(2, [][]byte{key(6)})
	s.qs.StartKeyOperation(s.Now, 4, eventbus.QueryInstallKey, key(7), 0)
	s.qs.Start(s.Now, 3, &eventbus.QueryParams{Name: "q"})
	s.claim(0, 9, false)
	s.Did()
	s.qs.Cancel(4)
	s.qs.Cancel(9)
	s.run(0)
	s.qs.Stop(s.Now)
	s.run(time.Minute)
	testutil.Want(t, "results", s.Did(), "done 2: membership: shut down, done 3: membership: shut down, done 4: membership: shut down")
}

func TestCancelEndsOnlyItsQuery(t *testing.T) {
	s := newScene(t, 2)
	s.qs.Start(s.Now, 7, &eventbus.QueryParams{Name: "a"})
	s.qs.Start(s.Now, 8, &eventbus.QueryParams{Name: "b"})
	s.qs.Cancel(8)
	s.run(0)
	testutil.WantList(t, "done 7", s.Times("done 7"))
	testutil.WantList(t, "done 8", s.Times("done 8"), 0)
	testutil.Want(t, "Running", s.qs.Running(), 1)
}

func TestOnlyAQueryClockThatIsSetBackIsRecordedAsSuch(t *testing.T) {
	s := newScene(t, 2, func(c *env.Settings) { c.Recovered = new(snapshot.Recovered) })
	for _, peer := range []uint64{1 << 40, 5, 5} {
		s.qs.FollowClock(peer)
	}
	testutil.Want(t, "records", s.Did(), "record query clock 0")
}

func TestStopAbortsEachChangeOfKeys(t *testing.T) {
	s := newScene(t, 2, withKeys)
	s.qs.SetKeys(1, [][]byte{key(5)})
	s.receive("m1", 1, eventbus.QueryInstallKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(7)}))
	s.qs.SetKeys(2, [][]byte{key(6)})
	s.Did()
	s.qs.Stop(s.Now)
	testutil.Want(t, "results", s.Did(), "done 1: membership: shut down, done 2: membership: shut down")
}
