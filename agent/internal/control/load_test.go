package control

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

func TestCostlyFiltersDoNotDelaySimpleOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoad()
		costly := map[string]string{"t": "(a?){1000}b"}
		if _, err := l.Filter(t.Context(), "", "", costly); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Filter(t.Context(), "", "", costly); !errors.Is(err, ErrOverloaded) {
			t.Errorf("a second costly filter: got %v, want ErrOverloaded", err)
		}
		if _, err := l.Filter(t.Context(), "web.*", "alive", map[string]string{"role": "(web|db)"}); err != nil {
			t.Errorf("a simple filter: %v", err)
		}
	})
}

func TestSlowClientsDelayOthersForOneLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := NewLoad(), time.Now()
		for range sendersMax + 1 {
			done, err := l.Send(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer done()
		}
		if took := time.Since(start); took != sendLease {
			t.Errorf("the last one has waited for %v, want %v", took, sendLease)
		}
	})
}

func TestLongOrManyExpressionsAreCostly(t *testing.T) {
	many := make(map[string]string)
	for key := range strings.SplitSeq("abcdefghijklmnopqrstuvwxyz", "") {
		many[key] = "a{50}"
	}
	for name, c := range map[string]struct {
		tags map[string]string
		want error
	}{
		"one":  {map[string]string{"a": many["a"]}, nil},
		"many": {many, ErrOverloaded},
		"long": {map[string]string{"a": "[" + strings.Repeat("a", simpleBytesMax) + "]"}, ErrOverloaded},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLoad()
			_, err := l.Costly(t.Context())
			testutil.Require(t, err)
			_, err = l.Filter(t.Context(), "", "", c.tags)
			testutil.Want(t, name, err, c.want)
		})
	}
}

func TestSimpleFiltersRunOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoad()
		done, err := l.Filter(t.Context(), "a", "", nil)
		testutil.Require(t, err)
		_, err = l.Filter(t.Context(), "(a?){1000}b", "", nil)
		testutil.Want(t, "during another filter", err, ErrOverloaded)
		done()
		_, err = l.Filter(t.Context(), "b", "", nil)
		testutil.Require(t, err)
	})
}

func TestFinishedResponseMakesRoomOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := NewLoad(), time.Now()
		for range 2 * sendersMax {
			done, err := l.Send(t.Context())
			testutil.Require(t, err)
			done()
		}
		testutil.Want(t, "delay", time.Since(start), 0)
	})
}

func TestResponseGivesUpInALongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLoad()
		for range 2 * sendersMax * int(queueTimeout/sendLease) {
			go func() { _, _ = l.Send(t.Context()) }()
		}
		synctest.Wait()
		_, err := l.Send(t.Context())
		testutil.Want(t, "error", err, ErrOverloaded)
	})
}
