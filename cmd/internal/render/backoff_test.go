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
