package render

import (
	"reflect"
	"testing"
	"time"
)

// Most tests use fastTiming, and would not notice a default that is missing or lacks its unit.
func TestEachDefaultDurationIsPlausible(t *testing.T) {
	for field, value := range reflect.ValueOf(defaultTiming).Fields() {
		if d := time.Duration(value.Int()); d < 100*time.Millisecond || d > 5*time.Minute {
			t.Errorf("%s is %v, want 100ms to 5m", field.Name, d)
		}
	}
}
