//go:build real

package conform

import (
	"fmt"
	"net"
	"slices"
	"strings"
)

func rpcChecks() []check {
	return slices.Concat(framingChecks, sessionChecks, authChecks(), rpcErrorChecks(), rpcMemberChecks(), rpcCommandChecks,
		rpcStreamChecks, rpcQueryChecks, rpcKeyChecks, lockOutChecks, rpcExampleChecks)
}

// rpcRaw encodes the header of a command in the old MessagePack profile, like clients from before
// 2013.
func rpcRaw(command string, seq byte) []byte {
	return slices.Concat([]byte{0x82, 0xa7}, []byte("Command"), []byte{0xa0 | byte(len(command))}, []byte(command), []byte{0xa3}, []byte("Seq"), []byte{seq})
}

var framingChecks = []check{
	{"1", "reply-header-bytes", dropIn, inFraming,
		"The header of a reply is a map with Error and Seq, in this order.", func(t *trial) {
			a := t.sharedAgent()
			conn := t.dial(a.RPC)
			_, err := conn.Write(slices.Concat(rpcRaw("handshake", 7), unhex("81 a7"), []byte("Version"), []byte{1}))
			t.must(err, "write")
			want := unhex("82 a5 4572726f72 a0 a3 536571 07")
			got := make([]byte, len(want))
			_, err = conn.Read(got)
			t.must(err, "read")
			t.equal("reply", got, want)
		}},
	{"1", "keys-in-any-order", dropIn, inFraming,
		"A request header with Seq before Command is accepted.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.raw(slices.Concat(unhex("82 a3 536571 05 a7"), []byte("Command"), unhex("a9"), []byte("handshake"), unhex("81 a7"), []byte("Version"), []byte{1}))
			t.equal("error", c.header(5), "")
		}},
	{"1", "unknown-keys-are-ignored", dropIn, inFraming,
		"Unknown keys in the header and body of a request are ignored.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.write(fields{"Command": "handshake", "Seq": 1, "Zzz": []any{1, "x"}}, fields{"Version": 1, "More": nil})
			t.equal("error", c.header(1), "")
		}},
	{"1", "missing-keys-are-zero", dropIn, inFraming,
		"An event request with only a Name is accepted.", func(t *trial) {
			c := t.sharedAgent().client()
			c.ok("event", fields{"Name": "conform-missing"})
		}},
	{"1", "nil-is-zero", dropIn, inFraming,
		"An event request with nil as Payload and Coalesce is accepted.", func(t *trial) {
			c := t.sharedAgent().client()
			c.ok("event", fields{"Name": "conform-nil", "Payload": nil, "Coalesce": nil})
		}},
	{"1", "old-clients-send-raw-strings", dropIn, inFraming,
		"A request with a string in place of a binary Payload is accepted.", func(t *trial) {
			c := t.sharedAgent().client()
			c.raw(slices.Concat(rpcRaw("event", 9), unhex("82 a4"), []byte("Name"), unhex("a3"), []byte("old"), unhex("a7"), []byte("Payload"), unhex("a2 fffe")))
			t.equal("error", c.header(9), "")
		}},
	{"1", "strings-may-be-binary", dropIn, inFraming,
		"A request with binary values in place of strings is accepted.", func(t *trial) {
			c := t.sharedAgent().client()
			c.write(fields{"Command": []byte("event"), "Seq": 9}, fields{"Name": []byte("bin")})
			t.equal("error", c.header(9), "")
		}},
	{"1", "integers-of-any-width", dropIn, inFraming,
		"A request with small integers in forms of 64 bits is accepted.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.raw(slices.Concat(unhex("82 a7"), []byte("Command"), unhex("a9"), []byte("handshake"), unhex("a3 536571 d30000000000000003 81 a7"), []byte("Version"), unhex("cf0000000000000001")))
			t.equal("error", c.header(3), "")
		}},
	{"1", "map16-headers", dropIn, inFraming,
		"A request with maps in the forms map16 and map32 is accepted.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.raw(slices.Concat(unhex("de0002 a7"), []byte("Command"), unhex("a9"), []byte("handshake"), unhex("a3 536571 04 df00000001 a7"), []byte("Version"), unhex("01")))
			t.equal("error", c.header(4), "")
		}},
	{"1", "garbage-closes", hardening, inFraming,
		"A connection that sends invalid MessagePack is closed without a reply.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.raw([]byte{0xc1, 0xff, 0xff})
			c.closed()
		}},
	{"1", "a-header-that-is-no-map-closes", hardening, inFraming,
		"A connection that sends a number as a header is closed without a reply.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.raw([]byte{0x2a, 0x2a})
			c.closed()
		}},
	{"1", "a-body-of-the-wrong-shape-closes", hardening, inFraming,
		"A connection that sends a number as a body is closed without a reply.", func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.write(fields{"Command": "handshake", "Seq": 1}, 42)
			c.closed()
		}},
	{"1", "a-field-of-the-wrong-type-closes", hardening, inFraming,
		"A connection that sends a map as the Name of an event is closed without a reply.", func(t *trial) {
			c := t.sharedAgent().client()
			c.write(fields{"Command": "event", "Seq": 2}, fields{"Name": fields{"a": 1}})
			c.closed()
		}},
	{"1", "others-survive-garbage", hardening, inFraming,
		"Invalid MessagePack on one connection does not affect another one.", func(t *trial) {
			a := t.sharedAgent()
			good, bad := a.client(), a.dialRPC()
			bad.raw([]byte{0xc1})
			bad.closed()
			good.open()
		}},
}

