package sweep

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"serf/sim/experiment/internal/setting"
)

// This file handles protocol parameters that have a list of their own in a sweep file, as in
// "probe_interval": ["1s", "2s"].

// fields is a Sweep without its methods for JSON.
type fields Sweep

// MarshalJSON implements json.Marshaler. The result is a sweep file.
func (s Sweep) MarshalJSON() ([]byte, error) {
	b, err := json.Marshal(fields(s))
	if err != nil {
		return nil, err
	}
	for _, a := range s.settings {
		list, err := json.Marshal(a.values)
		if err != nil {
			return nil, err
		}
		b = fmt.Appendf(b[:len(b)-1], ",%q:%s}", a.Name, list)
	}
	return b, nil
}

// UnmarshalJSON implements json.Unmarshaler. Unlike Parse, it checks neither names nor values.
func (s *Sweep) UnmarshalJSON(b []byte) error {
	var object map[string]json.RawMessage
	if err := json.Unmarshal(b, (*fields)(s)); err != nil {
		return err
	}
	if err := json.Unmarshal(b, &object); err != nil {
		return err
	}
	s.settings = nil
	for _, name := range setting.Names() {
		var list values
		if raw, found := object[name]; found {
			if err := list.UnmarshalJSON(raw); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		if len(list) > 0 {
			s.settings = append(s.settings, axis{settingParameter(name), &list})
		}
	}
	return nil
}

func settingParameter(name string) *Parameter {
	_, unit := setting.Number(setting.Setting{Name: name})
	return &Parameter{
		Name: name, Unit: unit,
		Check: func(value string) error {
			// The caller adds the name, which the error already has.
			return errors.Unwrap(setting.Check(setting.Setting{Name: name, Value: value}))
		},
		X: func(value string) float64 {
			x, _ := setting.Number(setting.Setting{Name: name, Value: value})
			return x
		},
	}
}

// checkSetOnce returns an error if "set" has a protocol parameter that also has its own list.
// Reports would otherwise show a value without an effect.
func (s *Sweep) checkSetOnce() error {
	for _, text := range s.Set {
		list, _ := setting.Parse(text) // the caller has checked it
		for _, one := range list {
			if slices.ContainsFunc(s.settings, func(a axis) bool { return a.Name == one.Name }) {
				return fmt.Errorf("%s is specified both as a field and in set; remove one of them", one.Name)
			}
		}
	}
	return nil
}

// SettingLists returns the combinations of protocol parameters in the sweep, those of "set"
// included. It returns at most 1,000.
func (s *Sweep) SettingLists() []setting.Settings {
	lists := []setting.Settings{nil}
	if len(s.Set) > 0 {
		lists = nil
	}
	for _, text := range s.Set {
		list, _ := setting.Parse(text) // Parse has checked it
		lists = append(lists, list)
	}
	for _, a := range s.settings {
		var longer []setting.Settings
		for i := range min(valuesMax, len(lists)*len(a.list())) {
			one := setting.Setting{Name: a.Name, Value: a.list()[i/len(lists)]}
			longer = append(longer, append(slices.Clone(lists[i%len(lists)]), one))
		}
		lists = longer
	}
	return lists
}
