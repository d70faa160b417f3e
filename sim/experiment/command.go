package experiment

import (
	"fmt"
	"strconv"
	"strings"
)

// command returns the shell command that runs s with p. It omits options that have their default.
func (p *Params) command(s Scenario) string {
	words := []string{"serfsim", "run"}
	if p.Seed != 1 {
		words = append(words, "-seed", p.seed())
	}
	for _, m := range allParameters {
		var fallback Params
		_ = m.Set(&fallback, m.Fallback) // only -for has no valid default, and is never omitted
		if value := m.text(p); value != m.text(&fallback) {
			words = append(words, "-"+m.Name, value)
		}
	}
	if p.Formed == s.Forms {
		words = append(words, fmt.Sprintf("-formed=%t", p.Formed))
	}
	return strings.Join(append(words, s.Name), " ")
}

// text returns the value that m has in p, as one word of a command. It is empty for -formed, whose
// value is not a word of its own.
func (m *Parameter) text(p *Params) string {
	switch m.Name {
	case "profile":
		return p.Profile
	case "faults":
		return `"` + p.describe() + `"`
	case "set":
		return p.Settings.String()
	case "formed":
		return ""
	}
	// The rounding removes errors of the conversion, as in 7.000000000000001%.
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(m.x(p), 'g', 14, 64), 64)
	number := strconv.FormatFloat(rounded, 'f', -1, 64)
	if m.unit == "B" || m.unit == "1/s" {
		return number // the option takes no unit
	}
	return number + m.unit
}
