package config

import (
	"os"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// checkProtections starts with each input as an agent does. want is a part of the error, or "".
func checkProtections(t *testing.T, inputs ...input) {
	t.Helper()
	for _, in := range inputs {
		t.Chdir(t.TempDir())
		testutil.Require(t, os.MkdirAll("d/sub", 0o700))
		for path, content := range in.files {
			testutil.WriteFile(t, path, content)
		}
		name, value, _ := strings.Cut(in.env, "=")
		getenv := func(n string) string { return map[string]string{name: value}[n] }
		env, err := FromEnv(getenv)
		testutil.Require(t, err)
		c, err := Load([]string{"d"}, env.Values, in.flags)
		testutil.Require(t, err)
		_, err = (&Secrets{Env: getenv}).Fill(&c)
		testutil.Require(t, err)
		got := errText(c.CheckProtections(in.flags, []string{in.env}, nil))
		if !strings.Contains(got, in.want) || (in.want == "") != (got == "") || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: got %q", in, got)
		}
	}
}

func TestEachEmptyProtectionIsAnError(t *testing.T) {
	for name := range strings.FieldsSeq(`encrypt_key encrypt_key_file keyring_file rpc_auth rpc_auth_file rpc_anonymous
		rpc_other_users rpc_tls_cert rpc_tls_client_ca http_tls_cert http_tls_client_ca http_anonymous`) {
		k, http := keyNamed(name), map[string]string{"d/a.json": `{"http_addr": ":1"}`}
		checkProtections(t,
			input{files: http, flags: Layer{name: ""}, want: "-" + k.flag + " is empty"},
			input{files: http, env: k.variable() + "=", want: k.variable() + " is empty"},
		)
	}
}

func TestEmptyValueThatLeavesNothingOpenIsValid(t *testing.T) {
	checkProtections(t,
		inFile(`{"encrypt_key": "", "rpc_auth": null}`, ""),
		input{files: map[string]string{"d/a.json": `{"keyring_file": "keys"}`}, flags: Layer{"encrypt_key": ""}},
		input{env: "SERF_AGENT_ENCRYPT_KEY=hunter2", flags: Layer{"encrypt_key_file": ""}},
		input{env: "SERF_AGENT_RPC_AUTH=hunter2", flags: Layer{"rpc_anonymous": "", "rpc_other_users": ""}},
		input{flags: Layer{"tags_file": ""}},
		input{env: "SERF_AGENT_CLUSTER_LABEL="},
		input{env: "SERF_AGENT_HTTP_TLS_CERT="},
		input{env: "SERF_AGENT_HTTP_TLS_CLIENT_CA="},
		input{env: "SERF_AGENT_HTTP_ANONYMOUS="},
	)
}

func TestProtectionInAMisspelledVariableIsAnError(t *testing.T) {
	key := map[string]string{"key": "hunter2"}
	checkProtections(t,
		input{env: "SERF_ENCRYPT=hunter2", want: "SERF_ENCRYPT is ignored, so the agent would run without that protection\n" +
			"hint: rename it to SERF_AGENT_ENCRYPT_KEY"},
		input{env: "SERF_AGENT_ENCRYPT=hunter2", want: "rename it to SERF_AGENT_ENCRYPT_KEY"},
		input{env: "SERF_AGENT_ENCRPYT_KEY=hunter2", want: "rename it to SERF_AGENT_ENCRYPT_KEY"},
		input{env: "serf_agent_encrypt_key=hunter2", want: "rename it to SERF_AGENT_ENCRYPT_KEY"},
		input{env: "SERF_ENCRYPT_KEY_FILE=key", files: key, want: "rename it to SERF_AGENT_ENCRYPT_KEY_FILE"},
		input{env: "SERF_AGENT_RPC_AUHT=hunter2", want: "rename it to SERF_AGENT_RPC_AUTH"},

		input{env: "SERF_ENCRYPTION_KEY=hunter2", want: "rename it to SERF_AGENT_ENCRYPT_KEY"},
		input{env: "SERF_AGENT_GOSSIP_KEY=hunter2", want: "rename it to SERF_AGENT_ENCRYPT_KEY"},
		input{env: "SERF_AGENT_KEY_FILE=key", files: key, want: "rename it to SERF_AGENT_ENCRYPT_KEY_FILE"},
		input{env: "SERF_AGENT_RPC_TOKEN=hunter2", want: "rename it to SERF_AGENT_RPC_AUTH"},
		// Start scripts and commands have variables of their own.
		input{env: "SERF_ENCRYPT=hunter2", flags: Layer{"encrypt_key": "hunter2"}},
		input{env: "SERF_ENCRYPT=hunter2", files: key, flags: Layer{"encrypt_key_file": "key"}},
		input{env: "SERF_ENCRYPT=false"},
		input{env: "SERF_ENCRYPT="},
		input{env: "SERF_KEYRING_FILE=absent"},
		input{env: "SERF_RPC_AUTH=hunter2"},
		input{env: "SERF_AGENT_ENCRYPT_CIPHER=aes-gcm"},
	)
}

func TestProtectionInSkippedTextIsAnError(t *testing.T) {
	beside := func(path, content, want string) input {
		return input{files: map[string]string{"d/a.json": "{}", path: content}, want: want}
	}
	checkProtections(t,
		inFile(`{"tags": {"role": "web"}}, "encrypt_key": "hunter2"}`, "'encrypt_key' in d/a.json is ignored"),
		inFile("{}\r\n{\"rpc_auth\": \"hunter2\"}\r\n", "'rpc_auth' in d/a.json is ignored"),
		inFile(`{"encrypt_key": "hunter2", "encrypt_key": ""}`, "put the setting once"),
		beside("d/keys.json.txt", `{"encrypt_key_file":"/etc/serf/key"}`, "'encrypt_key_file' in d/keys.json.txt is ignored"),
		beside("d/KEYS.JSON", "\ufeff"+`{"keyring_file": "keys"}`, "give it a .json extension"),
		beside("d/keys.jsno", `{"encrypt_key": "hunter2"}`, "give it a .json extension"),
		beside("d/keys", `{"encrypt_key": "hunter2"}`, "give it a .json extension"),
		beside("d/entrypoint", "#!/bin/sh\nencrypt_key=$1\n", ""),
		beside("d/serf.yaml", "encrypt_key: hunter2\n", "'encrypt_key' in d/serf.yaml is ignored"),

		inFile(`{"keyring_file": "keys"}, "encrypt_key": "hunter2"}`, ""),
		inFile(`{}, "encrypt_key": "", "rpc_auth": null}`, ""),
		beside("d/serf.yaml", "# encrypt_key: hunter2\n", ""),
		beside("d/keys.json.disabled", `{"encrypt_key": "hunter2"}`, ""),
		beside("d/keys.json.example", `{"encrypt_key": "hunter2"}`, ""),
		beside("d/sub/other-agent.json", `{"encrypt_key": "hunter2"}`, ""),
	)
}
