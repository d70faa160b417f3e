//go:build real

package conform

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"

	"serf/sim/real/process"
)

func memberCommandChecks() []check {
	checks := []check{
		{"4", "members-line", dropIn, inMembers,
			"The command serf members prints name, IP:PORT, status and tags, which have the form k=v and are joined by commas.", func(t *trial) {
				a := t.sharedAgent()
				r := a.cli("members")
				t.equal("status", r.status, 0)
				t.matches("stdout", r.stdout, `shared  `+regexp.QuoteMeta(a.ip)+`:7946  alive  (role=web,dc=east|dc=east,role=web)\n`)
			}},
		{"4", "members-without-tags-is-trimmed", dropIn, inMembers,
			"The last line of serf members does not end with spaces.", func(t *trial) {
				a := t.agent()
				t.equal("stdout", a.cli("members").stdout, "n1  "+a.ip+":7946  alive\n")
			}},
		{"4", "members-columns-are-aligned", dropIn, inMembers,
			"The columns of serf members are aligned, with two spaces after the longest value.", func(t *trial) {
				a, p := t.cluster()
				p.addMember(a, "a-much-longer-name", tags(nil))
				var starts []int
				for line := range strings.SplitSeq(strings.TrimSuffix(a.cli("members").stdout, "\n"), "\n") {
					starts = append(starts, strings.Index(line, "127."))
				}
				t.equal("columns of the addresses", starts, []int{20, 20, 20})
			}},
		{"4", "members-detailed", dropIn, inMembers,
			`The command serf members -detailed adds "Protocol Version: 5" and "Available Protocol Range: [2, 5]".`, func(t *trial) {
				r := t.sharedAgent().cli("members", "-detailed")
				t.matches("stdout", r.stdout, `shared  .*  Protocol Version: 5  Available Protocol Range: \[2, 5\]\n`)
			}},
		{"4", "members-json", dropIn, inMembers,
			"The command serf members -format=json prints name, addr, port, tags, status and protocol, indented by two spaces.", func(t *trial) {
				a := t.agent("-tag", "role=a<b")
				t.equal("stdout", a.cli("members", "-format=json").stdout, `{
  "members": [
    {
      "name": "n1",
      "addr": "`+a.ip+`:7946",
      "port": 7946,
      "tags": {
        "role": "a\u003cb"
      },
      "status": "alive",
      "protocol": {
        "max": 5,
        "min": 2,
        "version": 5
      }
    }
  ]
}
`)
			}},
		{"4", "members-no-match", dropIn, inMembers,
			"If no member matches, serf members prints an empty line and exits with 0.", func(t *trial) {
				r := t.sharedAgent().cli("members", "-name=zzz")
				t.equal("status", r.status, 0)
				t.equal("stdout", r.stdout, "\n")
			}},
		{"4", "members-no-match-json", dropIn, inMembers,
			"If no member matches, serf members -format=json prints null as members.", func(t *trial) {
				t.equal("stdout", t.sharedAgent().cli("members", "-name=zzz", "-format=json").stdout, "{\n  \"members\": null\n}\n")
			}},
		{"4", "members-bad-format", dropIn, inCommandErrors,
			`With an unknown format, serf members prints "Encoding error: Invalid output format" and exits with 1.`, func(t *trial) {
				r := t.sharedAgent().cli("members", "-format=xml")
				t.equal("status", r.status, 1)
				t.contains("stdout", r.stdout, `Encoding error: Invalid output format "xml"`+"\n")
			}},
		{"4", "members-bad-expression", dropIn, inCommandErrors,
			`With an invalid expression, serf members prints "Error retrieving members" and exits with 1.`, func(t *trial) {
				r := t.sharedAgent().cli("members", "-name=[")
				t.equal("status", r.status, 1)
				t.contains("stdout", r.stdout, "Error retrieving members: ")
			}},
		{"4", "members-role-is-deprecated", dropIn, inMembers,
			"The command serf members -role filters by the tag role, and prints a deprecation warning.", func(t *trial) {
				r := t.sharedAgent().cli("members", "-role=web")
				t.contains("output", r.all(), "Deprecation warning: 'Role' has been replaced with 'Tags'")
				t.contains("stdout", r.stdout, "shared  ")
			}},
		{"1", "surplus-arguments-are-ignored", dropIn, inCommandLine,
			"The commands members, info and keygen ignore arguments after their flags.", func(t *trial) {
				a := t.sharedAgent()
				for _, command := range []string{"members", "info"} {
					t.equal("status of "+command, a.cli(command, "a", "b").status, 0)
				}
				t.equal("status of keygen", t.run("keygen", "a", "b").status, 0)
			}},
		{"4", "keygen", dropIn, inKeygen,
			"The command serf keygen prints 32 new random bytes in base64, and a newline.", func(t *trial) {
				first, second := t.run("keygen"), t.run("keygen")
				t.matches("stdout", first.stdout, `[A-Za-z0-9+/]{43}=\n`)
				t.expect(first.stdout != second.stdout, "another key each time", second.stdout)
			}},
	}
	for _, c := range []struct {
		name    string
		args    []string
		matches bool
	}{
		{"name", []string{"-name=sha.*"}, true}, {"name-anchored", []string{"-name=share"}, false},
		{"status", []string{"-status=alive"}, true}, {"status-anchored", []string{"-status=al"}, false},
		{"status-alternatives", []string{"-status=left|failed"}, false},
		{"tag", []string{"-tag", "role=w.b"}, true}, {"tags", []string{"-tag", "role=web", "-tag", "dc=west"}, false},
		{"tag-last-wins", []string{"-tag", "dc=west", "-tag", "dc=east"}, true},
	} {
		checks = append(checks, check{"4", "members-filter-" + c.name, dropIn, inMembers,
			fmt.Sprintf("The command serf members %s %s %s.", words(c.args), either(c.matches, "lists", "omits"), sharedMember), func(t *trial) {
				r := t.sharedAgent().cli("members", c.args...)
				t.equal("status", r.status, 0)
				t.equal("the member is shown", strings.HasPrefix(r.stdout, "shared "), c.matches)
			}})
	}
	return checks
}

