//go:build real && linux

package compat

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The functions of this file turn output into entries that are the same in each run of a program.

var (
	number = regexp.MustCompile(`-?\b\d+(\.\d+)?(e[-+]?\d+)?`)
	// runVariables matches the ID of a run, and durations.
	runVariables = regexp.MustCompile(`\b[0-9a-f]{16}\b|\b\d[\d.m]* ?m?s\b`)
	timestamp    = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[-+][\d:]+)`)
)

// lines returns the lines that are not empty, with one blank between their words.
func lines(output string) []string {
	var entries []string
	for line := range strings.Lines(output) {
		if words := strings.Fields(line); len(words) > 0 {
			entries = append(entries, strings.Join(words, " "))
		}
	}
	return entries
}

// jsonValues returns an entry such as `.members[].name = "n1"` for each value of a JSON text, and
// one for the length of each array. It returns the lines of any other text.
func jsonValues(output string) []string {
	var value any
	if json.Unmarshal([]byte(output), &value) != nil {
		return lines(output)
	}
	return flatten("", value)
}

func flatten(path string, value any) (entries []string) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			entries = append(entries, flatten(path+"."+key, field)...)
		}
	case []any:
		entries = []string{fmt.Sprintf("length of %s = %d", path, len(value))}
		for _, element := range value {
			entries = append(entries, flatten(path+"[]", element)...)
		}
	default:
		entries = []string{fmt.Sprintf("%s = %#v", path, value)}
	}
	return entries
}

// withoutNumbers is jsonValues for output with measurements.
func withoutNumbers(output string) []string {
	entries := jsonValues(output)
	for i, entry := range entries {
		entries[i] = number.ReplaceAllString(entry, "N")
	}
	return entries
}

// statNames returns the names in the output of "serf info".
func statNames(output string) []string {
	entries := jsonValues(output)
	for i, entry := range entries {
		entries[i], _, _ = strings.Cut(entry, " =")
	}
	return entries
}

// findings returns what scripts may match in the JSON of "serf doctor".
func findings(output string) []string {
	stable := regexp.MustCompile(`^\S*\.(id|result|member) = `)
	return slices.DeleteFunc(jsonValues(output), func(entry string) bool { return !stable.MatchString(entry) })
}

// series returns the types, names and labels of metrics.
func series(output string) []string {
	varies := regexp.MustCompile(`(?m)^# HELP.*|version="[^"]*"| [-+\d.e]+$`)
	return lines(varies.ReplaceAllString(output, ""))
}