var sessionChecks = []check{
	{"2", "accepted-client-is-logged", dropIn, inLogin,
		`A new RPC connection is logged as "Accepted client: IP:PORT".`, func(t *trial) {
			a := t.agent()
			a.dialRPC()
			a.awaitOutput("[INFO] agent.ipc: Accepted client: 127.0.0.1:")
		}},
	{"2", "handshake-comes-first", dropIn, inRPCErrors,
		`A command before the handshake gets the error "Handshake required", and the connection is closed.`, func(t *trial) {
			c := t.sharedAgent().dialRPC()
			t.equal("error", c.call("members", nil), "Handshake required")
			c.closed()
		}},
	{"2", "auth-needs-a-handshake", dropIn, inRPCErrors,
		`An auth before the handshake gets the error "Handshake required", and the connection is closed.`, func(t *trial) {
			c := t.sharedAgent().dialRPC()
			c.write(fields{"Command": "auth", "Seq": 1})
			t.equal("error", c.header(1), "Handshake required")
			c.closed()
		}},
	{"3", "unsupported-version", dropIn, inLogin,
		`A handshake with another Version than 1 gets the error "Unsupported IPC version", and can be repeated.`, func(t *trial) {
			c := t.sharedAgent().dialRPC()
			for _, version := range []int{0, 2, -1, 100} {
				t.equal("error", c.call("handshake", fields{"Version": version}), "Unsupported IPC version")
			}
			c.ok("handshake", fields{"Version": 1})
			c.open()
		}},
	{"3", "second-handshake", dropIn, inLogin,
		`A second handshake gets the error "Handshake already performed", and the connection stays open.`, func(t *trial) {
			c := t.sharedAgent().client()
			t.equal("error", c.call("handshake", fields{"Version": 1}), "Handshake already performed")
			c.open()
		}},
	{"3", "unsupported-command", dropIn, inRPCErrors,
		`An unknown command gets the error "Unsupported command", and the connection is closed.`, func(t *trial) {
			c := t.sharedAgent().client()
			t.equal("error", c.call("bogus", nil), "Unsupported command")
			c.closed()
		}},
	{"3", "commands-are-case-sensitive", dropIn, inRPCErrors,
		`The command Members, with a capital letter, gets the error "Unsupported command".`, func(t *trial) {
			c := t.sharedAgent().client()
			t.equal("error", c.call("Members", nil), "Unsupported command")
		}},
	{"2", "seq-0-is-fine", dropIn, inFraming,
		"A request with Seq 0 gets a reply with Seq 0.", func(t *trial) {
			c := t.sharedAgent().client()
			c.write(fields{"Command": "members", "Seq": 0})
			t.equal("error", c.header(0), "")
			var list memberList
			c.read(&list)
		}},
	{"2", "seq-of-64-bits", dropIn, inFraming,
		"The reply repeats a Seq that needs all 64 bits.", func(t *trial) {
			c := t.sharedAgent().client()
			c.write(fields{"Command": "members", "Seq": uint64(1<<64 - 1)})
			t.equal("error", c.header(1<<64-1), "")
		}},
	{"2", "seq-may-repeat", dropIn, inFraming,
		"Several requests can have the same Seq.", func(t *trial) {
			c := t.sharedAgent().client()
			for range 3 {
				c.write(fields{"Command": "members", "Seq": 5})
				t.equal("error", c.header(5), "")
				var list memberList
				c.read(&list)
			}
		}},
	{"2", "pipelined-requests-are-answered-in-order", dropIn, inFraming,
		"Event requests that are sent without waiting get their replies in order.", func(t *trial) {
			c := t.sharedAgent().client()
			for seq := range uint64(20) {
				c.write(fields{"Command": "event", "Seq": 100 + seq}, fields{"Name": "pipelined", "Coalesce": true})
			}
			for seq := range uint64(20) {
				t.equal("error", c.header(100+seq), "")
			}
		}},
	{"2", "connections-are-independent", dropIn, inFraming,
		"A join that hangs does not delay the requests of another connection.", func(t *trial) {
			a := t.agent(longStreamTimeout)
			slow, fast := a.client(), a.client()
			hung, err := net.ListenTCP("tcp", &net.TCPAddr{IP: netIP(freeAddress())})
			t.must(err, "listen")
			defer hung.Close()
			t.must(hung.SetDeadline(timeout()), "set a deadline")
			slow.request("join", fields{"Existing": []string{hung.Addr().String()}})
			conn, err := hung.Accept()
			t.must(err, "accept the agent's connection")
			defer conn.Close()
			fast.open()
		}},
	{"2", "header-and-body-in-pieces", dropIn, inFraming,
		"A request that arrives byte by byte is accepted.", func(t *trial) {
			c := t.sharedAgent().client()
			for _, b := range slices.Concat(rpcRaw("event", 3), unhex("81 a4"), []byte("Name"), unhex("a1 78")) {
				c.raw([]byte{b})
			}
			t.equal("error", c.header(3), "")
		}},
}

