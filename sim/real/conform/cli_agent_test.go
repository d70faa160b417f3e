//go:build real

package conform

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

var joinCommandChecks = []check{
	{"4", "join", dropIn, inJoin,
		`The command serf join prints "Successfully joined cluster by contacting 1 nodes." and exits with 0.`, func(t *trial) {
			a, p := t.agent(), t.peer("p1")
			t.equal("result", a.cli("join", p.ip), result{stdout: "Successfully joined cluster by contacting 1 nodes.\n"})
		}},
	{"4", "join-failure", dropIn, inCommandErrors,
		`If its address refuses, serf join prints "Error joining the cluster: 1 error occurred:" and a line with the reason, and exits with 1.`, func(t *trial) {
			to := freeAddress() + ":1"
			r := t.sharedAgent().cli("join", to)
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error joining the cluster: 1 error occurred:\n\t* failed to join "+to+": dial tcp "+to+": connect: connection refused\n")
		}},
	{"4", "join-two-failures", dropIn, inCommandErrors,
		`If both addresses refuse, serf join prints "Error joining the cluster: 2 errors occurred:".`, func(t *trial) {
			r := t.sharedAgent().cli("join", freeAddress()+":1", freeAddress()+":1")
			t.contains("stdout", r.stdout, "Error joining the cluster: 2 errors occurred:\n\t* ")
		}},
	{"4", "leave", dropIn, inLeave,
		`The command serf leave prints "Graceful leave complete", and it and the agent exit with 0.`, func(t *trial) {
			a := t.agent()
			t.equal("result", a.cli("leave"), result{stdout: "Graceful leave complete\n"})
			t.equal("exit status of the agent", a.status(), 0)
		}},
	{"4", "force-leave-is-silent", dropIn, inForceLeave,
		"For an unknown name, serf force-leave prints nothing on standard output and exits with 0.", func(t *trial) {
			r := t.sharedAgent().cli("force-leave", "unknown")
			t.equal("status", r.status, 0)
			t.equal("stdout", r.stdout, "")
		}},
	{"4", "tags-set", dropIn, inSetTags,
		`The command serf tags sets and deletes tags, and prints "Successfully updated agent tags".`, func(t *trial) {
			a := t.agent("-tag", "old=1")
			t.equal("result", a.cli("tags", "-set", "k=v", "-delete", "old"), result{stdout: "Successfully updated agent tags\n"})
			t.contains("members", a.cli("members").stdout, "  k=v\n")
		}},
	{"4", "tags-set-wins-over-delete", dropIn, inSetTags,
		"If serf tags both deletes and sets a tag, the tag is set.", func(t *trial) {
			a := t.agent("-tag", "k=1")
			t.equal("status", a.cli("tags", "-delete", "k", "-set", "k=2").status, 0)
			t.contains("members", a.cli("members").stdout, "  k=2\n")
		}},
	{"4", "tags-bad", dropIn, inCommandErrors,
		`For a tag without an equals sign, serf tags prints "Error: Invalid tag" and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("tags", "-set", "new")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error: Invalid tag: 'new'\n")
		}},
	{"4", "tags-too-long", dropIn, inCommandErrors,
		`For tags above 512 bytes, serf tags prints "Error setting tags" with the agent's error, and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("tags", "-set", "y="+strings.Repeat("x", 600))
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error setting tags: Encoded length of tags exceeds limit of 512 bytes\n")
		}},
}

