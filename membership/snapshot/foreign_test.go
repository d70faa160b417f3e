package snapshot

import (
	"strings"
	"testing"
)

func TestOnlyOtherKindsOfFilesAreForeign(t *testing.T) {
	for content, want := range map[string]bool{
		"":                              false,
		"\n# managed by Ansible\n":      false,
		"\x00\x00\x00":                  false,
		"ali\x00\x00":                   false,
		"leave\n":                       false,
		"\xff?\nalive: a 10.0.0.1:7946": false,
		"\x00\x00clock: 3\n":            false,
		zeroed + "0.2:7946\n":           false,
		erased:                          false,
		`{"port": 80}`:                  true,
		"# settings\nport=80\n":         true,
		"SQLite format 3\x00\x10\x00":   true,
	} {
		if got := IsForeign(strings.NewReader(content)); got != want {
			t.Errorf("%q: got %v, want %v", content, got, want)
		}
	}
}
