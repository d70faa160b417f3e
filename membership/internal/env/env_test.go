package env

import (
	"testing"

	"serf/membership/internal/effect"
)

func TestEffectMemoryIsReleasedAfterBurst(t *testing.T) {
	var e Env
	for _, burst := range []int{keptEffectsMax, keptEffectsMax + 1} {
		e.openOutbox().effects = append(make([]effect.Effect, 0, burst), effect.Effect{})
		for e.Next() != nil {
		}
		e.Release()
		if kept := cap(e.openOutbox().effects); kept > keptEffectsMax || (burst == keptEffectsMax && kept != burst) {
			t.Errorf("after %d effects there is room for %d, want no more than %d", burst, kept, keptEffectsMax)
		}
	}
}

func TestMembersTakeTurnsInUsingAnOutbox(t *testing.T) {
	var pool Pool
	a, b := Env{pool: &pool}, Env{pool: &pool}
	a.Done(effect.Done{Token: 1})
	first := a.Next()
	a.Release()
	b.Done(effect.Done{Token: 2})
	if second := b.Next(); second != first || second.Done.Token != 2 || a.Next() != nil {
		t.Errorf("got %+v, want the second result in the memory of the first", second)
	}
}
