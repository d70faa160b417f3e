package main

import (
	"encoding/json"
	"strings"
	"testing"

	"serf/sim/testutil"
)

var serviceTokens = []string{
	"ghp_" + secretMark + "0123456789abcdefghij", "glpat-" + secretMark + "0123.01.abcdefg",
	"eyJhbGciOiJIUzI1NiJ9.eyJ" + secretMark + ".c2lnbmF0dXJl",
}

func TestErrorsShowNoSecretOfAnyArgument(t *testing.T) {
	secretDir(t)
	a := startAgent(program{}, "n1", "-tag=port_http=80")
	defer a.stop()
	addr := "-rpc-addr=" + a.awaitOutput(t, `RPC addr: '(.+)'(?s).*Log data will now stream`)[1]
	// Some errors truncate a long key.
	long := strings.Replace(privateKey, "AAAA\n", strings.Repeat(secretMark+"\n", 20), 1)
	for _, secret := range []string{long, gossipKey, serviceTokens[0]} {
		wantNoSecret(t, nil, "event", addr, "-payload-file="+secret, "x")
		wantNoSecret(t, nil, "query", addr, "-payload-file", secret, "x")
		wantNoSecret(t, nil, "run", addr, "-all", "-format=json", "-payload-file="+secret, "x")
		wantNoSecret(t, nil, "render", addr, "-template="+secret)
		wantNoSecret(t, nil, "release", addr, "-service=http", "--", secret, "v1")
		wantNoSecret(t, map[string]string{"SERF_RPC_TIMEOUT": secret}, "members", addr)
		wantNoSecret(t, map[string]string{"SERF_RPC_ADDR": secret + ":x:"}, "keys", "-list")
	}
	wantNoSecret(t, nil, "release", addr, "-service=http", "--", long)
	wantNoSecret(t, map[string]string{"SERF_RPC_TIMEOUT": weakToken, "SERF_RPC_AUTH": weakToken}, "members", addr)
	wantNoSecret(t, nil, "members", addr, "-rpc-auth", weakToken, "-rpc-timeout="+weakToken)
}

func TestAgentShowsNoSecretOfAnySetting(t *testing.T) {
	testutil.Slow(t)
	secretDir(t)
	for _, flag := range []string{"tags-file", "snapshot", "release-file", "encrypt-cipher", "join"} {
		for _, secret := range []string{gossipKey, "ab/" + secretMark + "MTA==", privateKey} {
			wantNoSecretOfAgent(t, nil, "-"+flag+"="+secret)
		}
	}
	wantNoSecretOfAgent(t, nil, "-rpc-auth="+weakToken, "-encrypt-cipher="+weakToken)
	wantNoSecretOfAgent(t, map[string]string{"SERF_AGENT_START_JOIN": strings.ReplaceAll(privateKey, secretMark, secretMark+"+")})
	for _, key := range []string{"tags_file", "encrypt_cipher", "handler_timeout"} {
		content, _ := json.Marshal(map[string]string{key: "ab/" + secretMark + "MTA=="})
		testutil.WriteFile(t, "config.json", string(content))
		wantNoSecretOfAgent(t, nil, "-config-file=config.json")
	}
}

func TestAgentShowsNoTokenInPlaceOfAPath(t *testing.T) {
	testutil.Slow(t)
	secretDir(t)
	for _, flag := range []string{"keyring-file", "allowed-signers-file", "config-file", "config-dir", "rpc-tls-key", "encrypt-file"} {
		for _, token := range serviceTokens {
			wantNoSecretOfAgent(t, nil, "-"+flag+"="+token)
		}
		for _, path := range []string{"missing", "gossip-key", "production-2026", "conf.d/Node1.json", "/etc/Serf1/missing"} {
			if out := wantNoSecret(t, nil, "agent", "-validate", "-bind=127.0.0.1:0", "-rpc-tls-cert=cert.pem", "-"+flag+"="+path); strings.Contains(out, "<hidden") {
				t.Errorf("-%s=%s is hidden:\n%s", flag, path, out)
			}
		}
	}
}

func TestHiddenNameOfAMissingFileHasAHint(t *testing.T) {
	secretDir(t)
	for _, command := range []string{"members", "agent -validate"} {
		if out := wantNoSecret(t, nil, strings.Fields(command+" -rpc-auth-file=rpc-token")...); !strings.Contains(out, "./NAME") {
			t.Errorf("serf %s has no hint:\n%s", command, out)
		}
		if out := wantNoSecret(t, nil, strings.Fields(command+" -rpc-auth-file=./rpc-token")...); !strings.Contains(out, "./rpc-token") {
			t.Errorf("serf %s does not name the file:\n%s", command, out)
		}
	}
}
