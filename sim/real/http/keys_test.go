//go:build real

package http

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// The socket is open to all users here, so that only the agent's roles protect the keys.
func TestOtherUserWithoutATokenCannotReadOrChangeKeys(t *testing.T) {
	testutil.NeedPrograms(t, "curl", "setpriv")
	network, dir := process.LoopbackSubnet(t), testutil.ShortTempDir(t)
	testutil.Require(t, os.Chmod(dir, 0o755))
	socket := filepath.Join(dir, "http")
	for _, listener := range []struct {
		ip, url         string
		flags, curlArgs []string
	}{
		{network + ".1", "http://" + network + ".1:7380", []string{"-http-addr=" + network + ".1:7380"}, nil},
		{network + ".2", "http://localhost", []string{"-http-addr=unix://" + socket, "-http-socket-mode=0666"},
			[]string{"--unix-socket", socket}},
	} {
		a, err := process.NewAgent(process.Ours, "two", listener.ip, append(listener.flags, "-encrypt="+firstKey, "-log-level=debug")...)
		testutil.Require(t, err)
		a.MustStart(t)
		// The history of events must not have the query that carries this key.
		a.MustRun(t, "keys", "-install="+secondKey)
		for _, e := range exchanges {
			method, path, _ := strings.Cut(e.operation, " ")
			// A stream ends only at curl's time limit, which is an error for curl.
			const script = `curl -q --noproxy '*' -sg -w '\n%{http_code}' -H 'Content-Type: application/json' "$@" || true`
			args := []string{"--reuid=65534", "--regid=65534", "--clear-groups", "sh", "-c", script, "sh", "-X", method}
			if path == "/v1/stream" {
				args = append(args, "--max-time", "2")
			}
			target, _, _ := strings.Cut(e.path, "&wait=")
			got := run(t, "setpriv", slices.Concat(args, listener.curlArgs, e.args, []string{listener.url + target})...)
			if strings.Contains(got, firstKey) || strings.Contains(got, secondKey) {
				t.Errorf("%s: %s reveals a key: %s", listener.url, e.operation, got)
			}
			needsToken := method != "GET" && path != "/v1/doctor" || path == "/v1/keys" || path == "/v1/log"
			if needsToken && !strings.HasSuffix(got, "\n401") {
				t.Errorf("%s: %s: got %s, want status 401", listener.url, e.operation, got)
			}
			if path == "/v1/info" && !strings.HasSuffix(got, "\n200") {
				t.Errorf("%s: %s: got %s, want the role read", listener.url, e.operation, got)
			}
		}
		if keys := a.MustRun(t, "keys", "-list"); !strings.Contains(keys, firstKey) || !strings.Contains(keys, secondKey) {
			t.Errorf("%s: got %s, want both keys", listener.url, keys)
		}
	}
}
