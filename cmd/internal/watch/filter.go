package watch

import (
	"maps"
	"regexp"
	"slices"

	"serf/agent/rpc"
)

// filter selects members by regular expressions for their tags.
type filter map[string]*regexp.Regexp

// newFilter compiles expressions as the agent does for "serf members -tag".
func newFilter(tags map[string]string) (filter, error) {
	f := make(filter)
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		value, err := rpc.CompileFilter(tags[key])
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
		if !value.MatchString(m.Tags[key]) {
			return false
		}
	}
	return m.Name != ""
}
