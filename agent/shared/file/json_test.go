package file

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestSyntaxHintNamesTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"{\"a\": [1,\n]}":         "line 2, column 1: remove the comma before ]",
		`{"a": 1,}`:               "line 1, column 9: remove the comma before }",
		`{"a": 1,, "b": 2}`:       "line 1, column 9: remove one of the two commas",
		"{\n  // x\n}":            "line 2, column 3: remove this comment: JSON does not allow comments",
		"{\"a\": 1 /* x */}":      "line 1, column 9: remove this comment: JSON does not allow comments",
		"# x\n{}":                 "line 1, column 1: remove this comment: JSON does not allow comments",
		"```json\n{}\n```":        "line 1, column 1: remove the lines that begin with ```",
		"{}\n```":                 "line 2, column 1: remove the lines that begin with ```",
		"{“a”: 1}":                `line 1, column 2: use " to quote strings`,
		"{'a': 1}":                `line 1, column 2: use " to quote strings`,
		"{a: 1}":                  `line 1, column 2: strings must be quoted, as in "text"`,
		`{"a": web}`:              `line 1, column 7: strings must be quoted, as in "text"`,
		`{"a": 10.0.0.1}`:         `line 1, column 11: strings must be quoted, as in "text"`,
		`{"a": 30s}`:              `line 1, column 9: strings must be quoted, as in "text"`,
		`{"a": [0600]}`:           `line 1, column 9: strings must be quoted, as in "text"`,
		`{"a": [1 2]}`:            "line 1, column 10: a comma is missing before this point",
		`{"a": True}`:             "line 1, column 7: write true, false and null in lower case; strings must be quoted",
		`{"a" = 1}`:               "line 1, column 6: put : between a key and its value",
		"{\"a\": 1\n \"b\": 2}":   "line 2, column 2: a comma is missing before this point",
		`{"a": "C:\data"}`:        `line 1, column 10: write \\ for a backslash`,
		"{\"a\": \"x\ny\"}":       `line 1, column 9: a string cannot span lines; write \n for a newline and \t for a tab`,
		"{\u00a0\"a\": 1}":        "line 1, column 2: remove the invisible character U+00A0",
		`node_name = "a"`:         "line 1, column 2: the file is not JSON",
		`{"a": "C:\users"}`:       `line 1, column 10: write \\ for a backslash`,
		`{"a": "\ü"}`:             `line 1, column 8: write \\ for a backslash`,
		"{\"a\tb\": 1}":           `line 1, column 4: a string cannot span lines; write \n for a newline and \t for a tab`,
		"{\"a\": nul\n}":          "line 1, column 10",
		`{"a": tru`:               `unexpected end of file: a closing }, ] or " is missing`,
		`{"a": .5}`:               "line 1, column 7",
		`{"a": "b`:                `unexpected end of file: a closing }, ] or " is missing`,
		" \n":                     "the file is empty",
		"{\"Köln\": \"ö\" \"b\"}": "line 1, column 14: a comma is missing before this point",
	} {
		var value any
		err := UnmarshalText([]byte(text), &value)
		if err == nil {
			t.Errorf("%s: no error", text)
		} else if _, got, _ := strings.Cut(err.Error(), "\nhint: "); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", text, err, want)
		}
	}
}

func TestSyntaxHintUsesNeitherTextNorOffsetOfTheError(t *testing.T) {
	const want = `line 1, column 10: write \\ for a backslash`
	if got := SyntaxHint([]byte(`{"a": "C:\data"}`), &json.SyntaxError{Offset: 1}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
