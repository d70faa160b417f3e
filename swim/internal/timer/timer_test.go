package timer

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// modelTimer is a timer of the model, which searches all of them.
type modelTimer struct {
	at    int64
	kind  Kind
	order int
	h     Handle
	key   uint32
}

func TestTimersAgreeWithModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		timers := NewSet()
		var model []modelTimer
		order := 0
		t.Repeat(map[string]func(*rapid.T){
			"arm": func(t *rapid.T) {
				k := Kind(rapid.IntRange(1, int(singles)-1).Draw(t, "kind"))
				at := rapid.Int64Range(0, 20).Draw(t, "at")
				timers.Arm(k, at)
				model = slices.DeleteFunc(model, func(m modelTimer) bool { return m.kind == k })
				model = append(model, modelTimer{at: at, kind: k})
			},
			"disarm": func(t *rapid.T) {
				k := Kind(rapid.IntRange(1, int(singles)-1).Draw(t, "kind"))
				timers.Disarm(k)
				model = slices.DeleteFunc(model, func(m modelTimer) bool { return m.kind == k })
			},
			"start": func(t *rapid.T) {
				order++
				m := modelTimer{at: rapid.Int64Range(0, 20).Draw(t, "at"), order: order, key: rapid.Uint32().Draw(t, "key"),
					kind: Kind(rapid.IntRange(int(singles), int(singles)+2).Draw(t, "kind"))}
				m.h = timers.Start(m.kind, m.key, m.at)
				model = append(model, m)
			},
			"stop": func(t *rapid.T) {
				if i := drawKeyed(t, model); i >= 0 {
					timers.Stop(model[i].h)
					model = slices.Delete(model, i, i+1)
				}
			},
			"move": func(t *rapid.T) {
				if i := drawKeyed(t, model); i >= 0 {
					order++
					model[i].at, model[i].order = rapid.Int64Range(0, 20).Draw(t, "at"), order
					timers.Move(model[i].h, model[i].at)
				}
			},
			"": func(t *rapid.T) { checkNext(t, &timers, model) },
		})
	})
}

func drawKeyed(t *rapid.T, model []modelTimer) int {
	var keyed []int
	for i, m := range model {
		if m.h != 0 {
			keyed = append(keyed, i)
		}
	}
	if len(keyed) == 0 {
		return -1
	}
	return rapid.SampledFrom(keyed).Draw(t, "timer")
}

func checkNext(t *rapid.T, timers *Set, model []modelTimer) {
	for place, h := range timers.heap {
		if int(timers.keyed[h].heapIndex) != place {
			t.Fatalf("timer %d has the index %d, but is at %d", h, timers.keyed[h].heapIndex, place)
		}
	}
	at, kind := timers.Next()
	if due := timers.Due(); due != at {
		t.Fatalf("due at %d, but %d is at %d", due, kind, at)
	}
	if len(model) == 0 {
		if at != Never {
			t.Fatalf("got %d at %d, want none", kind, at)
		}
		return
	}
	first := slices.MinFunc(model, func(a, b modelTimer) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.kind, b.kind), cmp.Compare(a.order, b.order))
	})
	popped := *timers
	popped.heap, popped.keyed, popped.free = slices.Clone(timers.heap), slices.Clone(timers.keyed), nil
	if k, key := popped.Pop(); at != first.at || kind != first.kind || k != kind || key != first.key ||
		popped.Keyed() == timers.Keyed() != (first.h == 0) || (first.h == 0 && popped.Armed(k)) {
		t.Fatalf("got %d at %d and popped %d %d, want %+v", kind, at, k, key, first)
	}
}

func TestTimersReuseTheirMemory(t *testing.T) {
	timers := NewSet()
	for range 1000 {
		timers.Stop(timers.Start(singles, 1, 5))
	}
	if got := len(timers.keyed); got != 2 {
		t.Errorf("got memory for %d timers, want 2", got)
	}
}

func TestTimerNames(t *testing.T) {
	for k := range Suspicion + 2 {
		if name := k.String(); name == "unknown" != (k > Suspicion) {
			t.Errorf("timer %d: got name %q", k, name)
		}
	}
}

func TestEqualDeadlinesFireByKindAndThenInOrder(t *testing.T) {
	s := NewSet()
	s.Start(Suspicion, 6, 10)
	moved := s.Start(Ping, 4, 5)
	for key := range uint32(4) {
		s.Start(Ping, key, 10)
	}
	s.Move(moved, 10)
	s.Start(Ping, 5, 10)
	for want := range uint32(7) {
		if _, key := s.Pop(); key != want {
			t.Errorf("got the key %d, want %d", key, want)
		}
	}
}

func TestEachSingleTimerCanBeDue(t *testing.T) {
	for k := None + 1; k < singles; k++ {
		s := NewSet()
		s.Arm(k, 1)
		if s.Due() != 1 {
			t.Errorf("%s is not due", k)
		}
	}
}
