package file

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"testing"
)

// checkSyntaxError compares findSyntaxError with package json. The text before the error must be
// the beginning of valid JSON, and with one more byte it must not.
func checkSyntaxError(t *testing.T, text []byte) {
	t.Helper()
	offset, _, found := findSyntaxError(text)
	switch {
	case found == json.Valid(text):
		t.Fatalf("%q: got found = %v, but package json disagrees", text, found)
	case !beginsJSON(text[:offset]):
		t.Fatalf("%q: got offset %d, want a lower one", text, offset)
	case offset < len(text) && beginsJSON(text[:offset+1]):
		t.Fatalf("%q: got offset %d, want a higher one", text, offset)
	}
}

func beginsJSON(text []byte) bool {
	err := json.NewDecoder(bytes.NewReader(text)).Decode(new(json.RawMessage))
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || json.Valid(text)
}

const allOfJSON = `{"a": [true, false, null, -0.5e+10, 12E3, {}, [ ]], "\u00e9\n\\": {"ö": 0}} `

func TestSyntaxErrorIsFoundAfterEachChangeOfOneByte(t *testing.T) {
	for i := range len(allOfJSON) {
		before, after := allOfJSON[:i], allOfJSON[i+1:]
		checkSyntaxError(t, []byte(before))
		checkSyntaxError(t, []byte(before+after))
		for b := range 256 {
			checkSyntaxError(t, []byte(before+string([]byte{byte(b)})+after))
		}
	}
}

func FuzzSyntaxError(f *testing.F) {
	f.Add([]byte(allOfJSON))
	f.Fuzz(func(t *testing.T, text []byte) {
		const bytesMax = 10000 // package json rejects deeper nesting
		checkSyntaxError(t, text[:min(len(text), bytesMax)])
	})
}
