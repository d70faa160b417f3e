package setting

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"serf/membership"
	"serf/swim"
)

// Each duration, number and switch of the protocol is a setting, unless notSettings excludes it.
func TestEveryProtocolParameterCanBeSet(t *testing.T) {
	names := Names()
	for _, typ := range []reflect.Type{reflect.TypeFor[swim.Config](), reflect.TypeFor[membership.Config]()} {
		for f := range typ.Fields() {
			switch f.Type {
			case reflect.TypeFor[time.Duration](), reflect.TypeFor[int](), reflect.TypeFor[bool]():
				// A field of these types can be a setting, and is checked below.
			default:
				continue
			}
			if excluded := slices.Contains(notSettings, f.Name); excluded == slices.Contains(names, snakeCase(f.Name)) {
				t.Errorf("%s: excluded %v, but the list of settings says otherwise", f.Name, excluded)
			}
		}
	}
	if sorted := slices.Sorted(slices.Values(names)); len(slices.Compact(sorted)) != len(names) {
		t.Errorf("two settings have the same name: %v", names)
	}
}

func TestSettingsAreParsedAndApplied(t *testing.T) {
	list, err := Parse("probe_interval=2s, suspicion_mult=5,verify_departures=false,reconnect_interval=1m")
	if err != nil {
		t.Fatal(err)
	}
	wan, _ := membership.DefaultConfig("wan")
	c := list.Tuned(wan)
	if c.Swim.ProbeInterval != 2*time.Second || c.Swim.SuspicionMult != 5 || c.Swim.VerifyDepartures || c.ReconnectInterval != time.Minute {
		t.Errorf("got %+v", c)
	}
	if again, err := Parse(Of(c, "wan").String()); err != nil || len(again) != len(list) {
		t.Errorf("got %v as the difference from the profile, %v", again, err)
	}
}
