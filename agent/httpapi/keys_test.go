package httpapi

import (
	"bytes"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"serf/agent"
	"serf/agent/auth"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

func TestKeysAreListedWithADoubtfulView(t *testing.T) {
	other := startMember(t, "b", "b") // it has another key, so it cannot be joined
	cfg := agent.Default("a")
	cfg.Bind, cfg.Seeds = netip.MustParseAddrPort("127.0.0.1:0"), []string{other.LocalAddr().String()}
	key := bytes.Repeat([]byte("a"), 16)
	cfg.Keyring, _ = envelope.NewKeyring([][]byte{key}, key)
	a, err := agent.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Shutdown()
	url := serveBoth(t, a, auth.Operator).url
	response, text := request(t, "GET", url+"/v1/keys", "", asOperator)
	if response.StatusCode != http.StatusOK || !strings.Contains(text, fingerprint(keyA)) || !strings.Contains(text, `"doubt"`) {
		t.Errorf("list: got status %d and %s", response.StatusCode, text)
	}
	response, text = request(t, "POST", url+"/v1/keys/install", `{"key":"`+keyB+`"}`, asOperator, "Content-Type: application/json")
	if response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("installation: got status %d and %s", response.StatusCode, text)
	}
}

func TestForceReachesTheAgentOverBothListeners(t *testing.T) {
	joining := func(c *agent.Config) { c.ExpectPeers, c.Cluster.QueryTimeoutMult = true, 1000 }
	a := startMember(t, "a", "a", joining)
	both := serveBoth(t, a, auth.Operator)
	if _, err := both.client.InstallKey(t.Context(), keyB); err == nil {
		t.Error("a doubtful agent installed the key without force")
	}
	_, err := both.client.InstallKey(agent.ForceKeys(t.Context()), keyB)
	testutil.Require(t, err)
	remove := func(query string) int {
		response, _ := request(t, "POST", both.url+"/v1/keys/remove"+query, `{"key":"`+keyB+`"}`,
			asOperator, "Content-Type: application/json")
		return response.StatusCode
	}
	testutil.Want(t, "status without force", remove(""), http.StatusServiceUnavailable)
	testutil.Want(t, "status with force", remove("?force"), http.StatusOK)
	testutil.Want(t, "keys", a.Keyring().Len(), 1)
}
