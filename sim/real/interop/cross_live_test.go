//go:build real

package interop

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
)

// TestMonitorsPrintTheSame follows each agent with both clients at the same time. Intended
// difference: members of events are readable, which HashiCorp Serf prints in a debug notation.
func TestMonitorsPrintTheSame(t *testing.T) {
	t.Parallel()
	var events [][]string // of each agent
	for _, s := range []side{ours, theirs} {
		a := start(t, s, "watched-"+s.name)
		clients := []*monitor{follow(t, ours, a), follow(t, theirs, a)}
		for _, m := range clients {
			m.awaitOutput(t, "[INFO] agent: Serf agent starting\n")
			m.awaitOutput(t, "[INFO] agent.ipc: Accepted client: ")
		}
		for i, payload := range [][]string{nil, {""}, {"v1"}, {"dHg9MQ=="}, {"a\"\n\tb"}, {"\x01\xff\u00fc"}} {
			a.must(t, s, "event", append([]string{"-coalesce=false", fmt.Sprint("deploy-", i)}, payload...)...)
			a.must(t, s, "query", append([]string{"-timeout=100ms", fmt.Sprint("up-", i)}, payload...)...)
		}
		for _, m := range clients {
			m.awaitOutput(t, "\tName: \"up-5\"\n")
		}
		eventually(t, "both monitors print the same events of "+s.name, func() error {
			if us, them := clients[0].events(), clients[1].events(); len(us) != 12 || !slices.Equal(us, them) {
				return fmt.Errorf("ours:\n%q\ntheirs:\n%q", us, them)
			}
			return nil
		})
		events = append(events, clients[1].events())
		for _, m := range clients {
			if err := m.process.Signal(syscall.SIGINT); err != nil {
				t.Fatal(err)
			}
			m.checkExit(t, 0)
		}
		last := []*monitor{follow(t, ours, a), follow(t, theirs, a)}
		for _, m := range last {
			m.awaitOutput(t, "[INFO] agent: Serf agent starting\n")
		}
		a.Kill()
		for _, m := range last {
			m.checkExit(t, 1)
			m.awaitOutput(t, "\n\nRemote side ended the monitor! ")
		}
	}
	for i, event := range events[0] {
		if us, them := queryID.ReplaceAllString(event, ""), queryID.ReplaceAllString(events[1][i], ""); us != them {
			t.Errorf("agents send different events\nours:   %q\ntheirs: %q", us, them)
		}
	}
}

// Debian's serf closes the connection that asks for its recent events.
func TestWatchShowsHistoryOfDebiansAgent(t *testing.T) {
	t.Parallel()
	a := start(t, theirs, "watched")
	start(t, theirs, "earlier", "-join="+a.Bind)
	a.AwaitLog(t, "EventMemberJoin: earlier")
	var screen process.Output
	cmd := exec.Command("script", "-qfc", "stty rows 24 cols 120; exec "+ours.path+" watch -rpc-addr="+a.RPC, "/dev/null")
	cmd.Env, cmd.Stdout = append(os.Environ(), "TERM=xterm"), &screen
	keys, err := cmd.StdinPipe()
	mustSucceed(t, err)
	p, err := process.Start(cmd)
	mustSucceed(t, err)
	defer p.Kill()
	eventually(t, "the history is shown", func() error { return contains(screen.String(), "member-join") })
	fmt.Fprint(keys, "q")
	_, err = p.Wait(convergeTimeout)
	mustSucceed(t, err)
	if strings.Contains(screen.String(), "disconnected") {
		t.Errorf("the screen reports a lost connection:\n%q", screen.String())
	}
}

var queryID = regexp.MustCompile(`\tID: \d+\n`)

// monitor is a running "serf monitor".
type monitor struct {
	side
	process *process.Process
	out     *process.Output
}

func follow(t *testing.T, s side, a *agent, args ...string) *monitor {
	t.Helper()
	m := &monitor{side: s, out: &process.Output{}}
	cmd := a.ClientCommand(t.Context(), s.path, "monitor", args...)
	cmd.Stdout, cmd.Stderr = m.out, m.out
	var err error
	if m.process, err = process.Start(cmd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.process.Kill)
	return m
}

func (m *monitor) awaitOutput(t *testing.T, text string) {
	t.Helper()
	eventually(t, fmt.Sprintf("the monitor of %s prints %q", m.name, text), func() error {
		if got := m.out.String(); !strings.Contains(got, text) {
			return fmt.Errorf("printed %q", tail(got, 20))
		}
		return nil
	})
}

// events returns the printed user events and queries, with their fields sorted: HashiCorp Serf
// prints them in random order.
func (m *monitor) events() []string {
	var events []string
	for _, block := range eventBlock.FindAllString(m.out.String(), -1) {
		fields := strings.Split(strings.TrimSpace(block), "\n")
		slices.Sort(fields)
		if event := strings.Join(fields, "\n"); strings.Contains(event, "\tName: ") {
			events = append(events, event)
		}
	}
	return events
}

var eventBlock = regexp.MustCompile(`(?m)^Event Info:\n(\t.*\n)+`)

// checkExit waits until the command exits and checks the status.
func (m *monitor) checkExit(t *testing.T, want int) {
	t.Helper()
	if status, err := m.process.Wait(convergeTimeout); status != want || err != nil {
		t.Errorf("the monitor of %s exited with %d, %v, want %d", m.name, status, err, want)
	}
}

// TestLeavesByBothSides runs serf leave of each side on an agent of each side.
func TestLeavesByBothSides(t *testing.T) {
	t.Parallel()
	for _, s := range []side{ours, theirs} {
		var outcomes []outcome
		for _, client := range []side{theirs, ours} {
			a := start(t, s, "leaving-"+s.name+"-"+client.name)
			outcomes = append(outcomes, client.command(t, nil, "leave", "-rpc-addr="+a.RPC))
			checkExit(t, a, 0)
		}
		if outcomes[0] != outcomes[1] || outcomes[0].code != 0 {
			t.Errorf("leave of %s\ntheirs: %v\nours:   %v", s.name, outcomes[0], outcomes[1])
		}
	}
}

// TestAgentsPrintTheSame compares the whole output of an agent that is stopped by a signal.
func TestAgentsPrintTheSame(t *testing.T) {
	t.Parallel()
	for signal, want := range map[syscall.Signal]int{syscall.SIGINT: 0, syscall.SIGTERM: 1} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			var outputs []string
			for _, s := range []side{theirs, ours} {
				a := newAgent(t, s, "web1", "-tag", "role=web", "-event-handler", "user:x=true")
				a.MustStart(t)
				a.AwaitLog(t, "Received event: member-join")
				if err := a.Signal(signal); err != nil {
					t.Fatal(err)
				}
				checkExit(t, a, want)
				gossip, _, _ := net.SplitHostPort(a.Bind)
				text := strings.NewReplacer(a.Bind, "BIND", a.RPC, "RPC", gossip, "HOST").Replace(a.Log())
				outputs = append(outputs, varyingOutput.ReplaceAllString(text, ""))
			}
			if outputs[0] != outputs[1] {
				t.Errorf("theirs:\n%s\nours:\n%s", outputs[0], outputs[1])
			}
		})
	}
}

// varyingOutput matches connections of this test, the last event, which an agent may exit before,
// and the time of all other log lines.
var varyingOutput = regexp.MustCompile(`(?m)^.*Accepted client: .*\n|^.*event: member-leave\n|` +
	`^ +\d{4}/\d\d/\d\d \d\d:\d\d:\d\d `)
