package command

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/broadcast"
	"serf/membership/internal/effect"
	"serf/membership/internal/env"
	"serf/sim/testutil"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

var start = membertest.Start

func TestEachCommandEndsOnce(t *testing.T) {
	e := env.New("self", netip.AddrPort{}, start, nil, nil)
	c, timeout := New(&e, time.Second), errors.New("timeout")
	c.AddWait(start, 1, 10, timeout)
	c.AddWait(start, 2, 20, timeout)
	c.AddSend(3, 30)
	c.AddPathTest(4, 40)
	for range 2 {
		c.FinishWaits(20, nil)
		c.FinishPathTest(&swim.Event{Exchange: 30})
		c.FinishSend(&swim.Event{Exchange: 30})
		c.Fire(int64(time.Second))
		c.Stop()
	}
	var got []string
	for x := e.Next(); x != nil; x = e.Next() {
		got = append(got, fmt.Sprint(x.Done.Token, x.Done.Err))
	}
	if want := []string{"2 <nil>", "3 <nil>", "1 timeout", "4 membership: shut down"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachCommandGetsItsOwnResult(t *testing.T) {
	e := env.New("self", netip.AddrPort{}, start, nil, nil)
	c, timeout, refused := New(&e, time.Second), errors.New("timeout"), errors.New("refused")
	for i := range 5 {
		c.AddWait(start.Add(time.Duration(i)), effect.Token(i), broadcast.ID(i%2), timeout)
		c.AddSend(effect.Token(10+i), swim.Exchange(10+i))
	}
	c.AddWait(start.Add(5), 5, 0, timeout)
	c.AddPathTest(20, 20)
	c.FinishWaits(1, refused)
	c.Fire(int64(time.Second + 2))
	testutil.Want(t, "deadline", c.Deadline(), int64(time.Second+4))
	c.FinishSend(&swim.Event{Exchange: 12, Err: refused})
	c.FinishPathTest(&swim.Event{Exchange: 20, Err: refused, From: membertest.Addr(2), RTT: 9})
	c.Stop()
	c.Stop()
	got := map[error][]effect.Token{}
	for x := e.Next(); x != nil; x = e.Next() {
		got[x.Done.Err] = append(got[x.Done.Err], x.Done.Token)
		if x.Done.Token == 20 {
			testutil.Want(t, "sender of the ack", x.Done.From, membertest.Addr(2))
			testutil.Want(t, "round-trip time", x.Done.RTT, 9)
		}
	}
	testutil.WantList(t, "failed", got[refused], 1, 3, 12, 20)
	testutil.WantList(t, "timed out", got[timeout], 0, 2)
	testutil.WantList(t, "aborted", got[effect.ErrStopped], 4, 5, 10, 11, 13, 14)
}
