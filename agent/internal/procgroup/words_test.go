package procgroup

import (
	"slices"
	"strings"
	"testing"
)

func TestWordsCanBeQuoted(t *testing.T) {
	for _, c := range []struct {
		command, mistake string
		words            []string
	}{
		{" a \t b\n", "", []string{"a", "b"}},
		{`"C:\Program Files\q.bat" 'a "b"' "" c\`, "", []string{`C:\Program Files\q.bat`, `a "b"`, "", `c\`}},
		{`sh -c 'a $B | c >d'`, "", []string{"sh", "-c", "a $B | c >d"}},
		{`aws a[?b=='c'] {{$x}} a&b ^a$`, "", []string{"aws", "a[?b=='c']", "{{$x}}", "a&b", "^a$"}},
		{`a --b="c d"`, "quotes", []string{"a", `--b="c`, `d"`}},
		{`a "b c`, "quotes", []string{"a", `"b`, "c"}},
		{`a "b"c`, "quotes", []string{"a", `"b"c`}},
		{`a | b`, "programs run without a shell", []string{"a", "|", "b"}},
		{`a 2>b`, "programs run without a shell", []string{"a", "2>b"}},
		{`a $B`, "programs run without a shell", []string{"a", "$B"}},
	} {
		words, mistake := Words(c.command), Mistake(c.command)
		if !slices.Equal(words, c.words) || !strings.HasPrefix(mistake, c.mistake) || c.mistake == "" && mistake != "" {
			t.Errorf("%s: got %q and %q", c.command, words, mistake)
		}
	}
}
