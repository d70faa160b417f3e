package httpapi

import (
	"maps"
	"slices"
	"strings"

	"serf/eventbus"
)

// expressionsCostMax limits the total cost of the expressions of a request, as
// eventbus.CompilePattern computes it. Several hundred names fit.
const expressionsCostMax = 1 << 15

// parseTags returns the expressions of the parameters tag=KEY=EXPRESSION by their keys.
func parseTags(texts []string) (map[string]string, error) {
	tags := make(map[string]string)
	for _, text := range texts {
		key, expression, ok := strings.Cut(text, "=")
		if !ok || key == "" {
			return nil, badRequest("invalid tag filter %q: want KEY=EXPRESSION, for example tag=role=web", text)
		}
		if expression == "" { // as from an unset variable
			return nil, badRequest("the filter for the tag %q is empty: "+
				"use .* for all members, or ^$ for members without this tag", key)
		}
		if _, repeated := tags[key]; repeated {
			return nil, badRequest("two filters for the tag %q: use one expression, for example tag=role=(web|db)", key)
		}
		tags[key] = expression
	}
	return tags, nil
}

// anchorer rewrites the expressions of one request, so that each matches only whole values.
// Otherwise, a query for stage=prod would also run on preprod. The result is still an ordinary
// expression, which members with HashiCorp Serf understand.
type anchorer struct{ cost int }

func (a *anchorer) anchor(expression string) (string, error) {
	// The group would turn the invalid expression a)|(b into a valid one that is not anchored.
	costMax := expressionsCostMax - a.cost
	_, cost, err := eventbus.CompilePattern(expression, costMax)
	if err != nil {
		return "", badRequest("%v", err)
	}
	a.cost += cost
	if strings.Contains(expression, `\Q`) {
		// A literal text without \E would include the end of the group. Elsewhere \E is invalid.
		if _, _, err := eventbus.CompilePattern(expression+`\E`, costMax); err == nil {
			expression += `\E`
		}
	}
	// The group keeps alternatives such as web|db, and flags such as (?m), away from the anchors.
	return "^(?:" + expression + ")$", nil
}

func (a *anchorer) anchorTags(tags map[string]string) (anchored map[string]string, err error) {
	anchored = make(map[string]string, len(tags))
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if anchored[key], err = a.anchor(tags[key]); err != nil {
			return nil, err
		}
	}
	return anchored, nil
}