var infoCommandChecks = []check{
	{"4", "info-text", dropIn, inInfo,
		"The command serf info prints sorted groups, each with sorted lines of a tab and KEY = VALUE.", func(t *trial) {
			r := t.sharedAgent().cli("info")
			t.equal("status", r.status, 0)
			groups := regexp.MustCompile(`(?m)^(\w+):$`).FindAllString(r.stdout, -1)
			t.expect(slices.IsSorted(groups), "groups in order", groups)
			for _, group := range []string{"agent:", "event_handlers:", "runtime:", "serf:", "tags:"} {
				t.expect(slices.Contains(groups, group), "a group "+group, groups)
			}
			t.contains("stdout", r.stdout, "agent:\n\tname = shared\n")
			t.contains("stdout", r.stdout, "tags:\n\tdc = east\n\trole = web\n")
		}},
	{"4", "info-json", dropIn, inInfo,
		"The command serf info -format=json prints an object of objects of strings, indented by two spaces.", func(t *trial) {
			var info map[string]map[string]string
			r := t.sharedAgent().cli("info", "-format=json")
			t.must(json.Unmarshal([]byte(r.stdout), &info), "parse the output")
			t.equal("name", info["agent"]["name"], "shared")
			t.contains("stdout", r.stdout, "{\n  \"agent\": {\n    \"name\": \"shared\"\n  },\n")
		}},
	{"4", "info-bad-format", dropIn, inCommandErrors,
		`With an unknown format, serf info prints "Encoding error: Invalid output format" and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("info", "-format=xml")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, `Encoding error: Invalid output format "xml"`+"\n")
		}},
	{"4", "rtt-to-self", dropIn, inRTT,
		`With one name, serf rtt prints "Estimated NAME <-> AGENT rtt: " and milliseconds with three decimals.`, func(t *trial) {
			r := t.sharedAgent().cli("rtt", "shared")
			t.equal("status", r.status, 0)
			t.matches("stdout", r.stdout, `Estimated shared <-> shared rtt: \d+\.\d{3} ms\n`)
		}},
	{"4", "rtt-unknown", dropIn, inCommandErrors,
		`For an unknown name, serf rtt prints "Could not find a coordinate for node" and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("rtt", "nope")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, `Could not find a coordinate for node "nope"`+"\n")
		}},
	{"4", "rtt-wrong-count", dropIn, inCommandErrors,
		`With no name or three, serf rtt prints "One or two node names must be specified" and its usage, and exits with 1.`, func(t *trial) {
			a := t.sharedAgent()
			for _, args := range [][]string{nil, {"a", "b", "c"}} {
				r := a.cli("rtt", args...)
				t.equal("status", r.status, 1)
				t.contains("stdout", r.stdout, "One or two node names must be specified\n\nUsage: serf rtt")
			}
		}},
	{"4", "reachability", dropIn, inReachability,
		`The command serf reachability prints the numbers of members, and "Successfully contacted all live nodes".`, func(t *trial) {
			r := t.agent().cli("reachability")
			t.equal("result", r, result{stdout: "Total members: 1, live members: 1\nStarting reachability test...\nSuccessfully contacted all live nodes\n"})
		}},
	{"4", "reachability-verbose", dropIn, inReachability,
		"The command serf reachability -verbose also prints each ack, the query time and the time to the last response.", func(t *trial) {
			r := t.agent().cli("reachability", "-verbose")
			t.contains("stdout", r.stdout, "\tAck from 'n1'\n")
			t.matches("stdout", r.stdout, `.*\nQuery time: \d+\.\d\d sec, time to last response: \d+\.\d\d sec\n.*`)
		}},
	{"4", "reachability-missing-acks", dropIn, inReachability,
		"If a member does not ack, serf reachability names it, prints five hints and exits with 1.", func(t *trial) {
			a, _ := t.cluster() // the peer answers no queries
			r := a.cli("reachability")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Received less acks than live nodes! Missing acks from:\n\tp1\n")
			t.contains("stdout", r.stdout, "Troubleshooting tips:\n* ")
			t.equal("hints", strings.Count(r.stdout, "\n* "), 5)
		}},
}

var monitorCommandChecks = []check{
	{"4", "monitor-bad-level", dropIn, inCommandErrors,
		`With the level foo, serf monitor prints "Error starting monitor: Unknown log level: FOO" and exits with 1.`, func(t *trial) {
			r := t.sharedAgent().cli("monitor", "-log-level=foo")
			t.equal("status", r.status, 1)
			t.contains("stdout", r.stdout, "Error starting monitor: Unknown log level: FOO\n")
		}},
	{"4", "monitor-prints-lines-and-ends-on-interrupt", dropIn, inMonitor,
		"The command serf monitor prints earlier and new lines of the log, and exits with 0 after SIGINT.", func(t *trial) {
			a := t.agent()
			m := t.background("monitor", "-rpc-addr="+a.RPC)
			m.awaitOutput("[INFO] agent: Serf agent starting")
			a.cli("event", "-coalesce=false", "deploy")
			m.awaitOutput("Received event: user-event: deploy")
			m.signal(syscall.SIGINT)
			t.equal("status", m.status(), 0)
			// An event can precede the first log line.
			t.matches("output", m.stdout.String(), `(.*\n)?\d{4}/\d\d/\d\d \d\d:\d\d:\d\d \[INFO\] agent: .*`)
		}},
	{"4", "monitor-prints-events", dropIn, inMonitor,
		`The command serf monitor prints each event after a line "Event Info:".`, func(t *trial) {
			a := t.agent()
			m := t.background("monitor", "-rpc-addr="+a.RPC)
			m.awaitOutput("Serf agent starting")
			a.cli("event", "-coalesce=false", "deploy")
			m.awaitOutput("Event Info:\n\t")
		}},
	{"4", "monitor-ends-with-the-agent", dropIn, inMonitor,
		`If the agent dies, serf monitor prints "Remote side ended the monitor!" and exits with 1.`, func(t *trial) {
			a := t.agent()
			m := t.background("monitor", "-rpc-addr="+a.RPC)
			m.awaitOutput("Serf agent starting")
			a.kill()
			t.equal("status", m.status(), 1)
			t.contains("stdout", m.stdout.String(), "Remote side ended the monitor!")
		}},
	{"4", "query-interrupted", dropIn, inQuery,
		"After SIGINT, a waiting serf query exits with 1.", func(t *trial) {
			a, _ := t.cluster()
			q := t.background("query", "-rpc-addr="+a.RPC, "-timeout=30s", "-node=p1", "up")
			q.awaitOutput("Query 'up' dispatched")
			q.signal(syscall.SIGINT)
			t.equal("status", q.status(), 1)
		}},
}

