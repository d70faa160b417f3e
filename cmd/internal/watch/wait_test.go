package watch

import (
	"testing"
	"time"
)

func TestSlowListDelaysTheNextOneWithinALimit(t *testing.T) {
	for _, c := range []struct{ took, interval, want time.Duration }{
		{time.Millisecond, time.Second, time.Second}, {100 * time.Millisecond, time.Second, 2 * time.Second},
		{30 * time.Second, time.Second, loadWaitMax}, {30 * time.Second, time.Minute, time.Minute},
	} {
		if got := waitAfter(c.took, c.interval); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