// agentWithAuthKey starts an agent with an RPC auth key.
func (t *trial) agentWithAuthKey() *agentProc {
	return t.start(setup{config: `{"rpc_auth": "sekrit"}`})
}

func authChecks() []check {
	checks := []check{
		{"2", "auth-opens-the-door", dropIn, inLogin,
			"After an auth with the token of rpc_auth, commands are accepted.", func(t *trial) {
				c := t.agentWithAuthKey().client()
				c.ok("auth", fields{"AuthKey": "sekrit"})
				c.open()
			}},
		{"4", "auth-may-be-repeated", dropIn, inLogin,
			"A second auth with the right token succeeds.", func(t *trial) {
				c := t.agentWithAuthKey().client()
				c.ok("auth", fields{"AuthKey": "sekrit"})
				c.ok("auth", fields{"AuthKey": "sekrit"})
				c.open()
			}},
		{"3", "wrong-key", dropIn, inLogin,
			`A wrong token gets the error "Invalid authentication token", and the client can try again.`, func(t *trial) {
				c := t.agentWithAuthKey().client()
				t.equal("error", c.call("auth", fields{"AuthKey": "wrong"}), "Invalid authentication token")
				c.ok("auth", fields{"AuthKey": "sekrit"})
				c.open()
			}},
		{"3", "key-without-rpc-auth", dropIn, inLogin,
			`An agent without rpc_auth answers a token with "Invalid authentication token", and still accepts commands.`, func(t *trial) {
				c := t.sharedAgent().client()
				t.equal("error", c.call("auth", fields{"AuthKey": "any"}), "Invalid authentication token")
				c.open()
			}},
		{"4", "empty-key-without-rpc-auth", dropIn, inLogin,
			"An agent without rpc_auth accepts an empty token.", func(t *trial) {
				c := t.sharedAgent().client()
				c.ok("auth", fields{"AuthKey": ""})
				c.open()
			}},
		{"2", "no-second-error-for-a-refused-body", hardening, inRPCErrors,
			"A command with a body that is sent before the login gets exactly one reply.", func(t *trial) {
				c := t.agentWithAuthKey().client()
				t.equal("error", c.call("event", fields{"Name": "x", "Payload": []byte("y")}), "Authentication required")
				c.ok("auth", fields{"AuthKey": "sekrit"})
				c.open()
			}},
		{"6", "commands-before-auth-are-logged", dropIn, inLogin,
			`A command before the login is logged as "Client sending commands before auth".`, func(t *trial) {
				a := t.agentWithAuthKey()
				a.client().call("members", nil)
				a.awaitOutput("[WARN] agent.ipc: Client sending commands before auth")
			}},
	}
	// The commands without a body.
	for _, command := range []string{"members", "leave", "stats", "list-keys"} {
		checks = append(checks, check{"2", "auth-required-for-" + command, dropIn, inRPCErrors,
			fmt.Sprintf(`Before the login, %s gets the error "Authentication required" without a body, and the connection stays open.`, command), func(t *trial) {
				c := t.agentWithAuthKey().client()
				t.equal("error", c.call(command, nil), "Authentication required")
				c.ok("auth", fields{"AuthKey": "sekrit"})
				c.open()
			}})
	}
	return checks
}

