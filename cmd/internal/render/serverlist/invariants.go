package serverlist

import (
	"fmt"
	"slices"

	"serf/cmd/internal/daemon/check/attempt"
)

// check panics if an invariant of l is violated. It does nothing without the build tag invariants.
func (l *List) check() {
	if !invariants {
		return
	}
	require(l.pace.wait <= paceMax, "the pace exceeds paceMax", l.Service)
	require(len(l.awaited) == 0 || !l.outageAt.IsZero(), "servers are awaited without an outage", l.Service)
	isTimed := make(map[*entry]bool, len(l.timed))
	for _, e := range l.timed {
		require(!isTimed[e], "a server is timed twice", e.Name)
		isTimed[e] = true
	}
	for name, e := range l.Known { //order-free: only checks
		require((e.watch != nil) == isTimed[e], "the stopwatch disagrees with List.timed", name)
		require(!e.isBusy || e.watch != nil, "a busy server is not timed", name)
		require(!e.WasBusy || e.Claim == down, "WasBusy has outlasted its claim", name)
		require(e.against < attempt.FailuresToDown, "enough results have not decided", name)
		require(!e.Passes || e.failure.HasPassed(), "a server that passes has a failure", name)
	}
}

// check is like List.check.
func (s *Sampler) check() {
	if !invariants {
		return
	}
	if s.current != nil {
		require(slices.Contains(s.samples, s.current), "the current server is not a sample", s.current.name)
	}
	for _, e := range s.samples {
		require(s.byName[e.name] == e, "a sample is missing from byName", e.name)
		require(!e.counts || !e.result.HasPassed(), "a pass makes the check wrong", e.name)
		require(!e.counts || s.isCheckWrong, "a failure counts, but the check is not wrong", e.name)
	}
}

func require(holds bool, violation, subject string) {
	if !holds {
		panic(fmt.Sprintf("serverlist: %s: %q", violation, subject))
	}
}
