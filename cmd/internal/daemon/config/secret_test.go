package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestSecretsAreFoundInFilesAndTheEnvironment(t *testing.T) {
	dir := files(t, map[string]string{"key": " abc\n", "empty": " \n", "large": strings.Repeat("x", secretBytesMax+1)})
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, tt := range []struct {
		name, key, file, env string
		want, warning, err   string
		seeds                bool
	}{
		{name: "nowhere"},
		{name: "configured", key: "k", want: "k"},
		{name: "file", file: in("key"), want: "abc", seeds: true},
		{name: "environment", env: "e", want: "e", seeds: true},
		{name: "file before environment", file: in("key"), env: "e", want: "abc", seeds: true,
			warning: "ignoring environment variable SERF_AGENT_ENCRYPT_KEY because the configuration sets 'encrypt_key_file' (-encrypt-file)"},
		{name: "configured before environment", key: "k", env: "e", want: "k",
			warning: "ignoring environment variable SERF_AGENT_ENCRYPT_KEY because the configuration sets 'encrypt_key' (-encrypt)"},
		{name: "twice", key: "k", file: in("key"), want: "k",
			err: "'encrypt_key' (-encrypt) and 'encrypt_key_file' (-encrypt-file) cannot be combined"},
		{name: "missing", file: in("missing"), err: "failed to read 'encrypt_key_file' (-encrypt-file): open DIR/missing: no such file or directory"},
		{name: "empty", file: in("empty"), err: "failed to read 'encrypt_key_file' (-encrypt-file): DIR/empty is empty"},
		{name: "large", file: in("large"),
			err: "failed to read 'encrypt_key_file' (-encrypt-file): DIR/large is larger than 4096 bytes"},
	} {
		s := Secrets{Env: environment("SERF_AGENT_ENCRYPT_KEY", tt.env)}
		c := Config{EncryptKey: tt.key, EncryptKeyFile: tt.file}
		warnings, err := s.Fill(&c)
		if got := strings.ReplaceAll(errText(err), dir, "DIR"); got != tt.err {
			t.Errorf("%s: error %q, want %q", tt.name, got, tt.err)
		}
		if c.EncryptKey != tt.want || c.EncryptKeySeeds != tt.seeds || strings.Join(warnings, "\n") != tt.warning {
			t.Errorf("%s: got %q, %v, %q, want %q, %v, %q", tt.name, c.EncryptKey, c.EncryptKeySeeds, warnings, tt.want, tt.seeds, tt.warning)
		}
	}
}

func TestSecretFromPipeIsReadOnce(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, _ = w.WriteString("abc")
	_ = w.Close()
	path := fmt.Sprintf("/dev/fd/%d", r.Fd())
	var s Secrets
	for range 2 {
		c := Config{EncryptKeyFile: path}
		if _, err := s.Fill(&c); err != nil || c.EncryptKey != "abc" {
			t.Errorf("got %q, %v", c.EncryptKey, err)
		}
	}
}

