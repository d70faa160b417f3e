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
		"a comma is missing before this point": {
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

// checkSyntaxHint checks that exactly the texts that are not valid get a hint.
func checkSyntaxHint(t *testing.T, text string) {
	t.Helper()
	err := json.Unmarshal([]byte(text), new(json.RawMessage))
	if hint := SyntaxHint([]byte(text), err); (hint == "") != (err == nil) {
		t.Fatalf("%q: got the hint %q for the error %v", text, hint, err)
	}
}

const allOfJSON = `{"a": [true, false, null, -0.5e+10, 12E3, {}, [ ]], "\u00e9\n\\": {"ö": 0}} `

func TestEachChangeOfOneByteGetsASyntaxHint(t *testing.T) {
	for i := range len(allOfJSON) {
		before, after := allOfJSON[:i], allOfJSON[i+1:]
		checkSyntaxHint(t, before)
		checkSyntaxHint(t, before+after)
		for b := range 256 {
			checkSyntaxHint(t, before+string([]byte{byte(b)})+after)
		}
	}
}

func FuzzSyntaxHint(f *testing.F) {
	f.Add(allOfJSON)
	f.Fuzz(checkSyntaxHint)
}