// rpcErrorChecks has a check for each error that a single command can cause.
func rpcErrorChecks() []check {
	long := strings.Repeat("x", 1100)
	var checks []check
	for _, c := range []struct {
		name, command string
		body          fields
		want          string
		section       section
		with          string
	}{
		{"event-filter", "stream", fields{"Type": "bogus"}, "Invalid event filter", inSubscriptions, "an unknown filter"},
		{"event-filter-in-a-list", "stream", fields{"Type": "user,bogus"}, "Invalid event filter", inSubscriptions, "an unknown filter in a list"},
		{"event-filter-with-blank", "stream", fields{"Type": "user, query"}, "Invalid event filter", inSubscriptions, "a space in its filter"},
		{"log-level", "monitor", fields{"LogLevel": "foo"}, "Unknown log level: FOO", inSubscriptions, "the level foo"},
		{"empty-log-level", "monitor", fields{"LogLevel": ""}, "Unknown log level: ", inSubscriptions, "an empty level"},
		{"respond-unknown", "respond", fields{"ID": 99, "Payload": []byte("x")}, "No pending queries matching ID", inRPCEvents, "an unknown ID"},
		{"event-too-long", "event", fields{"Name": "x", "Payload": []byte(long[:520])}, "user event exceeds configured limit of 512 bytes before encoding", inRPCEvents, "a payload of 520 bytes"},
		{"event-too-long-encoded", "event", fields{"Name": "x", "Payload": []byte(long[:500])}, "encoded user event exceeds configured limit of 512 bytes after encoding", inRPCEvents, "a payload of 500 bytes"},
		{"query-too-long", "query", fields{"Name": "x", "Payload": []byte(long)}, "query exceeds limit of 1024 bytes", inRPCEvents, "a payload of 1,100 bytes"},
		{"query-reserved", "query", fields{"Name": "_serf_foo"}, "Queries cannot contain the '_serf_' prefix", inRPCEvents, "the name _serf_foo"},
		{"query-ping-with-payload", "query", fields{"Name": "_serf_ping", "Payload": []byte("x")}, "Queries cannot contain the '_serf_' prefix", inRPCEvents, "the name _serf_ping and a payload"},
		{"tags-too-long", "tags", fields{"Tags": map[string]string{"k": long[:600]}}, "Encoded length of tags exceeds limit of 512 bytes", inRPCCluster, "a value of 600 bytes"},
	} {
		checks = append(checks, check{"3", "error-" + c.name, dropIn, c.section,
			fmt.Sprintf("The command %s with %s gets the error %q.", c.command, c.with, c.want), func(t *trial) {
				r := t.sharedAgent().client()
				t.equal("error", r.call(c.command, c.body), c.want)
				r.open()
			}})
	}
	for _, command := range []string{"install-key", "use-key", "remove-key"} {
		checks = append(checks, check{"3", "error-base64-" + command, dropIn, inRPCKeys,
			fmt.Sprintf(`The command %s with the key !! gets the error "illegal base64 data at input byte 0", and a body.`, command), func(t *trial) {
				r := t.sharedAgent().client()
				t.equal("error", r.call(command, fields{"Key": "!!"}), "illegal base64 data at input byte 0")
				var reply fields
				r.read(&reply)
				r.open()
			}})
		checks = append(checks, check{"4", "no-keyring-" + command, dropIn, inRPCKeys,
			fmt.Sprintf(`Without encryption, %s fails with the message "No keyring to modify (encryption not enabled)".`, command), func(t *trial) {
				r := t.agent().client()
				t.equal("error", r.call(command, fields{"Key": keyText(key1)}), "1/1 nodes reported failure")
				var reply struct{ Messages map[string]string }
				r.read(&reply)
				t.equal("messages", reply.Messages, map[string]string{"n1": "No keyring to modify (encryption not enabled)"})
			}})
	}
	return checks
}

// memberField is a field of a member and its value for the shared agent.
type memberField struct {
	name string
	want any
}

