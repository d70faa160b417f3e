package main

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"serf/sim/testutil"
)

// monitored starts an agent and a monitor, and waits for the first line of the monitor.
func monitored(t *testing.T) (agent, monitor *runningCommand, rpcAddr string) {
	t.Helper()
	agent = startAgent(program{}, "n1")
	m := agent.awaitOutput(t, banner)
	monitor = startCommand("monitor", "-log-level=debug", "-rpc-addr="+m[2])
	monitor.awaitOutput(t, `^\d{4}/.* \[INFO\] agent: Serf agent starting$`)
	return agent, monitor, m[2]
}

func TestMonitorShowsLogAndEvents(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	agent, monitor, addr := monitored(t)
	defer agent.stop()
	defer monitor.stop()
	var out bytes.Buffer
	p := &program{stdin: strings.NewReader(""), stdout: &out, stderr: &out, shortWaits: testTimeout, getenv: func(string) string { return "" }}
	if got := p.run(context.Background(), []string{"event", "-rpc-addr=" + addr, "-coalesce=false", "deploy", "a\nb"}); got != 0 {
		t.Fatalf("event ended with %d: %s", got, out.String())
	}
	monitor.awaitOutput(t, `^Event Info:\n\tEvent: "user"\n\tName: "deploy"\n\tPayload: \[\]byte\{0x61, 0xa, 0x62\}\n\tLTime: \d+\n\tCoalesce: false$`)
	monitor.signals <- os.Interrupt
	monitor.checkExit(t, 0)
	agent.stop()
	agent.checkExit(t, 1)
}

func TestMonitorPrintsOneObjectALine(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	agent, text, addr := monitored(t)
	defer agent.stop()
	text.stop()
	monitor := startCommand("monitor", "-format=json", "-event=user:deploy", "-rpc-addr="+addr)
	defer monitor.stop()
	monitor.awaitOutput(t, `^\{"log":"\d{4}/.* \[INFO\] agent: Serf agent starting"\}$`)
	for _, args := range [][]string{{"other"}, {"deploy", "a\xff"}} {
		if out, _, status := runAgainst(addr, testTimeout, append([]string{"event", "-coalesce=false"}, args...)...); status != 0 {
			t.Fatalf("event ended with %d: %s", status, out)
		}
	}
	want := `^\{"event":"user","name":"deploy","payload":"a\x{fffd}","payload_base64":"Yf8=","ltime":\d+,"coalesce":false\}$`
	monitor.awaitOutput(t, want)
	agent.stop()
	monitor.checkExit(t, 1)
	out := monitor.out.String()
	if strings.Contains(out, `"name":"other"`) || !strings.Contains(out, `{"error":"Remote side ended the monitor! `) {
		t.Errorf("unexpected event, or no final error message, in:\n%s", out)
	}
	text.checkExit(t, 1)
}

func TestLogOnly(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	agent, text, addr := monitored(t)
	defer agent.stop()
	defer text.stop()
	monitor := startCommand("monitor", "-no-events", "-rpc-addr="+addr)
	defer monitor.stop()
	monitor.awaitOutput(t, `^\d{4}/.* \[INFO\] agent: Serf agent starting$`)
	if out, _, status := runAgainst(addr, testTimeout, "event", "-coalesce=false", "deploy"); status != 0 {
		t.Fatalf("event ended with %d: %s", status, out)
	}
	text.awaitOutput(t, `^Event Info:\n\tEvent: "user"$`)
	monitor.awaitOutput(t, `Received event: user-event: deploy$`)
	agent.stop()
	for _, a := range []*runningCommand{text, monitor} {
		a.checkExit(t, 1)
	}
	if strings.Contains(monitor.out.String(), "Event Info:") {
		t.Errorf("an event in\n%s", monitor.out)
	}
}

func TestEventsOnly(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	agent, text, addr := monitored(t)
	defer agent.stop()
	text.stop()
	monitor := startCommand("monitor", "-no-log", "-format=json", "-rpc-addr="+addr)
	defer monitor.stop()
	seen := func() bool { // the monitor may not have subscribed yet
		_, _, _ = runAgainst(addr, testTimeout, "event", "-coalesce=false", "deploy")
		return strings.Contains(monitor.out.String(), `{"event":"user","name":"deploy","payload":"","ltime":`)
	}
	testutil.Eventually(t, "an event", seen)
	monitor.signals <- os.Interrupt
	if status, err := monitor.exitStatus(); err != nil || status != 0 || strings.Contains(monitor.out.String(), `"log"`) {
		t.Errorf("exit status %d, %v, want 0 and events alone; output:\n%s", status, err, monitor.out)
	}
	agent.stop()
	for _, a := range []*runningCommand{agent, text} {
		a.checkExit(t, 1)
	}
}

