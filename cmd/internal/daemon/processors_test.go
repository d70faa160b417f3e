package daemon

import (
	"runtime"
	"testing"
	"time"
)

func TestOnlyIdleAgentsAreLimitedToOneProcessor(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	t.Cleanup(runtime.SetDefaultGOMAXPROCS)
	runtime.SetDefaultGOMAXPROCS()
	all := runtime.GOMAXPROCS(0)
	var p processors
	now, used := time.Now(), time.Second
	for i, c := range []struct {
		used time.Duration // in the last 10 s
		want int
	}{
		{0, all}, // the first reading
		{10 * time.Millisecond, 1},
		{time.Second, all},
		{5 * time.Second, all},
		{10 * time.Millisecond, 1},
		{0, 1},
	} {
		now, used = now.Add(10*time.Second), used+c.used
		p.adjust(now, used)
		if got := runtime.GOMAXPROCS(0); got != c.want {
			t.Errorf("reading %d: %d processors after %v in 10 s, want %d", i, got, c.used, c.want)
		}
	}
}

func TestNewAgentHasOneProcessorUntilAReadingShowsLoad(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	t.Cleanup(runtime.SetDefaultGOMAXPROCS)
	runtime.SetDefaultGOMAXPROCS()
	all, now := runtime.GOMAXPROCS(0), time.Now()
	var p processors
	p.start(now, time.Millisecond)
	if got := runtime.GOMAXPROCS(0); got != 1 {
		t.Errorf("got %d processors at the start, want 1", got)
	}
	p.adjust(now.Add(10*time.Second), time.Second)
	if got := runtime.GOMAXPROCS(0); got != all {
		t.Errorf("got %d processors under load, want %d", got, all)
	}
}

func TestGOMAXPROCSOfTheOperatorHasPrecedence(t *testing.T) {
	t.Setenv("GOMAXPROCS", "3")
	t.Cleanup(runtime.SetDefaultGOMAXPROCS)
	runtime.GOMAXPROCS(3)
	var p processors
	now := time.Now()
	p.start(now, time.Second)
	for i := range 3 {
		p.adjust(now.Add(time.Duration(i)*10*time.Second), time.Second)
	}
	if got := runtime.GOMAXPROCS(0); got != 3 {
		t.Errorf("got %d processors, want 3", got)
	}
}
