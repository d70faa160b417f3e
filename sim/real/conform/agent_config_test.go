//go:build real

package conform

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func agentChecks() []check {
	return slices.Concat(startErrorChecks(), configErrorChecks(), configChecks, bannerChecks, logChecks, joinFlagChecks, signalChecks,
		fileChecks, snapshotChecks, rememberChecks, reloadChecks, telemetryChecks)
}

// failStart runs an agent that must not start and returns its output.
func (t *trial) failStart(args ...string) result {
	ip := freeAddress()
	r := t.run(slices.Concat([]string{"agent", "-node=n1", "-bind=" + ip, "-rpc-addr=" + ip + ":7373"}, args)...)
	t.equal("exit status", r.status, 1)
	return r
}

// file writes a file in the directory of the check and returns its path.
func (t *trial) file(name, content string) string {
	path := filepath.Join(t.dir, name)
	t.must(os.MkdirAll(filepath.Dir(path), 0o700), "make a directory")
	t.must(os.WriteFile(path, []byte(content), 0o600), "write a file")
	return path
}

// startErrorChecks has a check for each flag value that prevents the start. MISSING stands for a
// directory that does not exist.
func startErrorChecks() []check {
	var checks []check
	for _, c := range []struct {
		at, name string
		args     []string
		want     string
	}{
		{"3", "bad-tag", []string{"-tag", "foo"}, "==> Error: Invalid tag: 'foo'\n"},
		{"2", "tag-without-key", []string{"-tag", "=x"}, "==> Error: Invalid tag: '=x'\n"},
		{"3", "duration-without-unit", []string{"-retry-interval=5"}, `==> Error: time: missing unit in duration "5"` + "\n"},
		{"3", "duration-with-unknown-unit", []string{"-retry-interval=5x"}, `==> Error: time: unknown unit "x" in duration "5x"` + "\n"},
		{"3", "invalid-duration", []string{"-broadcast-timeout=x"}, `==> Error: time: invalid duration "x"` + "\n"},
		{"3", "handler-filter", []string{"-event-handler", "bogus=true"}, "==> Invalid event script: Event 'bogus' invoking 'true'"},
		{"8", "handler-filter-with-blank", []string{"-event-handler", "member-join, member-leave=true"}, "==> Invalid event script: Event ' member-leave' invoking 'true'"},
		{"3", "interface", []string{"-iface=nope0"}, "==> Invalid network interface: route ip+net: no such network interface\n"},
		{"3", "log-level", []string{"-log-level=foo"}, "==> Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]\n"},
		{"3", "bind-port", []string{"-bind=127.0.0.1:99999"}, "==> Invalid bind address: address 99999: invalid port\n"},
		{"2", "bind-bare-ipv6", []string{"-bind=::1"}, "==> Invalid bind address: address ::1: too many colons in address"},
		{"3", "advertise", []string{"-advertise=127.0.0.1:99999"}, "==> Invalid advertise address: "},
		{"3", "key-not-base64", []string{"-encrypt=!!"}, "==> Invalid encryption key: illegal base64 data at input byte 0\n"},
		{"3", "profile", []string{"-profile=moon"}, "==> Unknown profile: moon\n"},
		{"3", "protocol-too-low", []string{"-protocol=1"}, "==> Failed to start the Serf agent: Error creating Serf: Protocol version '1' too low. Must be in range: [2, 5]\n"},
		{"3", "protocol-too-high", []string{"-protocol=6"}, "==> Failed to start the Serf agent: Error creating Serf: Protocol version '6' too high. Must be in range: [2, 5]\n"},
		{"3", "tags-too-long", []string{"-tag", "k=" + strings.Repeat("x", 600)}, "==> Failed to start the Serf agent: Error creating Serf: Encoded length of tags exceeds limit of 512 bytes\n"},
		{"3", "key-size", []string{"-encrypt=AAAA"}, "==> Failed to start the Serf agent: Error creating Serf: Failed to create memberlist: key size must be 16, 24 or 32 bytes\n"},
		{"3", "snapshot", []string{"-snapshot=MISSING/snap"}, "==> Failed to start the Serf agent: Error creating Serf: Failed to setup snapshot: failed to open snapshot: open MISSING/snap: no such file or directory\n"},
		{"3", "keyring-missing", []string{"-keyring-file=MISSING/ring"}, "==> Failed to setup the Serf agent: stat MISSING/ring: no such file or directory\n"},
		{"3", "config-missing", []string{"-config-file=MISSING/c.json"}, "==> Error reading 'MISSING/c.json': open MISSING/c.json: no such file or directory\n"},
		{"3", "config-dir-missing", []string{"-config-dir=MISSING"}, "==> Error reading 'MISSING': open MISSING: no such file or directory\n"},
	} {
		given := words(c.args)
		if strings.Contains(given, "MISSING") {
			given += ", where MISSING is a directory that does not exist"
		}
		checks = append(checks, check{c.at, "error-" + c.name, dropIn, inStartErrors,
			fmt.Sprintf("With %s, the agent prints %q and exits with 1.", given, strings.TrimSpace(c.want)), func(t *trial) {
				expand := strings.NewReplacer("MISSING", filepath.Join(t.dir, "missing")).Replace
				var args []string
				for _, arg := range c.args {
					args = append(args, expand(arg))
				}
				t.contains("stdout", t.failStart(args...).stdout, expand(c.want))
			}})
	}
	return append(checks, check{"3", "error-port-in-use", dropIn, inStartMessages,
		`If its gossip port is in use, the agent prints "failed to start TCP listener" with the reason, and exits with 1.`, func(t *trial) {
			a := t.sharedAgent()
			r := t.failStart("-bind=" + a.ip)
			t.contains("stdout", r.stdout, `failed to start TCP listener on "`+a.ip+`" port 7946: listen tcp `+a.ip+":7946: bind: address already in use\n")
		}}, check{"3", "error-rpc-port-in-use", dropIn, inStartMessages,
		`If its RPC port is in use, the agent prints "Error starting RPC listener" with the reason, and exits with 1.`, func(t *trial) {
			a := t.sharedAgent()
			r := t.failStart("-rpc-addr=" + a.RPC)
			t.contains("stdout", r.stdout, "==> Error starting RPC listener: listen tcp "+a.RPC+": bind: address already in use\n")
		}}, check{"3", "error-tags-and-tags-file", dropIn, inStartErrors,
		`With both -tag and -tags-file, the agent prints "Tags config not allowed while using tag files" and exits with 1.`, func(t *trial) {
			r := t.failStart("-tag", "a=b", "-tags-file="+filepath.Join(t.dir, "tags"))
			t.contains("stdout", r.stdout, "==> Failed to setup the Serf agent: Tags config not allowed while using tag files\n")
		}}, check{"3", "error-tags-file-undecodable", dropIn, inStartErrors,
		`If the tags file is not a JSON object, the agent prints "Failed to decode tags file" and exits with 1.`, func(t *trial) {
			t.contains("stdout", t.failStart("-tags-file="+t.file("tags", "[]")).stdout, "==> Failed to setup the Serf agent: Failed to decode tags file: ")
		}}, check{"3", "error-key-and-keyring", dropIn, inStartMessages,
		`With -encrypt and a keyring file that lacks its key, the agent prints "Encryption key not allowed while using a keyring" and exits with 1.`, func(t *trial) {
			r := t.failStart("-encrypt="+keyText(key2), "-keyring-file="+t.keyringFile(key1))
			t.contains("stdout", r.stdout, "==> Failed to setup the Serf agent: Encryption key not allowed while using a keyring\n")
		}}, check{"3", "error-keyring-undecodable", dropIn, inStartErrors,
		`If the keyring file is not a JSON list, the agent prints "Failed to decode keyring file" and exits with 1.`, func(t *trial) {
			t.contains("stdout", t.failStart("-keyring-file="+t.file("ring", "{}")).stdout, "==> Failed to setup the Serf agent: Failed to decode keyring file: ")
		}}, check{"3", "error-keyring-key-undecodable", dropIn, inStartErrors,
		`If a key in the keyring file is not base64, the agent prints "Failed to decode key from keyring" and exits with 1.`, func(t *trial) {
			t.contains("stdout", t.failStart("-keyring-file="+t.file("ring", `["!!"]`)).stdout, "==> Failed to setup the Serf agent: Failed to decode key from keyring: ")
		}}, check{"3", "error-keyring-empty", dropIn, inStartErrors,
		`If the keyring file is an empty list, the agent prints "Keyring file contains no keys" and exits with 1.`, func(t *trial) {
			t.contains("stdout", t.failStart("-keyring-file="+t.file("ring", `[]`)).stdout, "==> Failed to setup the Serf agent: Keyring file contains no keys\n")
		}}, check{"3", "error-keyring-key-size", dropIn, inStartErrors,
		`If a key in the keyring file has 3 bytes, the agent prints "Failed to restore keyring" and exits with 1.`, func(t *trial) {
			t.contains("stdout", t.failStart("-keyring-file="+t.file("ring", `["AAAA"]`)).stdout, "==> Failed to setup the Serf agent: Failed to restore keyring: key size must be 16, 24 or 32 bytes\n")
		}})
}

