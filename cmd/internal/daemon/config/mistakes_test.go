package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// input is a configuration, and a part of the warning that it must cause, or "" for none. The
// directory d is read, and "hunter2" is a secret.
type input struct {
	files map[string]string
	env   string
	flags Layer
	want  string
}

func inFile(content, want string) input {
	return input{files: map[string]string{"d/a.json": content}, want: want}
}

func checkInputs(t *testing.T, inputs ...input) {
	t.Helper()
	for _, in := range inputs {
		t.Chdir(t.TempDir())
		for _, dir := range []string{"d", "d/sub"} {
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		for path, content := range in.files {
			testutil.WriteFile(t, filepath.FromSlash(path), content)
		}
		name, value, _ := strings.Cut(in.env, "=")
		getenv := func(n string) string { return map[string]string{name: value}[n] }
		env, envErr := FromEnv(getenv)
		c, err := Load([]string{"d"}, env.Values, in.flags)
		_, secretErr := (&Secrets{Env: getenv}).Fill(&c)
		if err != nil || envErr != nil || secretErr != nil {
			t.Fatalf("%+v: %v, %v, %v", in, err, envErr, secretErr)
		}
		c.Normalize()
		got := strings.Join(append(c.EnvWarnings([]string{in.env}), textsOf(c.InputWarnings())...), "\n")
		if !strings.Contains(got, in.want) || (in.want == "" && got != "") || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: got %q", in, got)
		}
	}
}

func TestIgnoredTextOfFilesCausesWarnings(t *testing.T) {
	checkInputs(t,
		inFile(`{"tags": {"role": "web"}}, "encrypt_key": "hunter2"}`, "line 1, column 26 (with 'encrypt_key'), because it comes after the end of the JSON object; look for an extra }"),
		inFile("{}\r\n\r\n {\"rpc_auth\": \"hunter2\"}\r\n", "line 3, column 2 (with 'rpc_auth'), because it comes after the end of the JSON object; put all keys into one"),
		inFile(`null hunter2`, "line 1, column 6, because"),
		inFile("{\"rpc_auth\": \"hunter2\",\n\"rpc_auth\": \"x\"}", `line 2: "rpc_auth" appears more than once`),
		inFile(`{"tags": {"a": "1", "a": "2"}}`, `"a" appears more than once`),
		inFile(`{"tags": {`+strings.Repeat(`"a": "1", `, 1000)+`"a": "2"}}`, "990 more warnings"),
		inFile(`{"protocol": 4.5}`, `ignoring the fractional part of "protocol"`),
		inFile(`{"tags": {"bind": "x", "empty": "", "size": "5\""}, "bind": "127.0.0.1", "retry_join": [], "role": ""}`+"\n\n", ""),
		input{files: map[string]string{"d/serf.conf": "", "d/a.json": "{}"}, want: "serf.conf, because only *.json"},
		input{files: map[string]string{"d/B.JSON": "", "d/a.json": "{}"}, want: "B.JSON"},
		input{files: map[string]string{"d/serf.json.example": ""}},
		input{files: map[string]string{"d/config": ""}, want: "config, because"},
		input{files: map[string]string{"d/sub/a.json": "{}"}, want: "subdirectories are not read"},
		input{files: map[string]string{"d/gossip.key": "", "d/a.json.example": "", "d/tokens.conf": "read ci hunter2", "d/.a.yaml": "",
			"d/a.json": `{"auth_tokens_file": "d/tokens.conf"}`}},
		input{files: map[string]string{"tags": `{"a": "1", "a": "2 "}`}, flags: Layer{"tags_file": "tags"}, want: `"a" appears more than once`},
		input{files: map[string]string{"token": "# ci\nhunter2\n"}, flags: Layer{"rpc_auth_file": "token"}, want: "has several lines"},
		input{files: map[string]string{"token": `"hunter2"`}, flags: Layer{"rpc_auth_file": "token"}, want: "in quotation marks"},
		input{files: map[string]string{"list": "a\n\nhunter2,b\n"}, flags: Layer{"retry_join": []string{"file:list"}}, want: "line 3 is invalid: it seems"},
		input{files: map[string]string{"list": "dns+hunter2\n"}, flags: Layer{"retry_join": []string{"file:list"}}, want: "cannot contain other lists"},
	)
}

