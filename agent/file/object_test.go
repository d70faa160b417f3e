package file

import (
	"bytes"
	"encoding/json"
	"maps"
	"testing"
)

// FuzzEachValue compares EachValue with package json.
func FuzzEachValue(f *testing.F) {
	for _, text := range []string{
		`{"role": "web", "dc": "e\"},{\\"}`, `{"": "}", "a": "{"}`, `{"a": "\ud83d\ude00\ud83d\/\u000a"}`, `{"n": 12, "b": true, "z": null}`,
		"{\r\n\t\"a\" :1e3 ,\n\"a\": \"x,\"\n}\n", `{"a": {}}`, `{"a": [1]}`, `[]`, `null`, `{}`, ` { } `, `"{}"`, `12`, ``, `{"a": "b",}`,
		"{\"a\": \"\u2028, :\"}",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, content []byte) {
		got := make(map[string]any)
		err := EachValue(content, func(name, value string, quoted bool) error {
			got[name] = value
			if !quoted {
				got[name] = json.Number(value)
			}
			return nil
		})
		text, textErr := DecodeJSON(content)
		var values map[string]any
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		wantErr := textErr != nil || !json.Valid(text) || decoder.Decode(&values) != nil
		want := make(map[string]any)
		for name, value := range values {
			switch v := value.(type) {
			case nil:
				want[name] = ""
			case bool:
				want[name] = json.Number(map[bool]string{true: "true", false: "false"}[v])
			case string, json.Number:
				want[name] = v
			default:
				wantErr = true
			}
		}
		if (err != nil) != wantErr {
			t.Fatalf("got error %v, want an error: %v", err, wantErr)
		}
		if err == nil && !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
