package main

import (
	"strings"
	"testing"
)

func TestEmptyFilterIsRejectedBeforeConnecting(t *testing.T) {
	const tag = "-tag role has no value. To select all members, write 'role=.*'; for those without this tag, write 'role=^$'."
	for line, want := range map[string]string{
		"query -tag=role= restart":        tag,
		"run -tag=role= restart":          tag,
		"render -tag=role= -template=t":   tag,
		"query -node= restart":            "-node has no value",
		"query -node=web1 -node= restart": "-node has no value",
		"query -tag= restart":             "Invalid tag",
	} {
		stdout, stderr, status := runOn("127.0.0.1:0", false, strings.Fields(line)...)
		if status != 1 || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: got status %d and %q", line, status, stdout+stderr)
		}
	}
}
