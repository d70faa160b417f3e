package testutil

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// ConfigKeys returns the configuration keys that the manual lists. root is the top of the source.
func ConfigKeys(t testing.TB, root string) (keys []string) {
	t.Helper()
	reference, err := os.ReadFile(filepath.Join(root, "docs/reference/configuration.md"))
	Require(t, err)
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z_]+)[^`]*` \\|").FindAllSubmatch(reference, -1) {
		keys = append(keys, string(m[1]))
	}
	return keys
}

var (
	objectStart = regexp.MustCompile(`\{\s*"(\w+)"\s*:`)
	// inlineKey matches a setting in a sentence.
	inlineKey = regexp.MustCompile("`(\"[a-z_]+\": [^`]+)`")
)

// ConfigsIn returns the examples of configurations in the text of a page: the JSON objects in which
// most names are keys, and single settings in sentences.
func ConfigsIn(t testing.TB, page, text string, keys []string) (configs []string) {
	t.Helper()
	text = inlineKey.ReplaceAllString(text, "{$1}")
	for m := objectStart.FindStringSubmatchIndex(text); m != nil; m = objectStart.FindStringSubmatchIndex(text) {
		var object map[string]json.RawMessage
		decoder, end := json.NewDecoder(strings.NewReader(text[m[0]:])), m[1]
		if err := decoder.Decode(&object); err == nil {
			end = m[0] + int(decoder.InputOffset())
		} else if first := text[m[2]:m[3]]; slices.Contains(keys, first) {
			t.Errorf("%s: the example that begins with %s is not JSON: %v", page, first, err)
		}
		known := 0
		for name := range object {
			if slices.Contains(keys, name) {
				known++
			}
		}
		if 2*known > len(object) {
			configs = append(configs, text[m[0]:end])
		}
		text = text[end:]
	}
	return configs
}
