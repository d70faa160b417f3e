package display

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"

	"serf/sim/testutil"
)

func TestEscapedJSONIsPrintableAndHasTheSameValue(t *testing.T) {
	var all strings.Builder
	for r := range unicode.MaxRune + 1 {
		all.WriteRune(r)
	}
	text, err := json.MarshalIndent(map[string]string{"\\\u202e": all.String()}, "", "\t")
	testutil.Require(t, err)
	escaped := JSON(string(text))
	var got map[string]string
	testutil.Require(t, json.Unmarshal([]byte(escaped), &got))
	testutil.Want(t, "value is the same", got["\\\u202e"] == all.String(), true)
	controls := func(r rune) bool { return r != '\n' && r != '\t' && !unicode.IsPrint(r) }
	testutil.Want(t, "index of a control character", strings.IndexFunc(escaped, controls), -1)
}