func TestValuesWithoutEffectCauseWarnings(t *testing.T) {
	printed, _ := Default().MarshalJSONFile()
	checkInputs(t,
		inFile(string(printed), ""),
		inFile(`{"encrypt_key": ""}`, "ignoring 'encrypt_key' (-encrypt) because it is empty"),
		inFile(`{"reconnect_timeout": "0s"}`, `ignoring the value "0s" of 'reconnect_timeout' (-reconnect-timeout), which means "not set", so "24h0m0s" applies`),
		inFile(`{"protocol": -1}`, `so "5" applies`),
		inFile(`{"restart_grace": "0s", "retry_max_attempts": 0}`, ""),
		input{files: map[string]string{"d/a.json": `{"retry_join": ["a"]}`, "d/b.json": `{"retry_join": []}`}, want: "lists are appended"},
		inFile(`{"role": "db", "tags": {"role": "web"}}`, `ignoring the tag role="web"`),
		inFile(`{"dns_ttl": "1s"}`, "'dns_ttl' (-dns-ttl) has no effect without 'dns_addr'"),
		inFile(`{"replay_on_join": true}`, ""), // it also applies when a member joins this agent
		inFile(`{"event_handlers": ["user:deploy="]}`, `contains "user:deploy=", which does not specify a script`),
		inFile(`{"http_tls_client_ca": "ca"}`, "without 'http_addr'"),
		inFile(`{"rpc_socket_uids": ["0"]}`, "without a unix:// address"),
		inFile(`{"retry_max_attempts": 3, "start_join": ["a"]}`, "without 'retry_join'"),
		inFile(`{"cluster_label_mode": "send"}`, "without 'cluster_label'"),
		inFile(`{"encrypt_cipher": "xchacha20-poly1305"}`, "without an encryption key"),
		inFile(`{"node_name": "$(POD_NAME)"}`, "'node_name' (-node) contains an unexpanded variable"),
		inFile(`{"cluster_label": "prod\u200b"}`, "invisible character"),
		inFile(`{"node_name": "\u001b[1mweb\u0000"}`, "invisible character"),
		inFile(`{"node_name": "👨\u200d🎨", "tags": {"price": "$5"}}`, ""),
		inFile(`{"snapshot_path": "~/snapshot"}`, "begins with ~"),
		inFile(`{"rpc_auth": "$hunter2"}`, ""),
		inFile(`{"http_addr": ":1", "http_hosts": ["serf.example.com:7380"]}`, `only the host name is compared; write "serf.example.com"`),
		inFile(`{"http_addr": ":1", "http_hosts": ["https://a.example/"]}`, `write "a.example"`),
		inFile(`{"http_addr": ":1", "http_hosts": ["*.example.com", "A.example", "*"]}`, ""),
	)
}

func TestImpossibleValuesGetTheirDefaults(t *testing.T) {
	checkInputs(t,
		inFile(`{"reconnect_timeout": "-1s"}`, `ignoring the value "-1s" of 'reconnect_timeout' (-reconnect-timeout), because it is negative`),
		inFile(`{"retry_join": ["a"], "retry_max_attempts": -1}`, "use 0 for no limit"),
		inFile(`{"statsd_addr": "127.0.0.1"}`, "as in HOST:8125"),
		inFile(`{"query_size_limit": 1e12}`, ""),
		input{files: map[string]string{"tokens": "# none\n\n"}, flags: Layer{"auth_tokens_file": "tokens"}, want: "does not contain any tokens yet"},
		input{files: map[string]string{"tokens": "read ci hunter2\n"}, flags: Layer{"auth_tokens_file": "tokens"}},
	)
}

