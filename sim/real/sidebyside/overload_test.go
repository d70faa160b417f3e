//go:build real

package sidebyside

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

const (
	// loadInterval is the time between two readings of a loadHistory.
	loadInterval = time.Second
	// The processors are full while they are idle for less than fullIdleShare of the time.
	fullIdleShare = 0.05
	// A failure is attributed to an overload if the processors were full for overloadMin within the
	// overloadWindow before it. Agents tolerate a shorter pause.
	overloadMin, overloadWindow = 4 * time.Second, 30 * time.Second
)

// load is a reading of how long the processors have been idle, and how long they have been on.
type load struct {
	at                  time.Time
	idleTicks, allTicks float64
}

func readLoad() (load, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return load{}, err
	}
	var user, nice, system, idle, disk, irq, softIRQ, stolen float64
	_, err = fmt.Sscanf(string(stat), "cpu %f %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &disk, &irq, &softIRQ, &stolen)
	return load{time.Now(), idle + disk, user + nice + system + idle + disk + irq + softIRQ + stolen}, err
}

// wasIdleFor reports whether the processors were idle for at least this share of the time since an
// earlier reading.
func (l load) wasIdleFor(share float64, earlier load) bool {
	return l.idleTicks-earlier.idleTicks >= share*(l.allTicks-earlier.allTicks)
}

// loadHistory holds readings in the order of their time.
type loadHistory []load

// watchLoad returns the readings from now until ctx ends.
func watchLoad(ctx context.Context) (h loadHistory, _ error) {
	for tick := time.Tick(loadInterval); ; {
		l, err := readLoad()
		if err != nil {
			return h, err
		}
		h = append(h, l)
		if ctx.Err() != nil {
			return h, nil
		}
		select {
		case <-ctx.Done():
		case <-tick:
		}
	}
}

// fullBetween returns for how long the processors were full between two times.
func (h loadHistory) fullBetween(from, to time.Time) (full time.Duration) {
	for i := 1; i < len(h); i++ {
		if !h[i].wasIdleFor(fullIdleShare, h[i-1]) {
			begin, end := max(h[i-1].at.Sub(from), 0), min(h[i].at.Sub(from), to.Sub(from))
			full += max(end-begin, 0)
		}
	}
	return full
}

// explain returns the probable cause of a failure at the given time, or "" if the processors were
// not full before it.
func (h loadHistory) explain(failedAt time.Time) string {
	full := h.fullBetween(failedAt.Add(-overloadWindow), failedAt)
	if full < overloadMin {
		return ""
	}
	return fmt.Sprintf("probable cause: the processors were full for %v of the %v before the first failure. "+
		"Agents that share too little processor time miss messages and report each other as failed; see "+
		"docs/reference/limits.md. Stop other programs, or choose fewer agents with -alone",
		full.Round(time.Second), overloadWindow)
}

func TestOverloadIsNamedOnlyIfItPrecedesTheFailure(t *testing.T) {
	start := time.Unix(0, 0)
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	// Two cores have 200 ticks a second. They are full from 10 to 20 s. They are also full from 100
	// to 160 s, when the test itself gets no time for a reading.
	h := loadHistory{{at(0), 0, 0}, {at(10), 400, 2000}, {at(20), 420, 4000}, {at(100), 3000, 20000}, {at(160), 3000, 32000}}
	for second, want := range map[int]string{
		9: "", 13: "", 15: "full for 5s", 25: "full for 10s", 45: "full for 5s", 60: "", 150: "full for 30s",
	} {
		if got := h.explain(at(second)); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("failure at %d s: got %q, want %q", second, got, want)
		}
	}
}
