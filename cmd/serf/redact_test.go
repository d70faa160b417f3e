package main

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/urfave/cli/v2"

	"serf/agent/rpc"
	"serf/agent/shared/file"
	"serf/cmd/internal/daemon/config"
	"serf/sim/testutil"
)

// secretMark is a part of each secret in these tests.
const secretMark = "c2VjcmV0IG1hcmsh"

const (
	gossipKey  = secretMark + "MTIzNA=="
	weakToken  = "hunter2." + secretMark
	privateKey = "-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXktdjEA" + secretMark + "\n" + secretMark +
		"AAAA\n-----END OPENSSH PRIVATE KEY-----\n"
)

var (
	gossipKeys  = []string{gossipKey, gossipKey + "\n", `"` + gossipKey + `"`, `["` + gossipKey + `"]`}
	tokens      = []string{weakToken, gossipKey, "operator ci " + weakToken, "read a " + weakToken + "\nread b " + weakToken}
	privateKeys = []string{
		privateKey, strings.ReplaceAll(privateKey, "\n", `\n`), strings.ReplaceAll(privateKey, "\n", " "),
		base64.StdEncoding.EncodeToString([]byte(privateKey)) + "\n" + secretMark, "LS0tLS1CRUdJTiBP" + secretMark,
	}
)

// agentSecrets has the keys that take a secret or its path, with their flags and what users may
// put there. with are the flags without which the key has no effect.
var agentSecrets = []struct {
	key, flag string
	secrets   []string
	with      string
}{
	{"encrypt_key", "encrypt", slices.Concat(gossipKeys, privateKeys[:1], tokens[:1]), ""},
	{"encrypt_key_file", "encrypt-file", gossipKeys, ""},
	{"keyring_file", "keyring-file", gossipKeys, ""},
	{"keyring_file", "keyring-file", gossipKeys, "-encrypt=" + firstKey},
	{"rpc_auth", "rpc-auth", slices.Concat(tokens, privateKeys[:1]), ""},
	{"rpc_auth_file", "rpc-auth-file", tokens, ""},
	{"auth_tokens_file", "auth-tokens-file", tokens, ""},
	{"rpc_tls_cert", "rpc-tls-cert", privateKeys, "-rpc-tls-key=cert.pem"},
	{"rpc_tls_key", "rpc-tls-key", privateKeys, "-rpc-tls-cert=cert.pem"},
	{"rpc_tls_client_ca", "rpc-tls-client-ca", privateKeys, "-rpc-tls-cert=cert.pem -rpc-tls-key=key.pem"},
	{"http_tls_cert", "http-tls-cert", privateKeys, "-http-tls-key=cert.pem"},
	{"http_tls_key", "http-tls-key", privateKeys, "-http-tls-cert=cert.pem"},
	{"http_tls_client_ca", "http-tls-client-ca", privateKeys, "-http-tls-cert=cert.pem -http-tls-key=key.pem"},
	{"allowed_signers_file", "allowed-signers-file", privateKeys[:4], "-event-handler=run:sh=true"},
}

// secretDir makes an empty directory with a certificate the working directory.
func secretDir(t *testing.T) {
	t.Chdir(t.TempDir())
	cert, key, err := newCertificate("127.0.0.1")
	testutil.Require(t, err)
	testutil.WriteFile(t, "cert.pem", string(cert))
	testutil.WriteFile(t, "key.pem", string(key))
}

func withEnv(env map[string]string) program {
	p := program{terminal: true, getenv: func(name string) string { return env[name] }}
	for name, value := range env {
		p.environ = append(p.environ, name+"="+value)
	}
	return p
}

// wantNoSecret runs a command, and returns all its output.
func wantNoSecret(t *testing.T, env map[string]string, args ...string) string {
	t.Helper()
	p, out := withEnv(env), newTranscript()
	p.stdin, p.stdout, p.stderr = strings.NewReader(""), out, out
	p.run(t.Context(), args)
	if strings.Contains(out.String(), secretMark) {
		t.Errorf("serf %q with %q shows the secret:\n%s", args, env, out)
	}
	return out.String()
}

var anyPorts = []string{"-node=n1", "-bind=127.0.0.1:0", "-rpc-addr=127.0.0.1:0", "-http-addr=127.0.0.1:0", "-log-level=trace"}

