package agentcmd

import (
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func gcPercent() int {
	percent := debug.SetGCPercent(defaultGCPercent)
	debug.SetGCPercent(percent)
	return percent
}

func TestGarbageIsCollectedOftenOnlyAtTheStart(t *testing.T) {
	defer debug.SetGCPercent(gcPercent())
	for _, test := range []struct {
		variable       string
		atStart, later int
	}{{"", startGCPercent, defaultGCPercent}, {"300", 300, 300}} {
		t.Setenv("GOGC", test.variable)
		synctest.Test(t, func(t *testing.T) {
			debug.SetGCPercent(300)
			collectOftenAtStart()
			atStart := gcPercent()
			time.Sleep(startTime)
			synctest.Wait()
			if later := gcPercent(); atStart != test.atStart || later != test.later {
				t.Errorf("GOGC=%s: %d at the start and %d later, want %d and %d", test.variable, atStart, later, test.atStart, test.later)
			}
		})
	}
}

func TestCallFollowsTheNextCollection(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	called := make(chan struct{})
	afterNextCollection(time.Hour, func() { close(called) })
	select {
	case <-called:
		t.Fatal("the call precedes the collection")
	default:
	}
	runtime.GC()
	select {
	case <-called:
	case <-time.After(time.Minute):
		t.Fatal("no call after the collection")
	}
}
