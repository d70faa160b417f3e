package keyhint

import (
	"strings"
	"testing"

	"serf/sim/testutil"
)

const key = "MDEyMzQ1Njc4OWFi+2RlZjAxMj/0NTY3ODlhYmNkZWY="

func TestEachTruncatedKeyGetsAHint(t *testing.T) {
	for i := 1; i < len(key); i++ {
		for _, part := range []string{key[:i], key[i:]} {
			// 32 characters are a valid key of 24 bytes.
			if hint := For(part); !isKey(part) && !strings.HasPrefix(hint, "copy the whole key") {
				t.Errorf("%q: got the hint %q", part, hint)
			}
		}
	}
	testutil.Want(t, "the whole key", For(key), "")
	testutil.Want(t, "another text", For("no key!"), "")
}

func TestAssignmentOfAKeyGetsAHint(t *testing.T) {
	for _, text := range []string{"KEY=" + key, "SERF_KEY='" + key + "'", `encrypt="` + key + `"`} {
		testutil.Want(t, text, For(text), "give only the key, without the name and the = before it")
	}
}