var eventCommandChecks = []check{
	{"4", "event-is-dispatched", dropIn, inEvent,
		`The command serf event deploy prints "Event 'deploy' dispatched! Coalescing enabled: true".`, func(t *trial) {
			r := t.sharedAgent().cli("event", "deploy")
			t.equal("result", r, result{stdout: "Event 'deploy' dispatched! Coalescing enabled: true\n"})
		}},
	{"4", "event-without-coalescing", dropIn, inEvent,
		`The command serf event -coalesce=false prints "Coalescing enabled: false".`, func(t *trial) {
			r := t.sharedAgent().cli("event", "-coalesce=false", "deploy", "payload")
			t.equal("stdout", r.stdout, "Event 'deploy' dispatched! Coalescing enabled: false\n")
		}},
	{"1", "bare-boolean-flag", dropIn, inCommandLine,
		"A boolean flag does not take the next argument, so serf event -coalesce false sends an event named false.", func(t *trial) {
			r := t.sharedAgent().cli("event", "-coalesce", "false", "deploy")
			t.contains("stdout", r.stdout, "Event 'false' dispatched! Coalescing enabled: true\n")
		}},
	{"1", "dashes-end-flags", dropIn, inCommandLine,
		"Two dashes end the flags, so serf event -- -x sends an event named -x.", func(t *trial) {
			r := t.sharedAgent().cli("event", "--", "-x")
			t.contains("stdout", r.stdout, "Event '-x' dispatched!")
		}},
	{"1", "flags-with-two-dashes", dropIn, inCommandLine,
		"Flags can have two dashes, with their value after a space or an equals sign.", func(t *trial) {
			a := t.sharedAgent()
			t.equal("status", t.run("event", "--rpc-addr", a.RPC, "--coalesce=false", "x").status, 0)
		}},
	{"4", "event-with-empty-name", dropIn, inEvent,
		"The command serf event accepts an empty name.", func(t *trial) {
			t.equal("status", t.sharedAgent().cli("event", "").status, 0)
		}},
	{"4", "event-too-long", dropIn, inCommandErrors,
		`For 513 bytes, serf event prints "Error sending event" with the agent's error about the size before encoding, and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("event", "big", strings.Repeat("x", 510))
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error sending event: user event exceeds configured limit of 512 bytes before encoding\n")
		}},
	{"4", "event-too-long-encoded", dropIn, inCommandErrors,
		`For 501 bytes, serf event prints "Error sending event" with the agent's error about the size after encoding.`, func(t *trial) {
			r := t.sharedAgent().cli("event", "x", strings.Repeat("x", 500))
			t.contains("stdout", r.stdout, "Error sending event: encoded user event exceeds configured limit of 512 bytes after encoding\n")
		}},
}