func TestMonitorExitsWithItsAgent(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	agent, monitor, _ := monitored(t)
	defer monitor.stop()
	agent.stop()
	agent.checkExit(t, 1)
	status, err := monitor.exitStatus()
	if err != nil || status != 1 {
		t.Errorf("exit status %d, %v, want 1", status, err)
	}
	if text := monitor.out.String(); !strings.Contains(text, "\n\nRemote side ended the monitor! ") {
		t.Errorf("no final error message in:\n%s", text)
	}
}

func TestMonitorReconnectsWithoutRepeatingLines(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	addr := "unix://" + testutil.ShortTempDir(t) + "/s"
	first := startAgent(program{}, "n1", "-rpc-addr="+addr)
	defer first.stop()
	first.awaitOutput(t, banner)
	monitor := startCommand("monitor", "-reconnect", "-no-events", "-rpc-addr="+addr)
	defer monitor.stop()
	monitor.awaitOutput(t, `EventMemberJoin: n1 `)
	first.stop()
	first.checkExit(t, 1)
	monitor.awaitOutput(t, `^connection to the agent lost, reconnecting every second$`)
	second := startAgent(program{}, "n2", "-rpc-addr="+addr)
	defer second.stop()
	for _, line := range []string{`^reconnected$`, `EventMemberJoin: n2`} {
		monitor.awaitOutput(t, line)
	}
	monitor.signals <- os.Interrupt
	monitor.checkExit(t, 0)
	if out := monitor.out.String(); strings.Contains(out, "Remote side ended") || strings.Count(out, "EventMemberJoin: n1 ") != 1 {
		t.Errorf("unexpected final error message, or repeated lines, in:\n%s", out)
	}
	second.stop()
	second.checkExit(t, 1)
}

func TestReconnectedMonitorPrintsOnlyNewLines(t *testing.T) {
	const first, second, third = "2026/10/25 02:59:58 [INFO] a", "2026/10/25 02:59:59 [INFO] b", "2026/10/25 02:59:59 [INFO] c"
	const earlier = "2026/10/25 02:00:05 [ERR] d" // an hour later, after the end of summer time
	for _, tt := range []struct {
		name                 string
		before, after, shown []string
	}{
		{"first connection", nil, []string{first, first}, []string{first, first}},
		{"repeated lines", []string{first, second}, []string{first, second, third}, []string{third}},
		{"clock set back", []string{first, second}, []string{first, second, earlier}, []string{earlier}},
		{"new agent in another time zone", []string{first, second}, []string{earlier, third}, []string{earlier, third}},
		{"same text again", []string{first, second}, []string{first, second, second}, []string{second}},
		{"text of an old line after a new one", []string{first, second}, []string{second, third, first}, []string{third, first}},
	} {
		var r resume
		for _, line := range tt.before {
			r.isNew(line)
		}
		r.connected()
		if got := slices.DeleteFunc(slices.Clone(tt.after), func(line string) bool { return !r.isNew(line) }); !slices.Equal(got, tt.shown) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.shown)
		}
	}
}

func TestInterruptedQueriesExitImmediately(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	agent := startAgent(program{}, "n1")
	defer agent.stop()
	m := agent.awaitOutput(t, banner)
	query := startCommand("query", "-rpc-addr="+m[2], "-wait", "-timeout=1h", "up")
	defer query.stop()
	query.awaitOutput(t, "Ack from 'n1'")
	query.signals <- os.Interrupt
	if status, err := query.exitStatus(); err != nil || status != 1 || !strings.Contains(query.out.String(), "Total Acks: 1\nTotal Responses: 0\n") {
		t.Errorf("exit status %d, %v, want 1 and a summary; output:\n%s", status, err, query.out)
	}
	other := startAgent(program{}, "n2", "-join="+m[1])
	defer other.stop()
	other.awaitOutput(t, "Join completed")
	other.stop() // without a leave: the test waits for its ack
	other.checkExit(t, 1)
	reachability := startCommand("reachability", "-rpc-addr="+m[2])
	defer reachability.stop()
	reachability.awaitOutput(t, "Starting reachability test")
	reachability.signals <- os.Interrupt
	if status, err := reachability.exitStatus(); err != nil || status != 1 || !strings.Contains(reachability.out.String(), "Test interrupted\n") {
		t.Errorf("exit status %d, %v, want 1 and a word; output:\n%s", status, err, reachability.out)
	}
	agent.stop()
	agent.checkExit(t, 1)
}
