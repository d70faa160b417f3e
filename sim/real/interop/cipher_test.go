//go:build real

package interop

import (
	"fmt"
	"strings"
	"testing"
)

// TestPeerWithoutSecondCipherIsLogged configures a cipher that Debian's serf does not support. A
// join to it fails, and the log names the peer. This project's agents decrypt both ciphers.
func TestPeerWithoutSecondCipherIsLogged(t *testing.T) {
	t.Parallel()
	modern := start(t, ours, "modern", "-encrypt="+key32, "-encrypt-cipher=xchacha20-poly1305")
	classic := start(t, ours, "classic", "-encrypt="+key32)
	old := start(t, theirs, "old", "-encrypt="+key32)

	checkJoined(t, classic.must(t, ours, "join", modern.Bind))
	awaitMembers(t, []*agent{modern, classic}, map[string]string{"modern": "alive", "classic": "alive"})

	out, code := modern.cli(t, ours, "join", old.Bind)
	if want := "Unsupported encryption version 64"; code != 1 || !strings.Contains(out, want) {
		t.Errorf("join of %s: got exit %d and %q, want 1 and %q", old.Node, code, out, want)
	}
	line := old.Bind + " does not support cipher xchacha20-poly1305"
	eventually(t, "the log names the peer", func() error {
		if log := modern.Log(); strings.Count(log, line) != 1 {
			return fmt.Errorf("no single line with %q in\n%s", line, tail(log, 20))
		}
		return nil
	})
}