// configErrorChecks has a check for each kind of error in a configuration file.
func configErrorChecks() []check {
	problem := "decoding failed due to the following error(s):"
	var checks []check
	for _, c := range []struct{ name, content, first, line string }{
		{"cut-off", `{`, "unexpected EOF", ""},
		{"empty", ``, "EOF", ""},
		{"trailing-comma", `{"bind": "x",}`, "invalid character '}' looking for beginning of object key string", ""},
		{"array", `[]`, `'' expected a map`, ""},
		{"string", `"x"`, `'' expected a map`, ""},
		{"duration-unit", `{"retry_interval": "30"}`, `time: missing unit in duration "30"`, ""},
		{"duration", `{"reconnect_interval": "x"}`, `time: invalid duration "x"`, ""},
		{"tag-array", `{"tags": {"role": ["a"]}}`, problem, "'tags[role]' expected type 'string', got unconvertible type '[]interface {}'"},
		{"tag-number", `{"tags": {"role": 1}}`, problem, "'tags[role]' expected type 'string', got unconvertible type 'float64'"},
		{"string-number", `{"bind": 1}`, problem, "'bind' expected type 'string', got unconvertible type 'float64'"},
		{"number-string", `{"protocol": "5"}`, problem, "'protocol' expected type 'int', got unconvertible type 'string'"},
		{"bool-string", `{"leave_on_terminate": "yes"}`, problem, "'leave_on_terminate' expected type 'bool', got unconvertible type 'string'"},
		{"array-string", `{"retry_join": "x"}`, problem, "'retry_join'"},
		{"handler-number", `{"event_handlers": [1]}`, problem, "'event_handlers[0]' expected type 'string', got unconvertible type 'float64'"},
		{"unknown-key", `{"bogus": 1}`, problem, "invalid keys: bogus"},
		{"unknown-keys", `{"bogus": 1, "also": 2}`, problem, "invalid keys: also, bogus"},
		{"unknown-mdns-key", `{"mdns": {"foo": 1}}`, problem, "'mdns' has invalid keys: foo"},
	} {
		checks = append(checks, check{"3", "config-" + c.name, dropIn, inStartErrors,
			fmt.Sprintf("With the configuration file '%s', the agent prints %q and exits with 1.", c.content,
				strings.TrimSpace("Error decoding 'PATH': "+c.first+" "+c.line)), func(t *trial) {
				file := t.file("c.json", c.content)
				r := t.failStart("-config-file=" + file)
				t.contains("stdout", r.stdout, "==> Error decoding '"+file+"': "+c.first)
				t.contains("stdout", r.stdout, c.line)
			}})
	}
	return checks
}

