//go:build real

package conform

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// content returns the content of a file of the check, or an empty string if it is missing.
func (t *trial) content(name string) string {
	b, err := os.ReadFile(filepath.Join(t.dir, name))
	if err != nil {
		return ""
	}
	return string(b)
}

// awaitLine waits until a file contains the line.
func (t *trial) awaitLine(name, line string) {
	t.eventually(fmt.Sprintf("file %s has a line %q", name, line), func() (any, bool) {
		text := t.content(name)
		return text, strings.Contains("\n"+text, "\n"+line+"\n")
	})
}

var fileChecks = []check{
	{"7", "tags-file-is-written", dropIn, inFiles,
		"The agent writes its tags file as a JSON object with mode 0600, indented by two spaces, without a final newline.", func(t *trial) {
			a := t.agent("-tags-file=" + filepath.Join(t.dir, "tags.json"))
			t.equal("status of tags", a.cli("tags", "-set", "k=v").status, 0)
			t.equal("file", t.content("tags.json"), "{\n  \"k\": \"v\"\n}")
			info, err := os.Stat(filepath.Join(t.dir, "tags.json"))
			t.must(err, "stat")
			t.equal("mode", info.Mode().Perm(), os.FileMode(0o600))
		}},
	{"7", "tags-file-is-read", dropIn, inFiles,
		`The agent starts with the tags of its tags file, and logs "Restored N tag(s) from PATH".`, func(t *trial) {
			file := t.file("tags.json", `{"a": "1", "b": "2"}`)
			a := t.agent("-tags-file=" + file)
			m, _ := a.member("n1")
			t.equal("tags", m.Tags, map[string]string{"a": "1", "b": "2"})
			a.awaitOutput("[INFO] agent: Restored 2 tag(s) from " + file + "\n")
		}},
	{"7", "missing-tags-file-is-fine", dropIn, inFiles,
		"A missing tags file is created at the first change of tags.", func(t *trial) {
			a := t.agent("-tags-file=" + filepath.Join(t.dir, "tags.json"))
			t.equal("file", t.content("tags.json"), "")
			a.cli("tags", "-set", "k=v")
			t.expect(t.content("tags.json") != "", "the file", "")
		}},
	{"7", "tags-survive-a-restart", dropIn, inFiles,
		"With a tags file, a tag that was set by serf tags survives a restart.", func(t *trial) {
			a := t.agent("-tags-file=" + filepath.Join(t.dir, "tags.json"))
			a.cli("tags", "-set", "k=v")
			a.checkStop(syscall.SIGTERM, 1)
			a.restart()
			m, _ := a.member("n1")
			t.equal("tags", m.Tags, map[string]string{"k": "v"})
		}},
	{"7", "keyring-file-is-read", dropIn, inFiles,
		`The agent encrypts with the keys of its keyring file, and logs "Restored keyring with N keys from PATH".`, func(t *trial) {
			file := t.keyringFile(key1, key2)
			a := t.agent("-keyring-file=" + file)
			a.awaitOutput("[INFO] agent: Restored keyring with 2 keys from " + file + "\n")
			t.contains("banner", a.stdout.String(), "Encrypted: true")
		}},
	{"7", "keyring-file-keeps-its-mode", dropIn, inFiles,
		"A keyring file keeps its mode when a key is installed.", func(t *trial) {
			file := t.keyringFile(key1)
			t.must(os.Chmod(file, 0o640), "change the mode") // a new file has 0600
			a := t.agent("-keyring-file=" + file)
			t.equal("status of keys", a.cli("keys", "-install="+keyText(key2)).status, 0)
			info, err := os.Stat(file)
			t.must(err, "stat")
			t.equal("mode", info.Mode().Perm(), os.FileMode(0o640))
		}},
}

// agentWithSnapshot starts an agent with a snapshot, and a peer that joins it.
func (t *trial) agentWithSnapshot(args ...string) (*agentProc, *peer) {
	a := t.agent(append([]string{"-snapshot=" + filepath.Join(t.dir, "snap")}, args...)...)
	p := t.peer("p1")
	p.join(a)
	return a, p
}

