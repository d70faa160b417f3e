package file

import (
	"bytes"
	"encoding/json"
	"runtime"
	"strings"
	"testing"
)

func TestCommaIsAdvisedOnlyWhereItHelps(t *testing.T) {
	for want, texts := range map[string][]string{
		"a comma is missing before this": {
			`["a" "b"]`, `["a""b"]`, `[1 -2 3]`, `[true false]`, `[{} {"a": 1}]`, `[[1] []]`, `{"a": [] "b": 1 "c": 2}`, `["a" "b"`,
		},
		"": {
			`["user:purge=echo "$X""]`, `["echo "foo""]`, `["echo "True""]`, `["sleep "5""]`, `["echo "{x}""]`, `{"a": "echo "1 2""}`,
			`{"a": ["b", "c": 1}`, `{"a": ["b"}}`, `[{"a": 1 {"b": 2}]`, `{"a": 1; "b": 2}`, `{"tags": ["role": "web"]}`,
		},
	} {
		for _, text := range texts {
			hint := SyntaxHint([]byte(text), json.Unmarshal([]byte(text), new(any)))
			if position, cause, _ := strings.Cut(hint, ": "); cause != want || !strings.HasPrefix(position, "line 1, column ") {
				t.Errorf("%s: got %q, want a position and the cause %q", text, hint, want)
			}
		}
	}
}

func TestHintForDeepNestingNeedsLittleMemory(t *testing.T) {
	text := bytes.Repeat([]byte("["), 1<<20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	hint := SyntaxHint(text, new(json.SyntaxError))
	runtime.ReadMemStats(&after)
	// The total includes each copy of a growing slice.
	if perLevel := int(after.TotalAlloc-before.TotalAlloc) / len(text); perLevel > 8 || hint == "" {
		t.Errorf("allocated %d bytes for each level, for the hint %q", perLevel, hint)
	}
}
