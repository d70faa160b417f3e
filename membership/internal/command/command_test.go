package command

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"serf/membership/internal/env"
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