var snapshotChecks = []check{
	{"7", "snapshot-names-members", dropIn, inSnapshots,
		`The snapshot has a line "alive: NAME IP:PORT" for the agent and for each other member.`, func(t *trial) {
			a, p := t.agentWithSnapshot()
			a.awaitOutput("Received event: member-join")
			a.checkStop(syscall.SIGTERM, 1)
			t.awaitLine("snap", "alive: n1 "+a.ip+":7946")
			t.awaitLine("snap", "alive: p1 "+p.ip+":7946")
		}},
	{"7", "snapshot-names-the-gone", dropIn, inSnapshots,
		`The snapshot gets a line "not-alive: NAME" when a member fails.`, func(t *trial) {
			a, p := t.agentWithSnapshot()
			p.addMember(a, "x", tags(nil))
			p.send(a, message(typeDead, failureReport{1, "x", "p1"}))
			a.awaitStatus("x", "failed")
			a.awaitOutput("EventMemberFailed: x ")
			a.checkStop(syscall.SIGTERM, 1)
			t.awaitLine("snap", "not-alive: x")
		}},
	{"7", "snapshot-has-clocks", dropIn, inSnapshots,
		"The snapshot has the latest Lamport times in the lines clock, event-clock and query-clock.", func(t *trial) {
			a, p := t.agentWithSnapshot()
			p.send(a, user(serfUserEvent, userEvent{LTime: 40, Name: "x"}))
			p.ask(a, p.query(50, 1, "x"), "an ack", isAckOf)
			p.send(a, user(serfJoin, joinIntent{60, "x"}))
			a.awaitOutput("Received event: user-event: x")
			a.awaitOutput("Received event: query: x")
			a.awaitLTime("member_time", 61)
			a.checkStop(syscall.SIGTERM, 1)
			t.awaitLine("snap", "event-clock: 40")
			t.awaitLine("snap", "query-clock: 50")
			t.awaitLine("snap", "clock: 60")
		}},
	{"7", "snapshot-has-a-leave", dropIn, inSnapshots,
		`The snapshot gets a line "leave" when the agent leaves.`, func(t *trial) {
			a, _ := t.agentWithSnapshot()
			a.checkStop(syscall.SIGINT, 0)
			t.awaitLine("snap", "leave")
		}},
	{"7", "restart-rejoins", dropIn, inSnapshots,
		"After a restart, the agent joins a member of its snapshot, and logs the attempt and its success.", func(t *trial) {
			a, p := t.agentWithSnapshot()
			a.awaitOutput("Received event: member-join")
			a.checkStop(syscall.SIGTERM, 1)
			a.restart()
			a.awaitStatus("p1", "alive")
			a.awaitOutput("[INFO] serf: Attempting re-join to previously known node: p1: " + p.ip + ":7946\n")
			a.awaitOutput("[INFO] serf: Re-joined to previously known node: p1: " + p.ip + ":7946\n")
		}},
	{"7", "leave-cancels-the-rejoin", dropIn, inSnapshots,
		"If its snapshot ends with a leave, the agent does not join the members in it.", func(t *trial) {
			p := t.peer("p1")
			t.file("snap", "alive: p1 "+p.ip+":7946\nleave\n")
			a := t.agent("-snapshot=" + filepath.Join(t.dir, "snap"))
			a.awaitOutput("Received event: member-join")
			t.containsNot("log", a.stdout.String(), "re-join")
			t.equal("members", len(a.members()), 1)
		}},
	{"7", "rejoin-ignores-the-leave", dropIn, inSnapshots,
		"With -rejoin, the agent joins the members of its snapshot despite a leave, and logs that.", func(t *trial) {
			p := t.peer("p1")
			t.file("snap", "alive: p1 "+p.ip+":7946\nleave\n")
			a := t.agent("-rejoin", "-snapshot="+filepath.Join(t.dir, "snap"))
			a.awaitStatus("p1", "alive")
			a.awaitOutput("[INFO] serf: Ignoring previous leave in snapshot\n")
		}},
	{"7", "rejoin-failure-is-logged", dropIn, inSnapshots,
		`If no member of its snapshot responds, the agent logs "Failed to re-join any previously known node".`, func(t *trial) {
			t.file("snap", "alive: p1 "+freeAddress()+":7946\n")
			a := t.agent("-snapshot=" + filepath.Join(t.dir, "snap"))
			a.awaitOutput("[WARN] serf: Failed to re-join any previously known node")
		}},
	{"7", "clocks-are-restored", dropIn, inSnapshots,
		"Each Lamport clock starts at its time in the snapshot plus 1.", func(t *trial) {
			t.file("snap", "clock: 70\nevent-clock: 80\nquery-clock: 90\n")
			a := t.agent("-snapshot=" + filepath.Join(t.dir, "snap"))
			s := a.stats()["serf"]
			t.equal("clocks", []string{s["member_time"], s["event_time"], s["query_time"]}, []string{"71", "81", "91"})
		}},
	{"7", "old-events-are-not-delivered-again", dropIn, inSnapshots,
		"Events and queries up to the Lamport times in the snapshot are not delivered.", func(t *trial) {
			t.file("snap", "clock: 70\nevent-clock: 80\nquery-clock: 90\n")
			a, p := t.agentWithSnapshot()
			p.send(a, user(serfUserEvent, userEvent{LTime: 80, Name: "old"}))
			p.send(a, user(serfUserEvent, userEvent{LTime: 81, Name: "new"}))
			p.send(a, user(serfQuery, p.query(90, 1, "old")))
			p.awaitHandled(a, 91, 2)
			a.awaitOutput("Received event: user-event: new")
			t.containsNot("log", a.stdout.String(), "user-event: old")
			p.neverAnswered(1)
		}},
	{"7", "comments-and-coordinates-are-skipped", dropIn, inSnapshots,
		"Comments and coordinate lines in a snapshot are skipped without a warning.", func(t *trial) {
			t.file("snap", "# comment\ncoordinate: {}\nevent-clock: 80\n")
			a := t.agent("-snapshot=" + filepath.Join(t.dir, "snap"))
			t.equal("event clock", a.stats()["serf"]["event_time"], "81")
			t.containsNot("log", a.stdout.String(), "[WARN]")
		}},
	{"7", "other-lines-are-skipped", hardening, inSnapshots,
		"Invalid lines in a snapshot are skipped, and later lines still count.", func(t *trial) {
			t.file("snap", "what is this\nalive: nospace\nclock: x\nevent-clock: 80\n")
			a := t.agent("-snapshot=" + filepath.Join(t.dir, "snap"))
			t.equal("event clock", a.stats()["serf"]["event_time"], "81")
		}},
	{"7", "torn-last-line-is-ignored", hardening, inSnapshots,
		"A last line of a snapshot that has no newline is ignored.", func(t *trial) {
			t.file("snap", "event-clock: 80\nquery-clock: 9")
			s := t.agent("-snapshot=" + filepath.Join(t.dir, "snap")).stats()["serf"]
			t.equal("clocks", []string{s["event_time"], s["query_time"]}, []string{"81", "1"})
		}},
}