// wantNoSecretOfAgent checks the configuration in all ways, and starts an agent with it. If that
// runs, it is asked for all that it reports.
func wantNoSecretOfAgent(t *testing.T, env map[string]string, args ...string) {
	t.Helper()
	args = slices.Concat(anyPorts, args)
	wantNoSecret(t, env, slices.Concat([]string{"agent", "-validate"}, args)...)
	printed := wantNoSecret(t, env, slices.Concat([]string{"agent", "-print-config"}, args)...)
	// Unless an agent responds, doctor listens on the configured ports to see whether they are
	// free. If the configuration cannot be loaded, it would try the default port.
	rpcAddr := "127.0.0.1:0"
	if !strings.Contains(printed, `"bind":`) {
		rpcAddr = fakeAgent(t, rpc.ServerConfig{})
	}
	wantNoSecret(t, env, slices.Concat([]string{"doctor", "-quick"}, args, []string{"-rpc-addr=" + rpcAddr})...)
	a := start(withEnv(env), slices.Concat([]string{"agent"}, args)...)
	if _, err := a.waitForOutput("Log data will now stream"); err == nil {
		wantNoSecretOfRunningAgent(t, a)
	}
	a.stop()
	if strings.Contains(a.out.String(), secretMark) {
		t.Errorf("the agent with %q and %q shows the secret:\n%s", args, env, a.out)
	}
}

func wantNoSecretOfRunningAgent(t *testing.T, a *runningCommand) {
	t.Helper()
	a.signals <- syscall.SIGHUP
	a.awaitOutput(t, "Reloading configuration")
	addr := "-rpc-addr=" + a.awaitOutput(t, `RPC addr: '(.+)'`)[1]
	for _, command := range []string{"info", "doctor -quick -format=json"} {
		wantNoSecret(t, nil, append(strings.Fields(command), addr)...)
	}
	site := a.awaitOutput(t, `Listening on (http://\S+)`)[1]
	for _, path := range []string{"/metrics", "/readyz", "/v1/members", "/v1/info"} {
		response, err := http.Get(site + path)
		testutil.Require(t, err)
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if bytes.Contains(body, []byte(secretMark)) {
			t.Errorf("GET %s shows the secret:\n%s", path, body)
		}
	}
	http.DefaultClient.CloseIdleConnections()
}

func TestAgentShowsNoSecretInTheWrongPlace(t *testing.T) {
	testutil.Slow(t)
	secretDir(t)
	for _, tt := range agentSecrets {
		t.Run(tt.key, func(t *testing.T) {
			with := strings.Fields(tt.with)
			for _, secret := range tt.secrets {
				wantNoSecretOfAgent(t, nil, append(with, "-"+tt.flag+"="+secret)...)
			}
			secret := tt.secrets[0]
			wantNoSecretOfAgent(t, map[string]string{config.EnvPrefix + strings.ToUpper(tt.key): secret}, with...)
			content, _ := json.Marshal(map[string]string{tt.key: secret})
			testutil.WriteFile(t, "config.json", string(content))
			wantNoSecretOfAgent(t, nil, append(with, "-config-file=config.json")...)
			wantNoSecretOfAgent(t, nil, append(with, "-config-file=config.json", "-"+tt.flag+"=")...)
		})
	}
	entries, _ := os.ReadDir(".")
	testutil.Want(t, "files, so that none is named after a key", len(entries), 3)
}

func TestAgentShowsNoSecretOfAConfigurationInPlaceOfItsPath(t *testing.T) {
	secretDir(t)
	for _, content := range []string{`{"tags": {}, "rpc_auth": "` + weakToken + `"}`, "{\n\"encrypt_key\": \"" + gossipKey + "\"\n}"} {
		wantNoSecretOfAgent(t, nil, "-config-file="+content)
		wantNoSecretOfAgent(t, nil, "-config-dir="+content)
		wantNoSecretOfAgent(t, map[string]string{"SERF_AGENT_CONFIG_FILE": content})
	}
	wantNoSecretOfAgent(t, map[string]string{"SERF_ENCRYPT_KEY": weakToken, "SERF_AGENT_ENCRYPT": gossipKey})
}

// A file with one kind of secret is named where another file is expected.
func TestAgentShowsNoSecretOfTheWrongFile(t *testing.T) {
	testutil.Slow(t)
	secretDir(t)
	contents := []string{
		gossipKey, `["` + gossipKey + `"]`, privateKey, "operator ci " + weakToken, `{"encrypt_key": ` + gossipKey + `}`,
		`{"rpc_auth": "` + weakToken + `" "rpc_auth": "` + weakToken + `"}`,
	}
	flags := []string{"-config-file=secret", "-tags-file=secret", "-snapshot=secret", "-release-file=secret"}
	for _, tt := range agentSecrets {
		if strings.Contains(tt.key, "_file") || strings.Contains(tt.key, "_tls_") {
			flags = append(flags, tt.with+" -"+tt.flag+"=secret")
		}
	}
	for _, line := range flags {
		for _, content := range contents {
			testutil.WriteFile(t, "secret", content)
			wantNoSecretOfAgent(t, nil, strings.Fields(line)...)
		}
	}
}

