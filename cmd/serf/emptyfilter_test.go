package main

import (
	"strings"
	"testing"
)

func TestEmptyTagFilterIsRejectedBeforeConnecting(t *testing.T) {
	for _, args := range [][]string{{"query", "-tag=role=", "restart"}, {"render", "-tag=role=", "-template=t"}} {
		stdout, stderr, status := runOn("127.0.0.1:0", false, args...)
		if status != 1 || !strings.Contains(stdout+stderr, "-tag role has no value") {
			t.Errorf("%v: got status %d and %q", args, status, stdout+stderr)
		}
	}
}
