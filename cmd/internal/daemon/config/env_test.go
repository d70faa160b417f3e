package config

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// variables returns the environment of a test.
func variables(values map[string]string) func(string) string {
	return func(name string) string { return values[name] }
}

func TestEveryKeyHasVariable(t *testing.T) {
	for _, k := range keys {
		if k.secret {
			continue
		}
		c := Default()
		var text string
		switch v := k.field(&c).(type) {
		case *string:
			*v, text = "x y", "x y"
		case *int:
			*v, text = 7, "7"
		case *bool:
			*v = !*v
			text = fmt.Sprint(*v)
		case *time.Duration:
			*v, text = 90*time.Second, "1m30s"
		case *[]string:
			*v, text = []string{"a", "b"}, "a\nb"
		case *map[string]string:
			*v, text = map[string]string{"a": "b=c", "d": ""}, "a=b=c,d="
		}
		if k.name == "gossip_interval" {
			c.LeaveTimeout = c.defaultLeaveTimeout()
		}
		env, err := FromEnv(variables(map[string]string{k.variable(): text}))
		if got := changed(Default().Merge(env.Values), c); err != nil || len(got) > 0 {
			t.Errorf("%s=%s: got %v, %v", k.variable(), text, env.Values, err)
		}
	}
}

// Kubernetes creates variables such as SERF_AGENT_PORT for a Service called serf-agent. They must
// never be taken for settings.
func TestVariablesDoNotCollide(t *testing.T) {
	seen := make(map[string]bool)
	for _, name := range Variables() {
		if seen[name] {
			t.Errorf("two keys have the variable %s", name)
		}
		seen[name] = true
		for _, value := range []string{"10.96.0.7", "7946", "tcp://10.96.0.7:7946"} {
			if ofKubernetes().MatchString(strings.TrimPrefix(name, EnvPrefix) + "=" + value) {
				t.Errorf("Kubernetes can set %s; rename the key", name)
			}
		}
	}
	for _, k := range keys {
		if k.env != "" && k.env != k.variable() {
			t.Errorf("%s is not the variable of %s", k.env, k.name)
		}
	}
}

func TestUnknownVariablesGetSuggestion(t *testing.T) {
	const unknown = `ignoring unknown environment variable "SERF_AGENT_`
	for v, want := range map[string]string{
		"SERF_AGENT_RETRY_JION=a":                      unknown + `RETRY_JION"; did you mean SERF_AGENT_RETRY_JOIN?`,
		"SERF_AGENT_NODE=a":                            unknown + `NODE"; did you mean SERF_AGENT_NODE_NAME?`,
		"SERF_AGENT_RETRY_MAX=1":                       unknown + `RETRY_MAX"; did you mean SERF_AGENT_RETRY_MAX_ATTEMPTS?`,
		"SERF_AGENT_MDNS_IFACE=a":                      unknown + `MDNS_IFACE"; did you mean SERF_AGENT_MDNS_INTERFACE?`,
		"SERF_AGENT_CONFIG_FILES=a":                    unknown + `CONFIG_FILES"; did you mean SERF_AGENT_CONFIG_FILE?`,
		"SERF_AGENT_PORT=7946":                         unknown + `PORT"; did you mean SERF_AGENT_BIND?`,
		"SERF_AGENT_BOGUS=a":                           unknown + `BOGUS"`,
		"SERF_AGENT_A\x1b[2J=a":                        unknown + `A\x1b[2J"`,
		"SERF_AGENT_BOGUS=":                            "",
		"SERF_AGENT_BIND=a":                            "",
		"SERF_AGENT_ENCRYPT_KEY=a":                     "",
		"SERF_AGENT_CONFIG_DIR=a":                      "",
		"SERF_EVENT=user":                              "",
		"HOME=/":                                       "",
		"SERF_AGENT_SERVICE_HOST=::1":                  "",
		"SERF_AGENT_SERVICE_PORT=7946":                 "",
		"SERF_AGENT_SERVICE_PORT_RPC=1":                "",
		"SERF_AGENT_PORT=tcp://10.0.0.1:7946":          "",
		"SERF_AGENT_PORT_7946_UDP=udp://10.0.0.1:7946": "",
		"SERF_AGENT_PORT_7946_TCP_PROTO=tcp":           "",
		"SERF_AGENT_PORT_7946_TCP_PORT=7946":           "",
		"SERF_AGENT_PORT_7946_TCP_ADDR=10.0.0.1":       "",
		// Of the Service serf-agent-headless.
		"SERF_AGENT_HEADLESS_PORT=tcp://10.0.0.1:7946":     "",
		"SERF_AGENT_HEADLESS_SERVICE_PORT_GOSSIP_UDP=7946": "",
	} {
		if got := strings.Join(UnknownVariables([]string{v}), "\n"); got != want {
			t.Errorf("%q: got %s, want %s", v, got, want)
		}
	}
}

