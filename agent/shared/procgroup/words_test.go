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
		if !slices.Equal(words, c.words) || !strings.HasPrefix(mistake, c.mistake) || (c.mistake == "" && mistake != "") {
			t.Errorf("%s: got %q and %q", c.command, words, mistake)
		}
	}
}

func TestQuotedExpansionsNeedAShell(t *testing.T) {
	for command, warns := range map[string]bool{
		`test -n "$(pgrep nginx)"`:                     true,
		`test "$(cat state)" != down`:                  true,
		`test -e '${DIR}/up'`:                          true,
		`curl "http://$HOST/a b"`:                      true,
		`grep -c "$NAME" file`:                         true,
		`sh check.sh "$NAME"`:                          true,
		`sh -c 'test -n "$1"' - "$NAME"`:               true,
		`sh -c 'test -n "$(pgrep nginx)"'`:             false,
		`timeout 1 /bin/bash -o pipefail -ec "a $B"`:   false,
		`su app -c "test -e $HOME/up"`:                 false,
		`"C:\a b\pwsh.exe" -Command "exit $Code"`:      false,
		`ssh db "test -e $HOME/up"`:                    false,
		`awk '$NF > 3 { exit 1 }' file`:                false,
		`grep -q "^up$" file`:                          false,
		`docker inspect -f "{{range $a := .}}{{end}}"`: false,
	} {
		if got := Mistake(command); strings.HasPrefix(got, "programs run without a shell") != warns || (!warns && got != "") {
			t.Errorf("%s: got %q", command, got)
		}
	}
}
