package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestErrorAboutAFileNamesItsPath(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "edited")
	for _, content := range []string{"{\"city\": \"K\xf6ln\"}", `{"a" 1`, `["AAAA"]`, `["!", "!"]`, "AAAA AAAA"} {
		// A warning about the mode would also name the path.
		testutil.Require(t, os.WriteFile(path, []byte(content), 0o600))
		var commands [][]string
		for _, flag := range []string{"-tags-file", "-keyring-file", "-encrypt-file", "-config-file", "-auth-tokens-file"} {
			start := []string{"agent", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", flag + "=" + path}
			commands = append(commands, start, append(start, "-validate"))
		}
		if strings.Contains(content, " ") { // a single word would be sent to the agent
			commands = append(commands, []string{"keys", "-rpc-addr=unix://" + path + ".none", "-install=-", "-key-file=" + path})
		}
		for _, args := range commands {
			var stdout, stderr bytes.Buffer
			p := &program{stdout: &stdout, stderr: &stderr, signals: make(chan os.Signal), getenv: func(string) string { return "" }}
			status := p.run(testutil.HangContext(t), args)
			if out := stdout.String() + stderr.String(); status != exitFailure || !strings.Contains(out, path) {
				t.Errorf("%q with %q: status %d, want a failure with the path in\n%s", args, content, status, out)
			}
		}
	}
}
