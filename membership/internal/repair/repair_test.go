package repair

import (
	"slices"
	"testing"

	"serf/membership/internal/wire"
)

func TestOnlyALastingDifferenceStartsARepair(t *testing.T) {
	var r repairState
	r.observe(1)
	if r.compare(&wire.Digest{Members: 2}) {
		t.Error("the first difference starts a repair, although gossip may be on its way")
	}
	if !r.compare(&wire.Digest{Members: 2}) {
		t.Error("the second difference starts no repair")
	}
}

func TestBackoffDoublesUntilDigestsMatch(t *testing.T) {
	var b backoff
	var starts []int64
	for at := range int64(12) {
		if b.start(at, 1, 4) {
			starts = append(starts, at)
		}
	}
	if want := []int64{0, 1, 3, 7, 11}; !slices.Equal(starts, want) {
		t.Errorf("repairs at %v, want %v", starts, want)
	}
	for range matchesMin {
		b.onDigest(true)
	}
	if !b.start(12, 1, 4) {
		t.Error("equal digests have not ended the backoff")
	}
}
