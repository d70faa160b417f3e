package reconnect_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
	"serf/swim"
)

func TestLoneMemberBacksOffUpToTheInterval(t *testing.T) {
	const sec = time.Second
	for interval, want := range map[time.Duration][]time.Duration{
		0:        {0, 1 * sec, 3 * sec, 7 * sec, 15 * sec, 31 * sec, 61 * sec},
		20 * sec: {0, 1 * sec, 3 * sec, 7 * sec, 15 * sec, 31 * sec, 51 * sec},
		sec / 2:  {0, 1 * sec, 2 * sec, 3 * sec, 4 * sec, 5 * sec, 6 * sec},
	} {
		s := newScene(1, lost(parttest.Target(1)), func(c *env.Settings) { c.ReconnectInterval = interval })
		s.run(70 * time.Second)
		times := s.Times("log attempt")
		testutil.WantList(t, fmt.Sprint("attempts with ", interval), times[:7], want...)
		testutil.Want(t, "counted", s.Env.Stats.Rejoins, uint64(len(times)))
	}
}

func TestLoneMemberTriesAllCandidatesInTurn(t *testing.T) {
	s := newScene(1, lost(targets(1, 10)...), func(c *env.Settings) { c.ReconnectInterval = 0 })
	s.run(0)
	testutil.Want(t, "first attempts", len(s.Times("rejoin")), 8)
	s.run(time.Second)
	testutil.WantList(t, "attempts of the last", s.Times("rejoin m10"), time.Second)
	s.Did()
	type result struct {
		rejoined bool
		effects  string
	}
	end := func(i int, err error) result {
		rejoined := s.rc.OnExchange(&swim.Event{Exchange: swim.Exchange(2 * i), Err: err})
		return result{rejoined, s.Did()}
	}
	testutil.Want(t, "busy", end(16, swim.ErrBusy), result{})
	for i := 1; i <= 11; i++ {
		got := end(i, errors.New("refused"))
		testutil.Want(t, fmt.Sprint("failure ", i),
			got == result{effects: "log all failed"}, i == 10)
	}
	testutil.Want(t, "only itself", end(12, nil),
		result{rejoined: true, effects: "log joined itself"})
	s.Node.Err = swim.ErrBusy
	s.run(2 * time.Second)
	testutil.Want(t, "no free stream", s.Did(), "log attempt, log dropped")
	s.Join(1, 1)
	testutil.Want(t, "success", end(13, nil), result{rejoined: true, effects: "log rejoined"})
	testutil.Want(t, "repeated result", end(13, nil), result{})
}

func TestSecondIsolationBeginsWithoutBackoff(t *testing.T) {
	const sec = time.Second
	s := newScene(2, func(c *env.Settings) { c.ReconnectInterval, c.Seeds = 0, at(9) })
	for range 2 {
		s.run(time.Minute)
		s.Did()
		s.Depart(1, true)
		began := time.Duration(s.At())
		s.run(10 * sec)
		testutil.WantList(t, "attempts", s.Times("seed @9"), began+1*sec, began+3*sec, began+7*sec)
		for i := range swim.Exchange(3) {
			s.rc.OnExchange(&swim.Event{Exchange: s.Node.Exchange - 2*i, Err: errors.New("refused")})
		}
		testutil.Want(t, "reports", len(s.Times("log all failed")), 1)
		s.Join(1, 1)
	}
}