var queryCommandChecks = []check{
	{"4", "query-text", dropIn, inQuery,
		"The command serf query prints that it has dispatched the query, each ack, and the totals of acks and responses.", func(t *trial) {
			r := t.agent().cli("query", "-timeout=500ms", "up")
			t.equal("result", r, result{stdout: "Query 'up' dispatched\nAck from 'n1'\nTotal Acks: 1\nTotal Responses: 0\n"})
		}},
	{"4", "query-without-acks", dropIn, inQuery,
		"The command serf query -no-ack prints no acks and no total of them.", func(t *trial) {
			r := t.agent().cli("query", "-timeout=500ms", "-no-ack", "up")
			t.equal("stdout", r.stdout, "Query 'up' dispatched\nTotal Responses: 0\n")
		}},
	{"4", "query-json", dropIn, inQuery,
		"The command serf query -format=json prints one object with Acks and Responses.", func(t *trial) {
			r := t.agent().cli("query", "-timeout=500ms", "-format=json", "up")
			t.equal("stdout", r.stdout, "{\n  \"Acks\": [\n    \"n1\"\n  ],\n  \"Responses\": {}\n}\n")
		}},
	{"4", "query-without-recipients", dropIn, inQuery,
		"The command serf query exits with 0 even if no member replies.", func(t *trial) {
			r := t.agent().cli("query", "-timeout=500ms", "-node=nobody", "up")
			t.equal("status", r.status, 0)
			t.equal("stdout", r.stdout, "Query 'up' dispatched\nTotal Acks: 0\nTotal Responses: 0\n")
		}},
	{"4", "query-by-tag", dropIn, inQuery,
		"The command serf query -tag selects a member if the expression matches a part of its tag.", func(t *trial) {
			r := t.agent("-tag=role=web").cli("query", "-timeout=500ms", "-tag", "role=e", "up")
			t.contains("stdout", r.stdout, "Total Acks: 1\n")
		}},
	{"4", "query-by-node", dropIn, inQuery,
		"The flag -node of serf query can be repeated, and selects each named member.", func(t *trial) {
			r := t.agent().cli("query", "-timeout=500ms", "-node", "x", "-node", "n1", "up")
			t.contains("stdout", r.stdout, "Total Acks: 1\n")
		}},
	{"4", "query-bad-format", dropIn, inCommandErrors,
		`With the format xml, serf query prints "Invalid format: xml" and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("query", "-format=xml", "up")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Invalid format: xml\n")
		}},
	{"4", "query-too-long", dropIn, inCommandErrors,
		`For a large payload, serf query prints "Error sending query: query exceeds limit of 1024 bytes" and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("query", "x", strings.Repeat("x", 1100))
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error sending query: query exceeds limit of 1024 bytes\n")
		}},
	{"4", "query-reserved", dropIn, inCommandErrors,
		`For a name that begins with _serf_, serf query prints "Error sending query" with the agent's error, and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("query", "_serf_foo")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error sending query: Queries cannot contain the '_serf_' prefix\n")
		}},
	{"4", "query-response-line", dropIn, inQuery,
		`The command serf query prints "Response from 'NAME': " and the response without its last newline.`, func(t *trial) {
			a, p := t.cluster()
			done := p.answerQuery(a, "up", "line one\nline two\n")
			r := a.cli("query", "-timeout=4s", "-node=p1", "up")
			<-done
			t.contains("stdout", r.stdout, "Response from 'p1': line one\nline two\n")
			t.contains("stdout", r.stdout, "Total Responses: 1\n")
		}},
	{"4", "query-response-json", dropIn, inQuery,
		"In the JSON of serf query, a response is a string that keeps its last newline.", func(t *trial) {
			a, p := t.cluster()
			done := p.answerQuery(a, "up", "fine\n")
			r := a.cli("query", "-timeout=4s", "-node=p1", "-format=json", "up")
			<-done
			var reply struct {
				Acks      []string
				Responses map[string]string
			}
			t.must(json.Unmarshal([]byte(r.stdout), &reply), "parse the output")
			t.equal("responses", reply.Responses, map[string]string{"p1": "fine\n"})
		}},
}

// answerQuery waits for a query in the background and answers it; the channel is closed when that
// is done.
func (p *peer) answerQuery(a *agentProc, name, text string) <-chan struct{} {
	done, to := make(chan struct{}), net.UDPAddrFromAddrPort(netip.MustParseAddrPort(a.gossip()))
	go func() {
		defer close(done)
		process.Poll(replyTimeout, pollInterval/10, func() bool {
			for _, m := range p.since(0) {
				if serfIs(serfQuery, func(q query) bool { return q.Name == name })(m) {
					q := decodeAs[query](m.body[1:])
					answer := user(serfResponse, response{LTime: q.LTime, ID: q.ID, From: p.name, Payload: []byte(text)})
					_, _ = p.udp.WriteTo(p.packet(answer), to) // the check notices a loss
					return true
				}
			}
			return false
		})
	}()
	return done
}
