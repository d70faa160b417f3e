package run

import "serf/eventbus"

// filterCostMax limits the cost of one expression, and of all tag filters of a request, as
// eventbus.CompilePattern computes it. Several hundred names fit.
const filterCostMax = 1 << 15

// CompileFilter returns a function that reports whether a whole value matches a regular expression.
func CompileFilter(expr string) (matches func(value string) bool, err error) {
	matches, _, err = compileFilter(expr, filterCostMax)
	return matches, err
}

func compileFilter(expr string, costMax int) (matches func(string) bool, cost int, err error) {
	re, cost, err := eventbus.CompilePattern(expr, costMax)
	if err != nil {
		return nil, 0, err
	}
	re.Longest() // anchors around expr would bind to its first and last alternative only
	return func(value string) bool {
		at := re.FindStringIndex(value)
		return at != nil && at[0] == 0 && at[1] == len(value)
	}, cost, nil
}

// matchTags reports whether tags match all filters. A missing tag counts as empty.
func matchTags(filters, tags map[string]string) bool {
	left := filterCostMax
	for key, expr := range filters {
		matches, cost, err := compileFilter(expr, left)
		if err != nil || !matches(tags[key]) {
			return false
		}
		left -= cost
	}
	return true
}
