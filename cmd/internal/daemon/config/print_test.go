package config

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

func TestPrintedConfigurationIsReadBack(t *testing.T) {
	c := Default()
	for _, k := range keys {
		switch v := k.field(&c).(type) {
		case *string:
			*v = "a\"b\n" + k.name
		case *int:
			*v++
		case *bool:
			*v = !*v
		case *time.Duration:
			*v += 90 * time.Minute
		case *[]string:
			*v = []string{"x", k.name}
		case *map[string]string:
			*v = map[string]string{"a": "b", "": ""}
		}
	}
	for _, c := range []Config{c, Default()} {
		content, _ := c.MarshalJSONFile()
		l, err := decode(content)
		if err != nil {
			t.Fatalf("%v in\n%s", err, content)
		}
		for _, name := range changed(Default().Merge(l), c.withProfileTiming()) {
			if !keyNamed(name).secret {
				t.Errorf("%s has another value after reading\n%s", name, content)
			}
		}
	}
}

func TestSecretsAreNotPrinted(t *testing.T) {
	c := Default()
	c.EncryptKey, c.RPCAuth = "secret", "secret"
	if content, omitted := c.MarshalJSONFile(); slices.Contains(omitted, "secret") || !slices.Equal(omitted, []string{"encrypt_key", "rpc_auth"}) {
		t.Errorf("omitted %v in\n%s", omitted, content)
	}
	c.EncryptKeyFile = "path"
	if _, omitted := c.MarshalJSONFile(); !slices.Equal(omitted, []string{"rpc_auth"}) {
		t.Errorf("omitted %v, want only keys that no file contains", omitted)
	}
}

func TestUnknownKeysGetASuggestion(t *testing.T) {
	for name, want := range map[string]string{
		"retry_joins": "retry_join", "retryJoin": "retry_join", "retry-join": "retry_join", "join": "start_join", "tag": "tags",
		"encrypt": "encrypt_key", "encypt_key": "encrypt_key", "bnd": "bind", "x": "", "bogus": "", "also": "", "mdns.iface": "",
		"mdns.interfaces": "mdns.interface", "LogLevel": "log_level",
		"bind_addr": "bind", "bind_address": "bind", "advertise_addr": "advertise", "rpc_address": "rpc_addr", "snapshot_file": "snapshot_path",
		"keyring_path": "keyring_file", "addr": "",
	} {
		if got := suggestKey(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestKeyOutsideOfItsObjectGetsAHintThatWorks(t *testing.T) {
	for name, inner := range map[string]string{
		"mdns.interface": "interface", "mdns_interface": "interface",
		"mdns-disable-ipv6": "disable_ipv6",
	} {
		_, err := decode([]byte(`{"` + name + `": null}`))
		advice := `{"mdns": {"` + inner + `": ...}}`
		if err == nil || !strings.HasSuffix(err.Error(), "did you mean "+advice+"?") {
			t.Errorf("%s: got %v, want a hint with %s", name, err, advice)
		}
		if _, err := decode([]byte(strings.Replace(advice, "...", "null", 1))); err != nil {
			t.Errorf("%s: %v", advice, err)
		}
	}
}

func TestHints(t *testing.T) {
	for content, want := range map[string]string{
		`{"retry_joins":[]}`: "decoding failed due to the following error(s):\n\n'agent.Config' has invalid keys: retry_joins\n" +
			"hint: unknown key 'retry_joins'; did you mean 'retry_join'?",
		`{"mdns":{"ifterface":""}}`: "decoding failed due to the following error(s):\n\n'mdns' has invalid keys: ifterface\n" +
			"hint: unknown key 'mdns.ifterface'; did you mean 'mdns.interface'?",
		"{\n  \"bind\": \"a\",\n}": "invalid character '}' looking for beginning of object key string\n" +
			"hint: line 3, column 1: remove the comma before }",
		`["MDEyMzQ1Njc4OWFiY2RlZg=="]`: "'' expected a map or struct, got \"slice\"\n" +
			"hint: this is a keyring file: pass it with 'keyring_file' (-keyring-file), and keep it out of the -config-dir directory",
		`["web"]`: "'' expected a map or struct, got \"slice\"",
		`{"dc":"east"}`: "decoding failed due to the following error(s):\n\n'agent.Config' has invalid keys: dc\n" +
			"hint: if this is a tags file, pass it with 'tags_file' (-tags-file), and keep it out of the -config-dir directory",
		`{"role":"web","dc":"east"}`: "decoding failed due to the following error(s):\n\n'agent.Config' has invalid keys: dc\n" +
			"hint: if this is a tags file, pass it with 'tags_file' (-tags-file), and keep it out of the -config-dir directory",
		`{"retry_interval":"30"}`: "time: missing unit in duration \"30\"\nhint: 'retry_interval' must be a duration such as 500ms, 30s or 1h30m",
	} {
		if _, err := decode([]byte(content)); err == nil || err.Error() != want {
			t.Errorf("%s\ngot  %v\nwant %s", content, err, want)
		}
	}
}

// changed returns the names of the keys whose values differ between a and b.
func changed(a, b Config) []string {
	var names []string
	for _, k := range keys {
		if !equal(k.field(&a), k.field(&b)) {
			names = append(names, k.name)
		}
	}
	return names
}

func TestSecretInAJoinAddressIsReportedAsOmitted(t *testing.T) {
	c := Default()
	c.StartJoin, c.RetryJoin = []string{"exec:list web"}, []string{"web1", "provider=aws secret_access_key=X"}
	if content, omitted := c.MarshalJSONFile(); !slices.Equal(omitted, []string{"retry_join"}) {
		t.Errorf("omitted %v in\n%s", omitted, content)
	}
}

func TestJoinCommandThatNamesAFileIsPrintedWhole(t *testing.T) {
	const command = "exec:list --token-file /etc/serf/cloud.token --region eu"
	c := Default()
	c.StartJoin, c.RetryJoin = []string{command}, []string{command, command + " --password hunter2"}
	content, omitted := c.MarshalJSONFile()
	var printed struct {
		Start []string `json:"start_join"`
		Retry []string `json:"retry_join"`
	}
	testutil.Require(t, json.Unmarshal(content, &printed))
	testutil.WantList(t, "start_join", printed.Start, command)
	testutil.WantList(t, "retry_join", printed.Retry, command, "exec:list --token-file ...")
	testutil.WantList(t, "omitted", omitted, "retry_join")
}