func TestReadableSecretsCauseWarnings(t *testing.T) {
	dir := files(t, map[string]string{
		"d/open.json": `{"rpc_auth":"x"}`, "d/plain.json": `{"bind":"x"}`, "d/closed.json": `{"rpc_auth":"x"}`, "keys": "", "key": "abc",
		"tokens": "", "tls.key": "",
	})
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"d/open.json", "d/plain.json", "keys", "key", "tokens", "tls.key"} {
		if err := os.Chmod(in(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c := Config{
		KeyringFile: in("keys"), EncryptKeyFile: in("key"), AuthTokensFile: in("tokens"), HTTPTLSKey: in("tls.key"),
	}
	got := c.SecretWarnings([]string{in("d")}, Layer{"encrypt_key": "x"}, false)
	var s Secrets
	more, err := s.Fill(&c)
	if err != nil {
		t.Fatal(err)
	}
	exposed := func(path string) string {
		return path + " contains a secret and is readable by all users (mode 0644); run chmod o-rwx " + path
	}
	want := []string{
		"-encrypt is visible in the process list; use -encrypt-file, SERF_AGENT_ENCRYPT_KEY in the environment, " +
			"or a configuration file instead",
		exposed(in("d/open.json")), exposed(in("keys")), exposed(in("tokens")), exposed(in("tls.key")),
		exposed(in("key")),
	}
	got = append(got, more...)
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestCreatedKeyringIsLoaded(t *testing.T) {
	c := Config{KeyringFile: filepath.Join(t.TempDir(), "keys")}
	key := []byte("0123456789abcdef")
	if err := c.CreateKeyring([][]byte{key}); err != nil {
		t.Fatal(err)
	}
	keys, seed, err := c.LoadKeys(nil)
	if err != nil || seed || len(keys) != 1 || string(keys[0]) != string(key) {
		t.Errorf("got %q, %v, %v", keys, seed, err)
	}
	info, err := os.Stat(c.KeyringFile)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("got %v, %v", info.Mode(), err)
	}
	if err := c.CreateKeyring([][]byte{key}); err == nil {
		t.Error("an existing file was replaced")
	}
}

func TestKeyFileMustRemainWhileItIsConfigured(t *testing.T) {
	dir := files(t, map[string]string{"keyring": `["MDEyMzQ1Njc4OWFiY2RlZg=="]`})
	c := Config{KeyringFile: filepath.Join(dir, "keyring"), EncryptKeyFile: filepath.Join(dir, "deleted")}
	s := Secrets{Env: environment("", "")}
	if _, err := s.Fill(&c); !strings.Contains(errText(err), "failed to read 'encrypt_key_file'") {
		t.Errorf("with the setting: got %v, want an error about the key file", err)
	}
	c.EncryptKeyFile = ""
	if _, err := s.Fill(&c); err != nil {
		t.Fatal(err)
	}
	if keys, _, err := c.LoadKeys(nil); err != nil || len(keys) != 1 {
		t.Errorf("without the setting: got %q, %v, want the key of the keyring", keys, err)
	}
}

func TestEmptySecretsAreNotReported(t *testing.T) {
	for _, k := range keys {
		if !k.secret {
			continue
		}
		if got := (Config{}).SecretWarnings(nil, Layer{k.name: ""}, false); len(got) > 0 {
			t.Errorf("-%s= without a value: got %q", k.flag, got)
		}
		if got := (Config{}).SecretWarnings(nil, Layer{k.name: "x"}, false); len(got) != 1 {
			t.Errorf("-%s=x: got %q, want a warning", k.flag, got)
		}
	}
}

// environment returns an environment with one variable.
func environment(name, value string) func(string) string {
	return func(n string) string {
		if n == name {
			return value
		}
		return ""
	}
}

// Images and scripts for HashiCorp Serf may use SERF_ENCRYPT_KEY for other values.
func TestEncryptKeyVariableOfOtherProgramsIsIgnored(t *testing.T) {
	const key, other = "MDEyMzQ1Njc4OWFiY2RlZg==", "ZmVkY2JhOTg3NjU0MzIxMA=="
	for _, tt := range []struct {
		name, env, configured, want, warning string
		hidden                               bool
	}{
		{name: "meaningless", env: "none", warning: "ignoring environment variable SERF_ENCRYPT_KEY because it does not contain an encryption key"},
		{name: "meaningless beside a key", env: "none", configured: key, want: key},
		{name: "passed on to -encrypt", env: key, configured: key, want: key},
		{name: "another key", env: other, configured: key, want: key,
			warning: "ignoring environment variable SERF_ENCRYPT_KEY because the configuration sets 'encrypt_key' (-encrypt)"},
		{name: "a key", env: key, want: key, hidden: true,
			warning: "gossip is encrypted with the key in the environment variable SERF_ENCRYPT_KEY, which other programs also use; " +
				"rename it to SERF_AGENT_ENCRYPT_KEY, or remove it if it is not for this agent"},
	} {
		s := Secrets{Env: environment("SERF_ENCRYPT_KEY", tt.env)}
		c := Config{EncryptKey: tt.configured}
		warnings, err := s.Fill(&c)
		if err != nil || c.EncryptKey != tt.want || strings.Join(warnings, "\n") != tt.warning {
			t.Errorf("%s: got %q, %q, %v, want %q, %q", tt.name, c.EncryptKey, warnings, err, tt.want, tt.warning)
		}
		if hidden := slices.Contains(s.HiddenEnv(), "SERF_ENCRYPT_KEY"); hidden != tt.hidden {
			t.Errorf("%s: hidden from event handlers: %v, want %v", tt.name, hidden, tt.hidden)
		}
	}
}

func TestRPCTokenComesFromAFileOrTheEnvironment(t *testing.T) {
	dir := files(t, map[string]string{"token": "sekrit\n"})
	env := func(name string) string { return map[string]string{"SERF_AGENT_RPC_AUTH": "other"}[name] }
	tests := []struct {
		c    Config
		s    Secrets
		want string
		err  string
	}{
		{c: Config{RPCAuthFile: filepath.Join(dir, "token")}, want: "sekrit"},
		{c: Config{}, s: Secrets{Env: env}, want: "other"},
		{c: Config{RPCAuthFile: filepath.Join(dir, "token"), RPCAuth: "x"}, err: "'rpc_auth' (-rpc-auth) and 'rpc_auth_file' (-rpc-auth-file) cannot be combined"},
		{c: Config{RPCAuthFile: filepath.Join(dir, "none")}, err: "failed to read 'rpc_auth_file'"},
	}
	for _, test := range tests {
		c := test.c
		_, err := test.s.Fill(&c)
		if test.err != "" {
			if err == nil || !strings.Contains(err.Error(), test.err) {
				t.Errorf("got %v, want %q", err, test.err)
			}
			continue
		}
		if err != nil || c.RPCAuth != test.want || c.EncryptKeySeeds {
			t.Errorf("got %q, %v, want %q", c.RPCAuth, err, test.want)
		}
	}
}