func TestMistakesInVariablesCauseWarnings(t *testing.T) {
	for env, want := range map[string]string{
		`SERF_AGENT_TAGS="role=web,dc=east"`: "SERF_AGENT_TAGS is in quotation marks",
		`SERF_AGENT_RPC_AUTH='hunter2'`:      "SERF_AGENT_RPC_AUTH is in quotation marks",
		`SERF_AGENT_TAGS=role = web`:         `the tag name "role " begins or ends with a space`,
		`SERF_AGENT_TAGS=role="web"`:         `the tag "role" is in quotation marks`,
		`SERF_AGENT_TAGS=role=web dc=east`:   `several tags in the value of "role"`,
		`SERF_AGENT_TAGS=role=web,role=db`:   `sets "role" more than once`,
		`SERF_AGENT_NODE_NAME=web1 # unique`: "seems to end with a comment",
		`SERF_RETRY_JOIN=a`:                  "did you mean SERF_AGENT_RETRY_JOIN?",
		`serf_agent_bind=a`:                  "did you mean SERF_AGENT_BIND?",

		`SERF_AGENT_RETRY_JOIN=exec:/bin/list --filters Name=role,hunter2`: "which ends the command; write a JSON array",
		`SERF_AGENT_RETRY_JOIN=exec:/bin/list a,Values=hunter2`:            `"Values=..." is invalid`,
		`SERF_AGENT_RETRY_JOIN=["exec:/bin/list a,b", "c"]`:                "",
		`SERF_AGENT_RETRY_JOIN=exec:/bin/list web,10.0.0.1,dns+a`:          "",
		`SERF_AGENT_TAGS={"dn": "ou=a,dc=b"}`:                              "",
		`SERF_RPC_ADDR=127.0.0.1:1`:                                        "",
	} {
		checkInputs(t, input{env: env, want: want})
	}
}

