package systimer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWakeupKeepsOnlyTheLastDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWakeup()
		defer w.Close()
		for _, d := range []time.Duration{time.Second, time.Hour} {
			start := time.Now()
			w.Set(time.Minute, false)
			w.Set(d, d > time.Minute)
			if got := (<-w.C).Sub(start); got != d {
				t.Errorf("woke after %v, want %v", got, d)
			}
		}
	})
}
