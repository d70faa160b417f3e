//go:build real

package conform

import (
	"encoding/xml"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
)

// This file tests what "make conform" does with other programs.

// needOurAgent skips a test of the suite if -agent names a program, which may have any fault.
func needOurAgent(t *testing.T) {
	if otherProgram {
		t.Skip("this tests the suite with this project's agent; run it without -agent")
	}
}

// runSuite runs the checks as "make conform" does.
func runSuite(t *testing.T, args ...string) (out string, ok bool) {
	r, err := process.Run(exec.Command(os.Args[0], append([]string{"-test.run=^Test(Gossip|Serf|RPC|CLI|Agent|Handler)$"}, args...)...))
	if err != nil {
		t.Fatal(err)
	}
	return r.Stdout + r.Stderr, r.Status == 0
}

// writeFile writes an executable file, and returns its path.
func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// agentScript returns the flag -agent for a shell script, in which $serf is the agent under test.
func agentScript(t *testing.T, script string) string {
	return "-agent=" + writeFile(t, "serf", fmt.Sprintf("#!/bin/sh\nserf='%s'\n%s\n", process.Ours, script))
}

func wantTexts(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q:\n%s", want, out)
		}
	}
}

func readJUnit(t *testing.T, path string) (report junitReport) {
	b, err := os.ReadFile(path)
	if err == nil {
		err = xml.Unmarshal(b, &report)
	}
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// withoutRPC runs the agent without output, and with RPC at another address than the checks expect.
const withoutRPC = `exec "$serf" "$@" -rpc-addr="${3#-bind=}:7374" >/dev/null 2>&1`

func TestAgentWithoutLogAndRPCPassesWireChecks(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	out, ok := runSuite(t, agentScript(t, withoutRPC), "-level=wire", "-section=pings,joins,tags")
	if !ok || !strings.Contains(out, "passed\tTestGossip/11.4/joiner-sends-its-state\t") || strings.Contains(out, "TestRPC") {
		t.Error(out)
	}
}

func TestTrialStartNamesWhatIsMissing(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	for name, c := range map[string]struct{ script, want string }{
		"exits":    {"echo 'unknown flag -profile' >&2; exit 2", `has died: exit status 2. It printed "unknown flag -profile".`},
		"no ports": {"sleep 60", "accepts no TCP connection at 127."},
		"no RPC":   {withoutRPC, "The agent accepts no RPC connection at 127."},
		"no ack":   {`exec "$serf" "$@" -node=other`, "The agent sends no ack for a ping to UDP 127."},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			junit := writeFile(t, "report.xml", "an earlier report")
			out, ok := runSuite(t, agentScript(t, c.script), "-level=all", "-junit="+junit)
			if ok || strings.Contains(out, "TestGossip") {
				t.Errorf("the checks have run:\n%s", out)
			}
			wantTexts(t, out, c.want)
			wantTexts(t, readJUnit(t, junit).Suites[0].Cases[0].Failure.Text, c.want)
		})
	}
}

func TestProgramThatCannotBeExecutedGetsAReport(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ text, cause, hint string }{
		"no interpreter line": {"exit 0\n", "exec format error", "such as #!/bin/sh"},
		"other processor":     {"\x7fELF\x02\x01\x01", "exec format error", "for this system and processor"},
		"missing interpreter": {"#!/missing/python9\n", "no such file", "the interpreter in the line #! exists"},
		"Windows line ending": {"#!/bin/sh\r\nexit 0\r\n", "no such file", "no Windows line ending"},
	} {
		t.Run(name, func(t *testing.T) {
			agent, junit := "-agent="+writeFile(t, "member", c.text), writeFile(t, "report.xml", "an earlier report")
			out, ok := runSuite(t, agent, "-level=wire", "-junit="+junit)
			if ok {
				t.Error("the run has succeeded")
			}
			wantTexts(t, out, "the trial start of ", c.cause, c.hint)
			wantTexts(t, readJUnit(t, junit).Suites[0].Cases[0].Failure.Text, c.cause)

			// Without a level, the checks run. These use a shared agent, their own, and a command.
			out, _ = runSuite(t, agent, "-test.run=^Test(Gossip|CLI)$//^(names-are-case-sensitive|join-is-copied|help-command-is-127)$")
			if n := strings.Count(out, "rule:     (not tested"); n != 3 || strings.Contains(out, "panic") {
				t.Errorf("%d checks say that their rule was not tested, want 3:\n%s", n, out)
			}
		})
	}
}