// The commands set the default node name before they ask for warnings.
func TestIgnoredVariableForTheNodeNameCausesAWarning(t *testing.T) {
	defaults := Default()
	if err := defaults.SetDefaultNodeName(); err != nil {
		t.Fatal(err)
	}
	host, other := defaults.NodeName, defaults.NodeName+"-2"
	for _, tt := range []struct {
		variable, nodeName string
		warnings           int
	}{
		{"SERF_NODE_NAME=" + other, host, 1},
		{"serf_agent_node_name=" + other, host, 1},
		// A start script has passed the variable as -node.
		{"SERF_NODE_NAME=" + other, other, 0},
		{"SERF_NODE_NAME=" + host, host, 0},
	} {
		c := Default().Merge(Layer{"node_name": tt.nodeName})
		if got := c.EnvWarnings([]string{tt.variable}); len(got) != tt.warnings {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

// The default of leave_timeout depends on the profile and on gossip_interval.
func TestIgnoredVariableForTheLeaveTimeoutCausesAWarning(t *testing.T) {
	for _, tt := range []struct {
		layer    Layer
		value    string
		warnings int
	}{
		{Layer{}, "20s", 1},
		{Layer{"profile": "wan"}, "20s", 1},
		{Layer{"gossip_interval": time.Second}, "20s", 1},
		// A start script has passed the variable as -leave-timeout.
		{Layer{"profile": "wan", "leave_timeout": 20 * time.Second}, "20s", 0},
		{Layer{"profile": "wan", "leave_timeout": 8 * time.Second}, "8s", 0},
		{Layer{"profile": "wan", "leave_timeout": 3 * time.Second}, "3s", 0},
	} {
		got := Default().Merge(tt.layer).EnvWarnings([]string{"SERF_LEAVE_TIMEOUT=" + tt.value})
		if len(got) != tt.warnings {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestVariablesNamedAfterFlagsCauseWarnings(t *testing.T) {
	keyring := map[string]string{"keyring": "[]"}
	checkInputs(t,
		input{env: "SERF_ENCRYPT=hunter2", want: "variable SERF_ENCRYPT; did you mean SERF_AGENT_ENCRYPT_KEY?"},
		input{env: "SERF_ENCRYPT=hunter2", flags: Layer{"keyring_file": "keyring"}, want: "SERF_AGENT_ENCRYPT_KEY?"},
		input{env: "SERF_ENCRYPT_FILE=key", want: "SERF_AGENT_ENCRYPT_KEY_FILE?"},
		input{env: "SERF_JOIN=10.0.0.1", want: "variable SERF_JOIN; did you mean SERF_AGENT_START_JOIN?"},
		input{env: "SERF_JOIN=10.0.0.1", flags: Layer{"retry_join": []string{"10.0.0.2"}}, want: "SERF_AGENT_START_JOIN?"},
		input{env: "SERF_JOIN=serf", want: "SERF_AGENT_START_JOIN?"},
		input{env: "SERF_ENABLE_COMPRESSION=no", want: "SERF_AGENT_ENABLE_COMPRESSION?"},
		input{env: "SERF_NODE=web1", want: "SERF_AGENT_NODE_NAME?"},
		input{env: "SERF_DISABLE_COMPRESSION=true", want: "SERF_AGENT_ENABLE_COMPRESSION? It takes the opposite"},
		input{env: "SERF_JOIN=10.0.0.11", flags: Layer{"retry_join": []string{"10.0.0.1"}}, want: "SERF_AGENT_START_JOIN?"},
		input{env: "SERF_TAG=role=web", want: "SERF_AGENT_TAGS?"},

		// A start script has passed the variable on.
		input{env: "SERF_ENCRYPT=hunter2", flags: Layer{"encrypt_key": "hunter2"}},
		input{env: "SERF_ENCRYPT=hunter2", files: map[string]string{"key": "hunter2"}, flags: Layer{"encrypt_key_file": "key"}},
		input{env: "SERF_ENCRYPT=hunter2", files: keyring, flags: Layer{"keyring_file": "keyring"}},
		input{env: "SERF_JOIN=10.0.0.1", flags: Layer{"start_join": []string{"10.0.0.1"}}},
		input{env: "SERF_JOIN=10.0.0.1", flags: Layer{"retry_join": []string{"10.0.0.1:7946"}}},
		input{env: "SERF_JOIN=10.0.0.1 10.0.0.2", flags: Layer{"retry_join": []string{"10.0.0.1", "10.0.0.2"}}},
		input{env: "SERF_SYSLOG=false"},
		input{env: "SERF_ENCRYPT=false"},
		input{env: "SERF_ENCRYPT=no"},
		input{env: "SERF_JOIN=false"},
		input{env: "SERF_JOIN=0"},
		input{env: "SERF_SYSLOG=No"},
		input{env: "SERF_DISCOVER=off"},
		input{env: "SERF_JOIN=serf", flags: Layer{"retry_join": []string{"10.0.0.2:7946"}}},
		input{env: "SERF_TAG=0.8.2"},
		input{env: "SERF_DISABLE_COMPRESSION=false"},
		input{env: "SERF_PROFILE=lan", flags: Layer{"profile": "lan"}},
	)
}

func TestOldProtocolCausesAWarning(t *testing.T) {
	checkInputs(t,
		inFile(`{"protocol": 2}`, "is 2, so this agent announces only the role tag and cannot send queries"),
		inFile(`{"protocol": 3}`, "is 3, so this agent cannot send queries"),
		inFile(`{"protocol": 4}`, ""),
		inFile(`{"protocol": 1}`, ""), // the start fails
	)
}

func TestImpossibleJoinAddressesCauseWarnings(t *testing.T) {
	for addr, want := range map[string]string{
		"10.0.0.2,10.0.0.3": "several addresses", "a b": "several addresses", "a:1;b:1": "several addresses", "a:1,b:1": "several addresses",
		`"a"`: "quotation marks", "dns+serf.$(NAMESPACE).svc": "variable", "srv+${NAME}": "variable", "{{ seed }}": "variable",
		"dnssrvnoa+a": "prefix is unknown", "DNS+a": "prefix is unknown", "10.0.0.0/24": "a network", "10.0.0.256": "four numbers",
		"010.0.0.1": "four numbers", "7946": "four numbers", " a": "space", "a\u200b": "invisible", "serf..svc": "is missing",
		"root@a": "not allowed in host names", "a:1:2": "not an IPv6 address", "provider=aws secret_access_key=hunter2": "use exec:",
		`provider=k8s label_selector="app=serf"`: "use exec:", "provider=aws secret_access_key=hunter2/a": "use exec:",
		"provider=aws region=${REGION}": "use exec:", "a=1/b": "", "$(SEED=a)": "variable",
		"exec:list hunter2 | head": "without a shell", "exec:list --tag='hunter2 b'": "quotes that do not enclose",

		"a_b.example.": "", "n 1/a:5": "", "[fe80::1%eth0]:7": "", "::1": "", "dns+[::1]:7": "", "srv+_serf._tcp.a": "", "drucker-büro.local": "",
		"file:/a b,c": "", "exec:list --format={{.IP}} a=b,c": "", "3com": "",
	} {
		checkInputs(t, input{flags: Layer{"retry_join": []string{addr}}, want: want})
	}
}

func TestAddressTemplateLeadsToTheInterface(t *testing.T) {
	checkInputs(t,
		input{flags: Layer{"bind": `{{ GetInterfaceIP "eth0" }}`}, want: "(-iface)"},
		input{flags: Layer{"advertise": "{{GetPrivateIP}}:7946"}, want: "(-iface)"},
		input{flags: Layer{"bind": "{{ ansible_host }}"}, want: "replace it with its value"},
	)
}
