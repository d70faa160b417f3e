package lifeguard

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestHealthStaysWithinItsBounds(t *testing.T) {
	for max, most := range map[int]int{9: 8, 8: 7, 1: 0} {
		h := NewAwareness(max)
		for range 20 {
			h.Adjust(3)
		}
		testutil.Want(t, "at most", h.Score(), most)
		for range 20 {
			h.Adjust(-1)
		}
		testutil.Want(t, "at least", h.Score(), 0)
	}
}

func TestOnlyNewAccusersShortenASuspicion(t *testing.T) {
	s := NewSuspicion(0, "a", 8*time.Second, 48*time.Second, 2)
	for _, c := range []struct {
		from   string
		counts bool
		ms     int64
	}{{"a", false, 48000}, {"b", true, 22762}, {"b", false, 22762}, {"c", true, 8000}, {"d", false, 8000}} {
		testutil.Want(t, "confirmation of "+c.from, s.Confirm([]byte(c.from)), c.counts)
		testutil.Want(t, "end after "+c.from, time.Duration(s.End()).Milliseconds(), c.ms)
	}
}

func TestLimitsShortenASuspicion(t *testing.T) {
	s := NewSuspicion(100, "a", time.Second, time.Minute, 2)
	s.LimitConfirmers(2)
	testutil.Want(t, "end with enough members", s.End(), 100+s.Max())
	s.LimitConfirmers(1)
	testutil.Want(t, "end with too few", s.End(), 100+s.Min())
	s.Limit(200)
	testutil.Want(t, "end with a limit", s.End(), 200)
}

func TestLimitDoesNotProlongASuspicion(t *testing.T) {
	for limit, end := range map[int64]int64{5: 5, 20: 10} {
		s := NewSuspicion(0, "a", 10, 60, 0)
		s.Limit(limit)
		testutil.Want(t, "end", s.End(), end)
	}
}

func TestTimeoutIsNotRoundedBelowItsMinimum(t *testing.T) {
	const least = 1500 * time.Microsecond
	testutil.Want(t, "with all confirmations", Timeout(2, 2, least, time.Second), least)
}