func TestListsInVariables(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		want       []string
	}{
		{"RETRY_JOIN", "dns+serf,10.0.0.2", []string{"dns+serf", "10.0.0.2"}},
		{"RETRY_JOIN", " dns+serf , ,10.0.0.2,\n", []string{"dns+serf", "10.0.0.2"}},
		{"RETRY_JOIN", "[::1]:7946,[::2]", []string{"[::1]:7946", "[::2]"}},
		{"RETRY_JOIN", `["exec:/bin/x a,b", "[::1]"]`, []string{"exec:/bin/x a,b", "[::1]"}},
		{"RETRY_JOIN", "exec:/bin/x a,b\n10.0.0.2,10.0.0.3\n", []string{"exec:/bin/x a,b", "10.0.0.2", "10.0.0.3"}},
		{"RETRY_JOIN", "exec:/bin/x a,b\n", []string{"exec:/bin/x a,b"}},
		{"RETRY_JOIN", "exec:/bin/x a,10.0.0.2", []string{"exec:/bin/x a", "10.0.0.2"}},
		{"RETRY_JOIN", "[]", []string{}},
		{"EVENT_HANDLERS", "member-join,member-leave=a b,c\nuser:x=d\n", []string{"member-join,member-leave=a b,c", "user:x=d"}},
		{"EVENT_HANDLERS", `["a,b=c"]`, []string{"a,b=c"}},
	} {
		env, err := FromEnv(variables(map[string]string{EnvPrefix + tt.name: tt.text}))
		if got := env.Values[strings.ToLower(tt.name)]; err != nil || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s=%q: got %q, %v, want %q", tt.name, tt.text, got, err, tt.want)
		}
	}
	env, err := FromEnv(variables(map[string]string{EnvPrefix + "TAGS": `{"a": "b,c", "d": "e"}`}))
	if want := map[string]string{"a": "b,c", "d": "e"}; err != nil || !reflect.DeepEqual(env.Values["tags"], want) {
		t.Errorf("got %v, %v, want %v", env.Values, err, want)
	}
}

func TestInvalidVariablesAreNamed(t *testing.T) {
	_, err := FromEnv(variables(map[string]string{
		"SERF_AGENT_CONFIG_DIR": `["a`, "SERF_AGENT_PROTOCOL": "five", "SERF_AGENT_REPLAY_ON_JOIN": "yes", "SERF_AGENT_RETRY_INTERVAL": "5",
		"SERF_AGENT_RETRY_JOIN": `["a", 1]`, "SERF_AGENT_TAGS": "web",
	}))
	const start = "invalid environment variable SERF_AGENT_"
	want := []string{
		start + "CONFIG_DIR: want a JSON array of strings: unexpected end of JSON input",
		start + `TAGS: Invalid tag: 'web'; want key=value,key=value or {"key": "value"}`,
		start + `PROTOCOL: "five" is not a number`,
		start + "RETRY_JOIN: want a JSON array of strings: json: cannot unmarshal number into Go value of type string",
		start + `RETRY_INTERVAL: "5" is not a duration such as 500ms, 30s or 1h30m`,
		start + `REPLAY_ON_JOIN: "yes" is neither true nor false`,
	}
	if got := strings.Split(fmt.Sprint(err), "\n"); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestEnvironmentIsBetweenFilesAndFlags(t *testing.T) {
	dir := files(t, map[string]string{
		"a.json": `{"bind":"file","node_name":"file","profile":"wan","start_join":["file"],"tags":{"a":"file","b":"file","c":"file"},
			"leave_on_terminate":true}`,
	})
	env, err := FromEnv(variables(map[string]string{
		"SERF_AGENT_CONFIG_FILE": dir + "/a.json", "SERF_AGENT_BIND": "env", "SERF_AGENT_NODE_NAME": "env", "SERF_AGENT_PROFILE": "",
		"SERF_AGENT_START_JOIN": "env", "SERF_AGENT_TAGS": "a=env,b=env", "SERF_AGENT_LEAVE_ON_TERMINATE": "0",
	}))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Load(env.Paths, env.Values, Layer{"bind": "flag", "start_join": []string{"flag"}, "tags": map[string]string{"a": "flag"}})
	if err != nil {
		t.Fatal(err)
	}
	got, _ := json.Marshal([]any{c.Bind, c.NodeName, c.Profile, c.StartJoin, c.Tags, c.LeaveOnTerminate})
	if want := `["flag","env","wan",["file","env","flag"],{"a":"flag","b":"env","c":"file"},false]`; string(got) != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDifferentKeysInBothVariablesAreRejected(t *testing.T) {
	const key, other = "MDEyMzQ1Njc4OWFiY2RlZg==", "ZmVkY2JhOTg3NjU0MzIxMA=="
	for old, want := range map[string]string{
		"": "", key: "", "none": "",
		other: "the environment variables SERF_AGENT_ENCRYPT_KEY and SERF_ENCRYPT_KEY contain different keys: remove one of them",
	} {
		s := Secrets{Env: variables(map[string]string{"SERF_AGENT_ENCRYPT_KEY": key, "SERF_ENCRYPT_KEY": old})}
		if _, err := s.Fill(new(Config)); errText(err) != want {
			t.Errorf("%q: got %v, want %q", old, err, want)
		}
	}
}

// The part after the comma would be logged as an address of its own.
func TestQuotedSettingOfACloudIsNotSplit(t *testing.T) {
	for text, want := range map[string][]string{
		`a,provider=do api_token="X a,b:c,d",e`: {"a", `provider=do api_token="X a,b:c,d"`, "e"},
		`provider=do api_token='a,b'`:           {`provider=do api_token='a,b'`},
		`provider=do api_token="a",e`:           {`provider=do api_token="a"`, "e"},
		`provider=do api_token="a,e`:            {`provider=do api_token="a`, "e"},
	} {
		got, err := keyNamed("retry_join").parse(text)
		if list, _ := got.([]string); err != nil || !slices.Equal(list, want) {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
}
