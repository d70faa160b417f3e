package render

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestOnlyRejectedLoadsBecomeRare(t *testing.T) {
	other := errors.New("exit status 1")
	rejected := &rejectedLoad{cause: other}
	b := newBackoff(defaultTiming)
	want := func(err error, seconds ...time.Duration) {
		t.Helper()
		for i, s := range seconds {
			testutil.Want(t, fmt.Sprintf("delay %d after %v", i, err), b.after(err), s*time.Second)
		}
	}
	want(rejected, 2, 4, 8, 16, 32)
	want(other, 2, 4, 8, 10, 10)
	want(rejected, 64, 128, 256, 300, 300)
	want(nil, 0)
	want(rejected, 2)
	want(other, 2)
}

func TestRetriesOfTwoFilesDriftApart(t *testing.T) {
	delays := map[time.Duration]bool{}
	for range 100 {
		delay := defaultTiming.jittered(10 * time.Second)
		testutil.Want(t, "the delay is 9 to 10 s", delay >= 9*time.Second && delay <= 10*time.Second, true)
		delays[delay] = true
	}
	testutil.Want(t, "the delays differ", len(delays) > 1, true)
	testutil.Want(t, "an immediate retry", defaultTiming.jittered(0), 0)
}