// background starts a command that runs until it is stopped.
func (t *trial) background(args ...string) *agentProc {
	a := t.newProc(args[0], args, nil)
	a.begin()
	return a
}

func keysCommandChecks() []check {
	checks := []check{
		{"4", "keys-without-encryption", dropIn, inKeys,
			`Without encryption, serf keys -list prints the member's message and "Failed to gather member keys", and exits with 1.`, func(t *trial) {
				r := t.agent().cli("keys", "-list")
				t.equal("status", r.status, 1)
				t.contains("stdout", r.stdout, "==> Asking all members for installed keys...\nfailed:  n1  Keyring is empty (encryption not enabled)\n\nFailed to gather member keys: 1/1 nodes reported failure\n")
			}},
		{"4", "keys-list", dropIn, inKeys,
			"The command serf keys -list prints each key with the number of members that have it, as in [1/1].", func(t *trial) {
				r := t.agent("-encrypt="+keyText(key1)).cli("keys", "-list")
				t.equal("status", r.status, 0)
				t.matches("stdout", r.stdout, regexp.QuoteMeta("==> Asking all members for installed keys...\n==> Keys gathered, listing cluster keys...\n\n"+keyText(key1)+"  [1/1]")+".*\n")
			}},
	}
	for _, c := range []struct{ name, flag, first, done string }{
		{"install", "-install=" + keyText(key2), "==> Installing key on all members...", "==> Successfully installed key!"},
		{"use", "-use=" + keyText(key1), "==> Changing primary key on all members...", "==> Successfully changed primary key!"},
		{"remove", "-remove=" + keyText(key2), "==> Removing key on all members...", "==> Successfully removed key!"},
	} {
		checks = append(checks, check{"4", "keys-" + c.name, dropIn, inKeys,
			fmt.Sprintf("The command serf keys -%s prints %q and %q.", c.name, c.first, c.done), func(t *trial) {
				r := t.agent("-encrypt="+keyText(key1)).cli("keys", c.flag)
				t.equal("status", r.status, 0)
				t.equal("stdout", r.stdout, c.first+"\n"+c.done+"\n")
			}})
	}
	for _, c := range []struct{ name, flag, first, failed, last string }{
		{"install", "-install=AAAA", "==> Installing key on all members...", "key size must be 16, 24 or 32 bytes", "Error installing key: "},
		{"use", "-use=" + keyText(key2), "==> Changing primary key on all members...", "requested key is not in the keyring", "Error changing primary key: "},
		{"remove", "-remove=" + keyText(key1), "==> Removing key on all members...", "removing the primary key is not allowed", "Error removing key: "},
	} {
		checks = append(checks, check{"4", "keys-" + c.name + "-fails", dropIn, inCommandErrors,
			fmt.Sprintf("If a member responds %q, serf keys -%s prints that and %q, and exits with 1.", c.failed, c.name, c.last+"1/1 nodes reported failure"), func(t *trial) {
				r := t.agent("-encrypt="+keyText(key1)).cli("keys", c.flag)
				t.equal("status", r.status, 1)
				t.contains("stdout", r.stdout, c.first+"\nfailed:  n1  "+c.failed+"\n\n"+c.last+"1/1 nodes reported failure\n")
			}}, check{"4", "keys-" + c.name + "-not-base64", dropIn, inCommandErrors,
			fmt.Sprintf("For the key !!, serf keys -%s prints %q and exits with 1.", c.name, c.last+"illegal base64 data at input byte 0"), func(t *trial) {
				flag, _, _ := strings.Cut(c.flag, "=")
				r := t.agent("-encrypt="+keyText(key1)).cli("keys", flag+"=!!")
				t.equal("status", r.status, 1)
				t.contains("stdout", r.stdout, c.last+"illegal base64 data at input byte 0\n")
			}})
	}
	return checks
}