func TestCommandsShowNoSecretInTheWrongPlace(t *testing.T) {
	testutil.Slow(t)
	secretDir(t)
	a := startAgent(program{}, "n1", "-encrypt="+firstKey)
	defer a.stop()
	addr := "-rpc-addr=" + a.awaitOutput(t, `RPC addr: '(.+)'(?s).*Log data will now stream`)[1]
	for _, tt := range []struct {
		flag, with string
		secrets    []string
	}{
		{"rpc-auth", "", tokens[:1]}, // the agent delays repeated wrong tokens
		{"rpc-auth-file", "", tokens},
		{"rpc-tls-ca", "", privateKeys},
		{"rpc-tls-cert", "-rpc-tls-ca=cert.pem -rpc-tls-key=key.pem", privateKeys},
		{"rpc-tls-key", "-rpc-tls-ca=cert.pem -rpc-tls-cert=cert.pem", privateKeys},
	} {
		for _, command := range []string{"members", "doctor -quick", "keys -list -format=json", "members -h"} {
			args := append(strings.Fields(command+" "+tt.with), addr)
			for _, secret := range tt.secrets {
				wantNoSecret(t, nil, append(args, "-"+tt.flag+"="+secret)...)
				wantNoSecret(t, map[string]string{variableOf(tt.flag): secret}, args...)
			}
		}
	}
	for _, secret := range slices.Concat(gossipKeys, privateKeys[:1]) {
		for _, action := range []string{"-install", "-use", "-remove", "-rotate", "-expect"} {
			wantNoSecret(t, nil, "keys", addr, action+"=-", "-key-file="+secret)
			wantNoSecret(t, nil, "keys", addr, action+"=", secret)
			wantNoSecret(t, nil, "keys", addr, action+"=x"+secret)
		}
		wantNoSecret(t, nil, "keys", addr, secret)
		wantNoSecret(t, nil, "keys", addr, "-list="+secret)
	}
	wantNoSecret(t, nil, "run", addr, "-all", "-identity=", privateKey, "deploy")
}

func TestCommandsShowNoSecretOfAMalformedLine(t *testing.T) {
	secretDir(t)
	a := startAgent(program{}, "n1")
	defer a.stop()
	addr := "-rpc-addr=" + a.awaitOutput(t, `RPC addr: '(.+)'(?s).*Log data will now stream`)[1]
	const token = secretMark + "!" // no host name, so it is never looked up
	for _, args := range [][]string{
		// A list of arguments, as for a container, has a flag and its value in one element.
		{"agent", "-validate", "-encrypt " + gossipKey},
		{"members", addr, "--rpc-auth " + token},
		{"members", addr, "---rpc-auth=" + token},
		// The flag follows an argument.
		{"query", addr, "name", "payload", "-rpc-tls-key=" + privateKey},
		{"event", addr, "name", "payload", "-rpc-auth-file=" + token},
		{"join", addr, "127.0.0.1:1", "-rpc-auth=" + token},
		{"join", addr, "127.0.0.1:1", "-rpc-auth", token},
		{"rtt", addr, "n1", "-rpc-auth=" + token},
		// A space follows the equals sign.
		{"render", addr, "-template=x", "-rpc-auth=", gossipKey},
	} {
		wantNoSecret(t, nil, args...)
	}
	if strings.Contains(a.out.String(), secretMark) {
		t.Errorf("the log shows the secret:\n%s", a.out)
	}
}

func TestMalformedFlagsShowNoKey(t *testing.T) {
	tested := 0
	for _, f := range new(program).keysCommand().Flags {
		text, isText := f.(*cli.StringFlag)
		if !isText || text.DefaultText != "<key>" {
			continue
		}
		wantNoSecret(t, nil, "keys", "-"+text.Name+" "+gossipKey)
		wantNoSecret(t, nil, "keys", "---"+text.Name+"="+gossipKey)
		tested++
	}
	testutil.Want(t, "flags that take a key", tested, 5)
}

// A new option for a secret must be added to the tests above.
func TestAllOptionsForSecretsAreTested(t *testing.T) {
	isAboutSecrets := regexp.MustCompile(`(?i)key|token|certificate`)
	tested := slices.Collect(maps.Keys(secretPaths))
	for _, tt := range agentSecrets {
		tested = append(tested, tt.flag)
	}
	for _, command := range new(program).commands() {
		for _, f := range command.Flags {
			text, isText := f.(*cli.StringFlag)
			if isText && strings.Contains(text.DefaultText, "path") && isAboutSecrets.MatchString(text.Usage) && !slices.Contains(tested, text.Name) {
				t.Errorf("serf %s -%s may name a secret, and is not tested", command.Name, text.Name)
			}
		}
	}
}

func TestMisplacedSecretIsExplained(t *testing.T) {
	secretDir(t)
	out := wantNoSecret(t, nil, "agent", "-validate", "-encrypt-file="+gossipKey)
	if !strings.Contains(out, "-encrypt-file") || !strings.Contains(out, file.Redacted) {
		t.Errorf("got %q, want the flag and %q", out, file.Redacted)
	}
	missing := filepath.Join(t.TempDir(), "token")
	if out := wantNoSecret(t, nil, "members", "-rpc-auth-file="+missing); !strings.Contains(out, missing) {
		t.Errorf("got %q, want the path %s", out, missing)
	}
}