// The agent has other tags than the checks give it, and so fails all three wire checks of Tags.
func TestKnownDifferencesAndJUnitReport(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	agent, junit := agentScript(t, `exec "$serf" "$@" -tag 'more=<&>'`), filepath.Join(t.TempDir(), "report.xml")
	const two = "TestSerf/4.1/no-tags-are-an-empty-map one tag\nTestSerf/4.1/several-tags\n"
	out, ok := runSuite(t, agent, "-level=wire", "-section=tags", "-known="+writeFile(t, "known", two), "-junit="+junit)
	wantTexts(t, out, "rule:     The Meta of an agent with a tag is", "source:   docs/internals/protocol.md#tags",
		`seen:     {more: "<&>", role: "web"}`, "known\tTestSerf/4.1/several-tags\t")
	if suite := readJUnit(t, junit).Suites[0]; ok || suite.Name != "wire" || suite.Tests != 3 || suite.Failures != 1 || suite.Skipped != 2 {
		t.Errorf("succeeded: %v, report: %+v", ok, suite)
	}
	three := "-known=" + writeFile(t, "known", two+"TestSerf/4.1/tags-are-a-map-behind-ff")
	if out, ok := runSuite(t, agent, "-level=wire", "-section=tags", three); !ok {
		t.Errorf("with all differences listed:\n%s", out)
	}
	if out, ok := runSuite(t, "-agent="+process.Ours, "-level=wire", "-section=tags", three); ok || !strings.Contains(out, "remove it from the list") {
		t.Errorf("with differences that the agent does not have:\n%s", out)
	}
}

func TestFailureBeginsWithTheDeathOfTheAgent(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	tr := newTrial("name", t.TempDir())
	defer tr.finish()
	tr.attempt(func(t *trial) {
		a, p := t.cluster()
		p.awaitPings(2)
		a.Process.Kill()
		t.failf("no ack")
	})
	text := judge(packetChecks[0], tr).text
	if !strings.HasPrefix(text, "The agent n1 has died: signal: killed.") {
		t.Error(text)
	}
	wantTexts(t, text, `Node: "p1", SeqNo: `, "SourceAddr: 127.", "  p1 > n1  stream: push/pull {Join: true, Nodes: 1",
		"  n1 > p1  stream (compress): push/pull", "  n1 > p1  packet", "  p1 > n1  packet: ack", "  the check fails\n")
}

// A crash closes a stream without a reply, which is all that some checks expect.
func TestCheckFailsIfItsAgentHasDied(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	c := check{at: "1", name: "crash", level: wire, run: func(t *trial) { t.agent().signal(syscall.SIGKILL) }}
	tr := runCheck(t, families[0], c)
	defer tr.finish()
	if v := judge(c, tr); v.outcome != failed || !strings.HasPrefix(v.text, "The agent n1 has died") {
		t.Errorf("%v: %s", v.outcome, v.text)
	}
}

func TestRunThatCannotBeginReplacesTheJUnitReport(t *testing.T) {
	t.Parallel()
	for _, mistake := range []string{"-agent=./missing", "-level=wires", "-section=ping", "-known=./missing"} {
		junit := writeFile(t, "report.xml", "an earlier report")
		if out, ok := runSuite(t, mistake, "-junit="+junit); ok || readJUnit(t, junit).Suites[0].Failures != 1 {
			t.Errorf("%s: the run or its report shows a success:\n%s", mistake, out)
		}
	}
}

func TestListOfChecksHasThreeColumns(t *testing.T) {
	t.Parallel()
	out, _ := runSuite(t, "-agent="+process.Ours, "-list-checks")
	if first, _, _ := strings.Cut(out, "\n"); strings.Count(first, "\t") != 2 {
		t.Errorf("got %q, want a name, a subject and a statement", first)
	}
}

func TestChecksOfPortsCannotUseTheInterface(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	for name, use := range map[string]func(*agentProc){
		"RPC":      func(a *agentProc) { a.client() },
		"commands": func(a *agentProc) { a.cli("members") },
		"the log":  func(a *agentProc) { a.awaitOutput("") },
	} {
		tr := newTrial(name, t.TempDir())
		tr.portsOnly = true
		tr.attempt(func(t *trial) { use(t.sharedAgent()) })
		tr.finish()
		wantTexts(t, tr.failure, "must not use "+name)
	}
}