// shownTags starts an agent with arguments and returns its tags.
func (t *trial) shownTags(args ...string) map[string]string {
	m, _ := t.agent(args...).member("n1")
	return m.Tags
}

var configChecks = []check{
	{"3", "errors-name-the-field", dropIn, inStartErrors,
		"The error for a tag of the wrong type names the file, and the field as 'tags[role]'.", func(t *trial) {
			file := t.file("c.json", `{"tags": {"role": ["a"]}}`)
			r := t.failStart("-config-file=" + file)
			t.contains("stdout", r.stdout, "==> Error decoding '"+file+"': ")
			t.contains("stdout", r.stdout, "'tags[role]' expected type 'string', got unconvertible type '[]interface {}'")
		}},
	{"3", "every-key-is-accepted", dropIn, inConfigKeys,
		"The agent starts with a file that sets the configuration keys of HashiCorp Serf 0.10.", func(t *trial) {
			t.start(setup{config: `{"node_name": "x", "disable_coordinates": false, "tags": {"a": "b"}, "log_level": "debug", "rpc_auth": "",
			"protocol": 5, "replay_on_join": true, "query_response_size_limit": 1024, "query_size_limit": 1024,
			"user_event_size_limit": 512, "start_join": [], "event_handlers": [], "profile": "local", "leave_on_terminate": true,
			"skip_leave_on_interrupt": false, "mdns": {"disable_ipv4": false, "disable_ipv6": false}, "reconnect_interval": "30s",
			"reconnect_timeout": "24h", "tombstone_timeout": "24h", "disable_name_resolution": false, "enable_syslog": false,
			"syslog_facility": "LOCAL0", "retry_join": [], "retry_max_attempts": 1, "retry_interval": "30s",
			"rejoin_after_leave": false, "enable_compression": true, "broadcast_timeout": "5s", "validate_node_names": false,
			"msgpackusenewtimeformat": false}`})
		}},
	{"3", "keys-are-case-insensitive", dropIn, inConfiguration,
		"A key of a configuration file can be written in capitals.", func(t *trial) {
			t.equal("tags", t.shownTags("-config-file="+t.file("c.json", `{"TAGS": {"a": "b"}}`)), map[string]string{"a": "b"})
		}},
	{"3", "null-is-an-empty-configuration", dropIn, inConfiguration,
		"The agent starts with a configuration file that contains only null.", func(t *trial) {
			t.agent("-config-file=" + t.file("c.json", `null`))
		}},
	{"3", "flags-win", dropIn, inConfiguration,
		"Flags take precedence over configuration files.", func(t *trial) {
			a := t.agent("-config-file=" + t.file("c.json", `{"node_name": "other", "log_level": "err"}`))
			t.contains("banner", a.stdout.String(), "Node name: 'n1'")
			a.awaitOutput("[INFO] agent: Serf agent starting")
		}},
	{"3", "tags-are-merged", dropIn, inConfiguration,
		"Tags of files and flags are merged, and a flag takes precedence for the same tag.", func(t *trial) {
			file := t.file("c.json", `{"tags": {"a": "file", "b": "file"}}`)
			t.equal("tags", t.shownTags("-config-file="+file, "-tag", "b=flag", "-tag", "c=flag"), map[string]string{"a": "file", "b": "flag", "c": "flag"})
		}},
	{"3", "files-in-order", dropIn, inConfiguration,
		"Configuration files are read in the order of their flags, and the later value counts.", func(t *trial) {
			one, two := t.file("1.json", `{"tags": {"a": "1", "b": "1"}}`), t.file("2.json", `{"tags": {"a": "2"}}`)
			t.equal("tags", t.shownTags("-config-file="+two, "-config-file="+one), map[string]string{"a": "1", "b": "1"})
		}},
	{"3", "directories-in-byte-order", dropIn, inConfiguration,
		"Of a configuration directory, only the files *.json directly in it are read, in the byte order of their names.", func(t *trial) {
			for name, content := range map[string]string{
				"d/9.json": `{"tags": {"v": "9"}}`, "d/10.json": `{"tags": {"v": "10", "ten": "1"}}`, "d/Z.json": `{"tags": {"z": "1"}}`,
				"d/notes.txt": "not JSON", "d/X.JSON": "not JSON", "d/sub.json/x.json": "not JSON",
			} {
				t.file(name, content)
			}
			t.equal("tags", t.shownTags("-config-dir="+filepath.Join(t.dir, "d")), map[string]string{"v": "9", "ten": "1", "z": "1"})
		}},
	{"2", "config-dir-takes-a-file", dropIn, inConfiguration,
		"The flag -config-dir also accepts a file.", func(t *trial) {
			t.equal("tags", t.shownTags("-config-dir="+t.file("c.json", `{"tags": {"a": "b"}}`)), map[string]string{"a": "b"})
		}},
	{"3", "error-in-a-directory-names-the-file", dropIn, inStartErrors,
		"The error for an invalid file in a configuration directory names that file.", func(t *trial) {
			file := t.file("d/c.json", `{`)
			t.contains("stdout", t.failStart("-config-dir="+filepath.Dir(file)).stdout, "==> Error decoding '"+file+"': unexpected EOF")
		}},
	{"3", "handlers-are-appended", dropIn, inConfiguration,
		"The agent has the event handlers of both its files and its flags.", func(t *trial) {
			file := t.file("c.json", `{"event_handlers": ["user:x=echo file"]}`)
			handlers := t.agent("-config-file="+file, "-event-handler", "user:y=echo flag").stats()["event_handlers"]
			t.equal("handlers", handlers, map[string]string{"user:x": "echo file", "user:y": "echo flag"})
		}},
	{"2", "tag-values-may-hold-equals", dropIn, inConfiguration,
		"The name in -tag ends at the first equals sign, and the value may be empty.", func(t *trial) {
			t.equal("tags", t.shownTags("-tag", "a=b=c", "-tag", "e="), map[string]string{"a": "b=c", "e": ""})
		}},
	{"3", "role-becomes-a-tag", dropIn, inConfiguration,
		"The flag -role sets the tag role, and prints a deprecation warning.", func(t *trial) {
			a := t.agent("-role=web")
			t.contains("stdout", a.stdout.String(), "==> Deprecation warning: 'Role' has been replaced with 'Tags'\n")
			m, _ := a.member("n1")
			t.equal("tags", m.Tags, map[string]string{"role": "web"})
		}},
	{"3", "retry-interval-is-clamped", dropIn, inConfiguration,
		"A -retry-interval below 1 s is raised to 1 s, with a warning.", func(t *trial) {
			t.contains("stdout", t.agent("-retry-interval=0.5s").stdout.String(), "==> Warning: 'RetryInterval' is too low. Setting to 1s\n")
		}},
	{"3", "broadcast-timeout-is-clamped", dropIn, inConfiguration,
		"A -broadcast-timeout below 1 s is raised to 1 s, with a warning.", func(t *trial) {
			t.contains("stdout", t.agent("-broadcast-timeout=10ms").stdout.String(), "==> Warning: 'BroadcastTimeout' is too low. Setting to 1s\n")
		}},
	{"3", "rejoin-without-snapshot", dropIn, inConfiguration,
		"The flag -rejoin without a snapshot causes a warning.", func(t *trial) {
			t.contains("stdout", t.agent("-rejoin").stdout.String(), "==> Warning: 'RejoinAfterLeave' enabled without snapshot file\n")
		}},
	{"2", "positional-arguments-are-ignored", dropIn, inCommandLine,
		"The agent ignores arguments after its flags.", func(t *trial) { t.agent("a", "b") }},
	{"2", "last-flag-wins", dropIn, inCommandLine,
		"If -node is given twice, the last value counts.", func(t *trial) {
			t.contains("banner", t.agent("-node=second").stdout.String(), "Node name: 'second'")
		}},
	{"3", "user-event-limit", dropIn, inStartErrors,
		"With a user_event_size_limit above 9216, the agent prints that limit and exits with 1.", func(t *trial) {
			r := t.failStart("-config-file=" + t.file("c.json", `{"user_event_size_limit": 9217}`))
			t.contains("stdout", r.stdout, "==> Failed to start the Serf agent: Error creating Serf: user event size limit exceeds limit of 9216 bytes\n")
		}},
	{"3", "user-event-limit-applies", dropIn, inSizes,
		"With user_event_size_limit 1000, an event of 900 bytes is accepted, and a payload of 1000 is not.", func(t *trial) {
			a := t.start(setup{config: `{"user_event_size_limit": 1000}`})
			c := a.client()
			c.ok("event", fields{"Name": "x", "Payload": make([]byte, 900)})
			t.equal("error", c.call("event", fields{"Name": "x", "Payload": make([]byte, 1000)}), "user event exceeds configured limit of 1000 bytes before encoding")
		}},
	{"3", "query-limit-applies", dropIn, inSizes,
		`With query_size_limit 200, a query of 300 bytes gets the error "query exceeds limit of 200 bytes".`, func(t *trial) {
			a := t.start(setup{config: `{"query_size_limit": 200}`})
			t.equal("error", a.client().call("query", fields{"Name": "x", "Payload": make([]byte, 300)}), "query exceeds limit of 200 bytes")
		}},
	{"3", "mdns-interface-without-discover", dropIn, inStartErrors,
		"With -mdns-iface but without -discover, the agent prints an error and exits with 1.", func(t *trial) {
			t.contains("stdout", t.failStart("-mdns-iface=lo").stdout, "==> mDNS interface specified without enabling mDNS discovery\n")
		}},
	{"4", "interface-owns-the-address", dropIn, inStartErrors,
		"If the interface of -iface lacks the address of -bind, the agent says so and exits with 1.", func(t *trial) {
			t.contains("stdout", t.failStart("-iface=lo", "-bind=192.0.2.1").stdout, "==> Interface 'lo' has no '192.0.2.1' address\n")
		}},
	{"1", "environment-is-ignored", dropIn, inConfiguration,
		"SERF_RPC_ADDR and SERF_RPC_AUTH do not configure an agent.", func(t *trial) {
			a := t.start(setup{env: []string{"SERF_RPC_ADDR=127.0.0.1:1", "SERF_RPC_AUTH=x"}})
			a.client().open()
		}},
}
