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
	for interval, want := range map[time.Duration]string{
		0:                      "[0s 1s 3s 7s 15s 31s 1m1s]",
		20 * time.Second:       "[0s 1s 3s 7s 15s 31s 51s]",
		500 * time.Millisecond: "[0s 1s 2s 3s 4s 5s 6s]",
	} {
		s := newScene(1, lost(parttest.Target(1)), func(c *env.Settings) { c.ReconnectInterval = interval })
		s.run(70 * time.Second)
		times := s.Times("log attempt")
		testutil.Want(t, fmt.Sprint("attempts with ", interval), fmt.Sprint(times[:7]), want)
		testutil.Want(t, "counted", s.Env.Stats.Rejoins, uint64(len(times)))
	}
}

func TestLoneMemberTriesAllCandidatesInTurn(t *testing.T) {
	s := newScene(1, lost(targets(1, 10)...), func(c *env.Settings) { c.ReconnectInterval = 0 })
	s.run(0)
	testutil.Want(t, "first attempts", len(s.Times("rejoin")), 8)
	s.run(time.Second)
	testutil.Want(t, "attempts of the last", fmt.Sprint(s.Times("rejoin m10")), "[1s]")
	s.Did()
	end := func(i int, err error) string {
		return fmt.Sprint(s.rc.OnExchange(&swim.Event{Exchange: swim.Exchange(2 * i), Err: err}), " ", s.Did())
	}
	testutil.Want(t, "busy", end(16, swim.ErrBusy), "false ")
	for i := 1; i <= 11; i++ {
		testutil.Want(t, fmt.Sprint("failure ", i), end(i, errors.New("refused")) == "false log all failed", i == 10)
	}
	testutil.Want(t, "only itself", end(12, nil), "true log joined itself")
	s.Node.Err = swim.ErrBusy
	s.run(2 * time.Second)
	testutil.Want(t, "no free stream", s.Did(), "log attempt, log dropped")
	s.Join(1, 1)
	testutil.Want(t, "success", end(13, nil), "true log rejoined")
	testutil.Want(t, "repeated result", end(13, nil), "false ")
}
