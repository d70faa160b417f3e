package diskwait

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

// disk hangs until the end of its test.
type disk struct {
	released chan struct{}
	waiting  atomic.Int64
}

func withDisk(t *testing.T, test func(*testing.T, *disk)) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{released: make(chan struct{})}
		defer func() {
			close(d.released)
			synctest.Wait()
			testutil.Want(t, "keys after the disk has responded", len(abandoned.byKey), 0)
		}()
		test(t, d)
	})
}

func (d *disk) read() int {
	d.waiting.Add(1)
	<-d.released
	return 1
}

func fast() int { return 7 }

func TestDoEndsWithItsContext(t *testing.T) {
	withDisk(t, func(t *testing.T, d *disk) {
		errLate := errors.New("late")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errLate)
		defer cancel()
		for range 2 { // the second read must not start
			_, err := Do(ctx, "a", func() (int, error) { return d.read(), nil })
			testutil.Want(t, "error", err, errLate)
			testutil.Want(t, "reads", d.waiting.Load(), 1)
		}
	})
}

func TestRepeatedAttemptsLeaveFewCalls(t *testing.T) {
	withDisk(t, func(t *testing.T, d *disk) {
		for _, step := range []struct {
			duration time.Duration
			calls    int
		}{{time.Minute, 2}, {10 * time.Hour, len(backoffs)}} {
			for end := time.Now().Add(step.duration); time.Now().Before(end); time.Sleep(10 * time.Second) {
				_, err := Look("a", d.read)
				testutil.Want(t, "error", err, ErrHung)
			}
			testutil.Want(t, "calls", int(d.waiting.Load()), step.calls)
		}
		n, err := Look("b", fast)
		testutil.Require(t, err)
		testutil.Want(t, "result for another file", n, 7)
	})
}

func TestFileOnANewMountIsReadAgain(t *testing.T) {
	withDisk(t, func(t *testing.T, d *disk) {
		for range 5 {
			_, _ = Look("a", d.read)
		}
		time.Sleep(time.Minute)
		for range 5 {
			_, err := Look("a", fast)
			testutil.Require(t, err)
		}
	})
}

func TestWaitsOfEachDoNotAddUp(t *testing.T) {
	for hung, want := range map[int]error{0: nil, 3: nil, 100: ErrHung} {
		withDisk(t, func(t *testing.T, d *disk) {
			looks := []func() int{fast}
			for i := range hung {
				looks = append(looks, func() int {
					_, _ = Look(fmt.Sprint(i), d.read)
					return -1
				})
			}
			began := time.Now()
			got, err := Each(append(looks, fast))
			if took := time.Since(began); err != want || took > eachTimeout || d.waiting.Load() > 2*concurrentMax {
				t.Errorf("%d hung: got %v after %v, with %d calls", hung, err, took, d.waiting.Load())
			}
			if got[0] != 7 || (hung > 0 && got[1] != -1) || (got[hung+1] == 7) != (err == nil) {
				t.Errorf("%d hung: got %v", hung, got)
			}
			time.Sleep(Timeout) // until the last looks have been abandoned
		})
	}
}

func TestFastLooksRunOneAfterAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		look := func() int64 {
			defer running.Add(-1)
			n := running.Add(1)
			time.Sleep(headStart / 2)
			return n
		}
		got, err := Each([]func() int64{look, look, look})
		testutil.Require(t, err)
		testutil.WantList(t, "concurrent looks", got, 1, 1, 1)
	})
}
