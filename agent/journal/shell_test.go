package journal

import "testing"

func TestShellWordQuotesOnlyIfNecessary(t *testing.T) {
	for text, want := range map[string]string{
		"/etc/serf/serf.json": "/etc/serf/serf.json", "größe": "größe", "-loss=1%,2%": "-loss=1%,2%",
		"my conf.json": "'my conf.json'", "it's": `'it'\''s'`, `a\b`: `'a'\\'b'`, "$(reboot)": "'$(reboot)'",
		"": "''", "=ls": "'=ls'", "%self": "'%self'",
		"db\t1": `"$(printf 'db\0111')"`, "db\n": `"$(printf 'db\134012')"`,
	} {
		if got := ShellWord(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
