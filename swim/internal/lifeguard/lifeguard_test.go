package lifeguard

import (
	"testing"
	"time"
)

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
func TestHealthStaysWithinItsBounds(t *testing.T) {
	for max, most := range map[int]int{9: 8, 8: 7, 1: 0} {
		h := NewAwareness(max)
		for range 20 {
			h.Adjust(3)
		}
		want(t, "at most", h.Score(), most)
		for range 20 {
			h.Adjust(-1)
		}
		want(t, "at least", h.Score(), 0)
	}
}

func TestOnlyNewAccusersShortenASuspicion(t *testing.T) {
	s := NewSuspicion(0, "a", 8*time.Second, 48*time.Second, 2)
	for _, c := range []struct {
		from   string
		counts bool
		ms     int64
	}{{"a", false, 48000}, {"b", true, 22762}, {"b", false, 22762}, {"c", true, 8000}, {"d", false, 8000}} {
		want(t, "confirmation of "+c.from, s.Confirm([]byte(c.from)), c.counts)
		want(t, "end after "+c.from, time.Duration(s.End()).Milliseconds(), c.ms)
	}
}

func TestLimitsShortenASuspicion(t *testing.T) {
	s := NewSuspicion(100, "a", time.Second, time.Minute, 2)
	s.LimitConfirmers(2)
	want(t, "end with enough members", s.End(), 100+s.Max())
	s.LimitConfirmers(1)
	want(t, "end with too few", s.End(), 100+s.Min())
	s.Limit(200)
	want(t, "end with a limit", s.End(), 200)
}

func TestLimitDoesNotProlongASuspicion(t *testing.T) {
	for limit, end := range map[int64]int64{5: 5, 20: 10} {
		s := NewSuspicion(0, "a", 10, 60, 0)
		s.Limit(limit)
		want(t, "end", s.End(), end)
	}
}

func TestTimeoutIsNotRoundedBelowItsMinimum(t *testing.T) {
	const least = 1500 * time.Microsecond
	want(t, "with all confirmations", Timeout(2, 2, least, time.Second), least)
}
