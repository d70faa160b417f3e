package main

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

func TestReplacedAuthFileRevokesTheOldToken(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "token")
	testutil.WriteFile(t, path, "old-token\n")
	a, addr := startTLSAgent(t, "-rpc-auth-file="+path, "-http-addr=127.0.0.1:0")
	url := a.awaitOutput(t, `Listening on (http://\S+)`)[1]
	admitted := func(token string) (overRPC, overHTTP bool) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/v1/members", nil)
		testutil.Require(t, err)
		request.Close = true
		if token != "" {
			request.Header.Set("Authorization", "Bearer "+token)
		}
		response, err := http.DefaultClient.Do(request)
		testutil.Require(t, err)
		defer response.Body.Close()
		return dialOnce(t, rpc.Options{Addr: addr, AuthKey: token}) == nil, response.StatusCode == http.StatusOK
	}
	want := func(token string, want bool) {
		t.Helper()
		if overRPC, overHTTP := admitted(token); overRPC != want || overHTTP != want {
			t.Errorf("%q: admitted over RPC: %v, over HTTP: %v, want %v", token, overRPC, overHTTP, want)
		}
	}
	want("old-token", true)
	monitor := startCommand("monitor", "-rpc-addr="+addr, "-rpc-auth=old-token")
	defer monitor.stop()
	monitor.awaitOutput(t, "EventMemberJoin")

	testutil.WriteFile(t, path, "the-new-token\n")
	want("the-new-token", true)
	want("old-token", false)
	_, err := monitor.exitStatus()
	testutil.Require(t, err)

	// The second reload begins when the first one has printed everything.
	a.signals <- syscall.SIGHUP
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, `(?s)Reloading configuration.*Reloading configuration`)
	if strings.Contains(a.out.String(), "need a restart") {
		t.Errorf("the reload asks for a restart:\n%s", a.out)
	}

	connected, err := rpc.Dial(t.Context(), rpc.Options{Addr: addr, AuthKey: "the-new-token", Timeout: testTimeout})
	testutil.Require(t, err)
	defer connected.Close()
	testutil.Require(t, os.Truncate(path, 0))
	testutil.Eventually(t, "a connected client loses its rights", func() bool {
		_, err := connected.Members(t.Context())
		return err != nil
	})
	a.awaitOutput(t, `\[ERR\] agent: Failed to reload rpc_auth_file, rejecting its token: .*the file is empty`)
	want("", false)
	testutil.Require(t, os.Remove(path))
	want("the-new-token", false)
	want("", false)
}
