package daemon

import (
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestSignalsWithinAMomentAreOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		received, requests := make(chan os.Signal), make(chan os.Signal, 10)
		go mergeRepeats(received, requests, 0)
		for _, s := range []struct {
			after  time.Duration
			signal os.Signal
		}{
			{0, syscall.SIGHUP},
			{0, syscall.SIGHUP}, // the files may have changed again
			{0, os.Interrupt},
			{time.Millisecond, os.Interrupt},
			{time.Millisecond, syscall.SIGTERM},
			{repeatWindow, os.Interrupt},
			{repeatWindow - 1, os.Interrupt},
			{1, syscall.SIGTERM},
		} {
			time.Sleep(s.after)
			received <- s.signal
		}
		close(received)
		synctest.Wait()
		close(requests)
		var got []os.Signal
		for s := range requests {
			got = append(got, s)
		}
		want := []os.Signal{syscall.SIGHUP, syscall.SIGHUP, os.Interrupt, os.Interrupt, syscall.SIGTERM}
		if !slices.Equal(got, want) {
			t.Errorf("requests: got %v, want %v", got, want)
		}
	})
}