func rpcMemberChecks() []check {
	var checks []check
	for _, f := range []memberField{
		{"Name", "shared"}, {"Port", int64(7946)}, {"Status", "alive"},
		{"ProtocolMin", int64(1)}, {"ProtocolMax", int64(5)}, {"ProtocolCur", int64(2)},
		{"DelegateMin", int64(2)}, {"DelegateMax", int64(5)}, {"DelegateCur", int64(5)},
	} {
		checks = append(checks, check{"4", "member-" + f.name, dropIn, inRPCMembers,
			fmt.Sprintf("In the reply to members, a new agent named shared has %v as its %s.", f.want, f.name), func(t *trial) {
				var list struct{ Members []fields }
				t.sharedAgent().client().get("members", nil, &list)
				t.equal("members", len(list.Members), 1)
				got := list.Members[0][f.name]
				if _, isNumber := f.want.(int64); isNumber {
					got = numberOf(got)
				}
				t.equal(f.name, got, f.want)
			}})
	}
	for _, c := range []struct {
		name    string
		filter  fields
		matches bool
	}{
		{"none", fields{}, true},
		{"name", fields{"Name": "sh.*"}, true},
		{"name-anchored", fields{"Name": "share"}, false},
		{"status", fields{"Status": "alive"}, true},
		{"status-alternatives", fields{"Status": "left|failed"}, false},
		{"status-anchored", fields{"Status": "al"}, false},
		{"tag", fields{"Tags": map[string]string{"role": "w.b"}}, true},
		{"tag-other", fields{"Tags": map[string]string{"role": "db"}}, false},
		{"tag-missing", fields{"Tags": map[string]string{"nope": ".*"}}, true},
		{"tag-missing-value", fields{"Tags": map[string]string{"nope": ".+"}}, false},
		{"tag-empty", fields{"Tags": map[string]string{"role": ""}}, false},
		{"tag-empty-missing", fields{"Tags": map[string]string{"nope": ""}}, true},
		{"all", fields{"Name": "shared", "Status": "alive", "Tags": map[string]string{"role": "web", "dc": "east"}}, true},
		{"all-but-one", fields{"Name": "shared", "Status": "alive", "Tags": map[string]string{"role": "web", "dc": "west"}}, false},
		{"case", fields{"Name": "(?i)SHARED"}, true},
		{"nil", fields{"Name": nil, "Status": nil, "Tags": nil}, true},
	} {
		checks = append(checks, check{"4", "members-filtered-" + c.name, dropIn, inRPCMembers,
			fmt.Sprintf("The command members-filtered with %s %s %s.", jsonOf(c.filter), either(c.matches, "lists", "omits"), sharedMember), func(t *trial) {
				var list memberList
				t.sharedAgent().client().get("members-filtered", c.filter, &list)
				t.equal("matches", len(list.Members) == 1, c.matches)
			}})
	}
	return append(checks, check{"4", "members-filtered-bad-expression", hardening, inRPCMembers,
		`An invalid filter gets the error "Failed to compile regex" and an empty list, and the connection stays open.`, func(t *trial) {
			c := t.sharedAgent().client()
			t.contains("error", c.call("members-filtered", fields{"Name": "["}), "Failed to compile regex")
			var list memberList
			c.read(&list)
			t.equal("members", len(list.Members), 0)
			c.open()
		}}, check{"4", "no-match-is-an-empty-array", dropIn, inRPCMembers,
		"If no member matches the filters, Members is an empty list.", func(t *trial) {
			var list fields
			t.sharedAgent().client().get("members-filtered", fields{"Name": "zzz"}, &list)
			t.equal("Members", list["Members"], any([]any{}))
		}}, check{"4", "member-Addr", dropIn, inRPCMembers,
		"The Addr of a member is its IP address as a binary value.", func(t *trial) {
			var list struct{ Members []fields }
			a := t.sharedAgent()
			a.client().get("members", nil, &list)
			addr, isBinary := list.Members[0]["Addr"].([]byte)
			t.expect(isBinary && strings.HasSuffix(string(addr), string(netIP(a.ip))), "the address as bin", list.Members[0]["Addr"])
		}}, check{"4", "member-Tags", dropIn, inRPCMembers,
		"The Tags of a member are a map of strings.", func(t *trial) {
			var list memberList
			t.sharedAgent().client().get("members", nil, &list)
			t.equal("Tags", list.Members[0].Tags, map[string]string{"role": "web", "dc": "east"})
		}})
}