// reloadAgent starts an agent with a configuration file, replaces the file and reloads it.
func (t *trial) reloadAgent(before, after string, args ...string) *agentProc {
	file := t.file("c.json", before)
	a := t.agent(append([]string{"-config-file=" + file}, args...)...)
	t.file("c.json", after)
	a.reload()
	a.awaitOutput("==> Reloading configuration...\n")
	return a
}

var reloadChecks = []check{
	{"7", "reload-tags", dropIn, inReload,
		"After SIGHUP, the agent has the tags of the new configuration, and logs a member-update.", func(t *trial) {
			a := t.reloadAgent(`{"tags": {"a": "1"}}`, `{"tags": {"b": "2"}}`)
			t.eventually("the new tags", func() (any, bool) {
				m, _ := a.member("n1")
				return m.Tags, len(m.Tags) == 1 && m.Tags["b"] == "2"
			})
			a.awaitOutput("EventMemberUpdate: n1")
		}},
	{"7", "reload-log-level", dropIn, inReload,
		"After SIGHUP, the agent logs at the log_level of the new configuration.", func(t *trial) {
			ip := freeAddress()
			file := t.file("c.json", `{"log_level": "err"}`)
			args := []string{"agent", "-node=n1", "-bind=" + ip, "-rpc-addr=" + ip + ":7373", "-profile=local", "-config-file=" + file}
			a := t.newProc("n1", args, nil)
			a.ip, a.RPC = ip, ip+":7373"
			a.begin()
			a.awaitReady()
			t.file("c.json", `{"log_level": "debug"}`)
			a.reload()
			a.awaitOutput("==> Reloading configuration...\n")
			a.awaitOutput("\n") // the new level applies before the next event
			t.eventually("a line at INFO", func() (any, bool) {
				a.cli("event", "-coalesce=false", "x")
				return a.stdout.String(), strings.Contains(a.stdout.String(), "[INFO]")
			})
		}},
	{"7", "reload-leave-on-terminate", dropIn, inReload,
		"After SIGHUP, a new leave_on_terminate applies to the next SIGTERM.", func(t *trial) {
			a := t.reloadAgent(`{}`, `{"leave_on_terminate": true, "tags": {"a": "b"}}`)
			a.awaitOutput("EventMemberUpdate: n1")
			a.checkStop(syscall.SIGTERM, 0, "==> Gracefully shutting down agent...\n")
		}},
	{"7", "reload-of-a-broken-file", dropIn, inReload,
		`If a file is invalid at SIGHUP, the agent prints the error and "Failed to reload configs", and keeps its configuration.`, func(t *trial) {
			a := t.reloadAgent(`{"tags": {"a": "1"}}`, `{`)
			a.awaitOutput("==> Error decoding '" + filepath.Join(t.dir, "c.json") + "': unexpected EOF\n")
			a.awaitOutput("==> Failed to reload configs\n")
			m, _ := a.member("n1")
			t.equal("tags", m.Tags, map[string]string{"a": "1"})
		}},
	{"7", "reload-with-a-bad-level", dropIn, inSignals,
		"If log_level is invalid at SIGHUP, the agent prints that, and still applies the new tags.", func(t *trial) {
			a := t.reloadAgent(`{"tags": {"a": "1"}}`, `{"tags": {"a": "2"}, "log_level": "foo"}`, "-log-level=")
			a.awaitOutput("Invalid log level: FOO")
			a.awaitOutput("EventMemberUpdate: n1")
		}},
	{"7", "reload-with-tags-too-long", dropIn, inSignals,
		`If the tags are too long at SIGHUP, the agent prints "Failed to update tags".`, func(t *trial) {
			a := t.reloadAgent(`{"tags": {"a": "1"}}`, `{"tags": {"a": "`+strings.Repeat("x", 600)+`"}}`)
			a.awaitOutput("==> Failed to update tags: ")
		}},
}