func TestInvalidSelectionsAreRejected(t *testing.T) {
	for _, c := range []struct{ levels, sections, want string }{
		{"wire,wires", "", `unknown level "wires": use wire, `},
		{"", "ping", `section "ping" has no checks`},
		{"wire", "pings,banner", `section "banner" has no checks`},
	} {
		if _, err := parseSelection(c.levels, c.sections); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestFileOfDifferencesIsParsed(t *testing.T) {
	const a, b = "TestCLI/4/join", "TestCLI/4/leave"
	got, err := parseDifferences("f", "\ufeff# comment\r\n\r\n "+a+"\tother  words\r\n"+b+" sometimes late")
	if want := (map[string]difference{a: {why: "other words"}, b: {"sometimes late", true}}); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
	if _, err := parseDifferences("f", a+"\nTestCLI/4/jion\n"); err == nil || !strings.Contains(err.Error(), `f:2: there is no check "TestCLI/4/jion"`) {
		t.Errorf("got %v", err)
	}
}

// With AGENT=$SERF and no such variable, a job would otherwise pass without testing its program.
func TestEmptyAgentIsRejected(t *testing.T) {
	t.Parallel()
	out, ok := runSuite(t, "-agent=", "-level=wire", "-section=tags")
	if ok {
		t.Error("the run has succeeded")
	}
	wantTexts(t, out, "AGENT is empty")
}

func TestFailureAndReturnIsNoRefutation(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	tr := newTrial("name", t.TempDir())
	tr.portsOnly = true
	defer tr.finish()
	tr.attempt(func(t *trial) {
		a, p := t.cluster()
		p.setSilent(true, true)
		p.await("dead", isAbout(typeDead, p.name))
		p.refute(a)
	})
	wantTexts(t, tr.failure, "expected: no dead message about p1")
}

// A late ack has the same effect as this suspect message.
func TestPeerRefutesUntilItIsSilenced(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	tr := newTrial("name", t.TempDir())
	tr.portsOnly = true
	defer tr.finish()
	tr.attempt(func(t *trial) {
		a, p := t.cluster()
		p.send(a, message(typeSuspect, failureReport{1, p.name, "reporter"}))
		p.awaitEntry(a, p.name, "has refuted", func(n nodeState) bool { return n.State == stateAlive && n.Incarnation > 1 })
		p.setSilent(false, false)
		before := p.incarnation()
		p.send(a, message(typeSuspect, failureReport{before, p.name, "reporter"}))
		p.await("the second suspicion", p.isAccused(typeSuspect))
		p.fence(a, 1)
		t.equal("incarnation", p.incarnation(), before)
	})
	if tr.failure != "" {
		t.Error(tr.failure, tr.evidence())
	}
}

func TestFailureNamesAPreparationInProgress(t *testing.T) {
	for want, run := range map[string]func(*trial){
		"during:   the preparation, in which p1 joins\nno reply": func(t *trial) { t.prepare("p1 joins", func() { t.failf("no reply") }) },
		"no ack": func(t *trial) {
			t.prepare("p1 joins", func() {})
			t.failf("no ack")
		},
	} {
		tr := newTrial("name", "")
		tr.attempt(run)
		if tr.failure != want {
			t.Errorf("got %q, want %q", tr.failure, want)
		}
	}
}

func TestCrashDuringAStallIsNotRepeated(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	runs := 0
	tr := runCheck(t, families[0], check{at: "1", name: "crash", level: wire, run: func(t *trial) {
		runs++
		if runs == 1 {
			t.stalled.Store(true)
			t.agent().signal(syscall.SIGKILL)
		}
	}})
	defer tr.finish()
	if runs != 1 || tr.failure == "" {
		t.Errorf("%d runs and the failure %q", runs, tr.failure)
	}
}

func TestOnlyAFailureInATimedStepIsRepeated(t *testing.T) {
	needOurAgent(t) // with Debian's serf, each failure is repeated
	for want, run := range map[int]func(*trial){
		attemptsMax: func(t *trial) { t.timed(func() { t.failf("late") }) },
		1: func(t *trial) {
			t.timed(func() {})
			t.failf("wrong")
		},
	} {
		runs := 0
		tr := runCheck(t, families[0], check{at: "1", name: "late", level: wire, run: func(t *trial) {
			runs++
			run(t)
		}})
		if tr.failure == "" || (runs != want && !tr.stalled.Load()) {
			t.Errorf("%d runs and the failure %q, want %d runs", runs, tr.failure, want)
		}
	}
}

func TestFailureDuringAStallIsRepeated(t *testing.T) {
	for _, c := range []struct{ stalls, runs int }{{1, 2}, {attemptsMax, attemptsMax}} {
		runs := 0
		tr := runCheck(t, families[0], check{at: "1", name: "late", level: wire, run: func(t *trial) {
			runs++
			if runs <= c.stalls {
				t.stalled.Store(true)
				t.failf("no ack")
			}
		}})
		if fails := c.stalls == attemptsMax; runs != c.runs || fails != (tr.failure != "") {
			t.Errorf("with %d stalls: %d runs and the failure %q", c.stalls, runs, tr.failure)
		}
	}
}
