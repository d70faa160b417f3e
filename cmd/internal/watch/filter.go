package watch

import (
	"maps"
	"slices"

	"serf/agent/rpc"
	"serf/cmd/internal/run/wire"
)

// filter selects members by regular expressions for their tags.
type filter map[string]func(string) bool

// newFilter compiles expressions that match whole values, as in "serf run".
func newFilter(tags map[string]string) (filter, error) {
	f := make(filter)
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		value, err := wire.CompileFilter(tags[key])
		if err != nil {
			return nil, err
		}
		f[key] = value
	}
	return f, nil
}

// match reports whether m exists and has all tags. A missing tag counts as empty.
func (f filter) match(m rpc.Member) bool {
	for key, value := range f {
		if !value(m.Tags[key]) {
			return false
		}
	}
	return m.Name != ""
}
