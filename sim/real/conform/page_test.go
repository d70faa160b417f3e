//go:build real

package conform

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
)

// This file runs the commands of the page Conformance with members that have only the gossip port.
//
// "make suite SUITE=conform-wrong" builds agents that each violate one rule and must fail a check
// for it. Two more agents also fail checks for other rules, and the reports must identify the
// broken rules. A member without optional features must pass the wire level, the commands in
// Conformance and the trial with real agents. Four broken members must fail that trial.

func readPage(t *testing.T) string {
	b, err := os.ReadFile(filepath.Join(root(), conformancePage))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// pageCommands returns the commands of the page that begin with a text.
func pageCommands(t *testing.T, start string) []string {
	commands := regexp.MustCompile(`(?m)^`+start+`.*`).FindAllString(readPage(t), -1)
	if len(commands) == 0 {
		t.Fatalf("%s has no command %q", conformancePage, start)
	}
	return commands
}

// gossipOnly returns the path of a script that runs a build of our agent as in withoutRPC.
func gossipOnly(t *testing.T, program string) string {
	return writeFile(t, "member", fmt.Sprintf("#!/bin/sh\nserf='%s'\n%s\n", program, withoutRPC))
}

// wantPassingCommand runs a command of the page in the repository.
func wantPassingCommand(t *testing.T, command, member string, env ...string) {
	cmd := exec.Command("sh", "-c", strings.ReplaceAll(command, "./member", "'"+member+"'"))
	cmd.Dir, cmd.Env = root(), append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "passed\tTest") {
		t.Errorf("%s: %v\n%s", command, err, out)
	}
}

func TestCommandForOneCheckNeedsNoRPC(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range pageCommands(t, "bin/conform ") {
		command = strings.Replace(command, "bin/conform", "'"+self+"'", 1)
		wantPassingCommand(t, command, gossipOnly(t, process.Ours))
		// The name of a check is enough to select it, without a level.
		wantPassingCommand(t, strings.Replace(command, "-level=wire", "", 1), gossipOnly(t, process.Ours))
	}
}

// TestWrongAgentsExcludeThePagesCommands runs the commands with the minimal member, if -wrong is
// set. Otherwise it only tests that the page has them.
func TestWrongAgentsExcludeThePagesCommands(t *testing.T) {
	commands := slices.Concat(pageCommands(t, "make conform "), pageCommands(t, "bin/conform "))
	if !*buildWrong {
		return
	}
	member := gossipOnly(t, buildWith(t, overlayOf(t, omissions)))
	for _, command := range commands {
		// TestWrongAgentsExcludeAMinimalOne runs all checks of wire. The checks of this section
		// also include some that need RPC, if a command lacks its level.
		wantPassingCommand(t, command, member, "SECTION=user-events")
	}
}

// trialMembers are the members for the trial among real agents, with their edits by file.
var trialMembers = []struct {
	what  string
	edits map[string][]string
	fails []int // steps that must differ from the page; others may follow from them
}{
	{"minimal", omissions, nil},
	{"never refutes", map[string][]string{
		"swim/internal/local/local.go": {"accuser string) {\n", "accuser string) {\nif true {\nreturn\n}\n"},
	}, []int{3}},
	{"drops events and queries", map[string][]string{
		"membership/dispatch.go": {"err = c.queries.OnMessageAfter(now, b, min(c.waited, c.node.Waited()))", ""},
		"eventbus/user.go":       {"gossip bool, t Transit) (Arrival, error) {\n", "gossip bool, t Transit) (Arrival, error) {\nif true {\nreturn Arrival{}, nil\n}\n"},
	}, []int{4, 6}},
	{"has no suspicions", map[string][]string{
		"swim/internal/judge/judge.go": {"j.suspect(member, failureReport{incarnation: incarnation, from:", "j.dead(member, failureReport{incarnation: incarnation, from:"},
	}, []int{2}},
	{"never marks a member dead", map[string][]string{
		"swim/internal/judge/dead.go": {"dead(member uint32, a failureReport) {\n", "dead(member uint32, a failureReport) {\nif member != j.table.Self() {\nreturn\n}\n"},
		"swim/internal/judge/suspicion.go": {"delete(j.suspicions.byMember, member)\n\tr := j.table.Get(member)",
			"if true {\ns.timer = j.env.Timers.Start(timer.Suspicion, member, j.env.Now()+int64(time.Hour))\nreturn\n}\nr := j.table.Get(member)"},
	}, []int{6}},
}

// trialStep matches a block of commands, and the block with its output.
var trialStep = regexp.MustCompile("```\n([^`]*)```\n\n~~~\n([^~]*)~~~")

// TestWrongAgentsFailTheTrial tests that the edits still apply to the sources. With -wrong, it also
// builds the members and runs the trial with each.
func TestWrongAgentsFailTheTrial(t *testing.T) {
	steps := trialStep.FindAllStringSubmatch(readPage(t), -1)
	if want := strings.Count(readPage(t), "\n**"); len(steps) != want || want == 0 {
		t.Fatalf("found %d of the %d steps of the trial", len(steps), want)
	}
	for _, m := range trialMembers {
		t.Run(m.what, func(t *testing.T) {
			overlay := overlayOf(t, m.edits)
			if !*buildWrong {
				return
			}
			member := gossipOnly(t, buildWith(t, overlay))
			t.Parallel() // after the build, which would delay the other trials
			for i, got := range runTrial(t, steps, member) {
				want, mustFail := steps[i][2], slices.Contains(m.fails, i+1)
				switch {
				case got == want && mustFail:
					t.Errorf("the member passes step %d", i+1)
				case got != want && m.fails == nil:
					t.Errorf("step %d prints\n%sinstead of\n%s", i+1, got, want)
				case got != want:
					t.Logf("step %d prints %q", i+1, got)
				}
			}
		})
	}
}

// runTrial runs the steps in one shell, on addresses of its own. It returns the output of each.
func runTrial(t *testing.T, steps [][]string, member string) []string {
	const separator = "end of the step\n"
	dir, script := t.TempDir(), ""
	for _, step := range steps {
		script += step[1] + "echo " + separator
	}
	for name, program := range map[string]string{"serf": process.Ours, "member": member} {
		if err := os.Symlink(program, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", strings.ReplaceAll(script, "127.0.7", process.LoopbackSubnet(t)))
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	r, err := process.Run(cmd)
	if err != nil {
		if cmd.Process != nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if no agent is left
		}
		t.Fatal(err)
	}
	outputs := strings.Split(r.Stdout, separator)
	if len(outputs) != len(steps)+1 {
		t.Fatalf("the trial has not ended:\n%s%s", r.Stdout, r.Stderr)
	}
	return outputs[:len(steps)]
}
