package auth

import (
	"testing"
	"time"
)

func TestDeprecatedMethodsStillDelayASource(t *testing.T) {
	var l Limiter
	now := time.Unix(1000, 0)
	for i, want := range []time.Duration{0, 100, 200, 400, 800, 1600, 3200, 5000, 5000} {
		if got := l.Delay(now, "10.0.0.1"); got != want*time.Millisecond {
			t.Errorf("after %d wrong tokens: got %v, want %v", i, got, want*time.Millisecond)
		}
		l.Failed(now, "10.0.0.1")
	}
	l.Succeeded("10.0.0.1")
	if l.Delay(now, "10.0.0.1") != 0 {
		t.Error("the source is delayed after a right token")
	}
}
