//go:build long

package experiment

import (
	"testing"
)

func TestTrialsWithHundredHostsKeepInvariantsLong(t *testing.T) {
	t.Parallel()
	for seed := uint64(1000); seed < 1030; seed++ {
		chaos(t, seed, 100, float64(seed-1000)/100)
	}
}
