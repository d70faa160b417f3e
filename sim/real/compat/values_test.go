//go:build real && linux

package compat

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

const valuesKey = "-encrypt=YWFhYWFhYWFhYWFhYWFhYQ=="

// wantReached checks the last line of a change that nothing uses.
func wantReached(t testing.TB, output string, members int) {
	t.Helper()
	if want := fmt.Sprintf("Members that have the change: %d\n", members); !strings.HasSuffix(output, want) {
		t.Errorf("got the output %q, want one that ends with %q", output, want)
	}
}

func TestValuesDoNotDisturbOtherAgents(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), process.NewCluster(t)
	a := c.Add(process.Ours, valuesKey, "-snapshot="+dir+"/a")
	earlier := c.Add(released, valuesKey, "-snapshot="+dir+"/b")
	hashicorp := c.Add(process.Theirs, valuesKey, "-node=hashicorp")
	c.Join(c.Agents...)
	c.AwaitAgreement()
	testutil.Want(t, "the output", a.MustRun(t, "values", "-set", "x=on"),
		"x is now \"on\"; it was not set\nMembers that have the change: 2\nMembers that do not support values: hashicorp\n")
	for _, other := range []*process.Agent{earlier, hashicorp} {
		for line := range strings.Lines(other.Log()) {
			if strings.Contains(line, "[ERR") || strings.Contains(line, "_serf_values") {
				t.Errorf("%s logged %s", other.Node, line)
			}
		}
	}
	// The package replaces the command before it restarts the agent.
	for _, step := range []struct {
		agent   *process.Agent
		program string
		arg     string
		status  int
		want    string
	}{
		{hashicorp, process.Ours, "-set=x=off", 1, ""},
		{earlier, process.Ours, "-get=x", 0, "on\n"},
		{earlier, process.Ours, "-set=x=new", 0, "Members that have the change: 2\n"},
		{a, released, "-get=x", 0, "new\n"},
		{a, released, "-set=x=newer", 0, "Members that have the change: 2\n"},
		{earlier, process.Ours, "-history", 0, `  x  "newer"  `},
	} {
		r, err := process.Run(step.agent.ClientCommand(t.Context(), step.program, "values", step.arg))
		if err != nil || r.Status != step.status || !strings.Contains(r.Stdout, step.want) {
			t.Errorf("%s on %s: got %+v, %v", step.arg, step.agent.Node, r, err)
		}
	}
}

func TestEarlierAgentOrRenderNeverCountsAsApplied(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), process.NewCluster(t)
	const handler = "-event-handler=value:x=true"
	a := c.Add(process.Ours, "-snapshot="+dir+"/a", handler)
	earlier := c.Add(released, "-snapshot="+dir+"/b", handler)
	upgraded := c.Add(process.Ours, "-snapshot="+dir+"/c")
	c.Add(process.Theirs, "-node=hashicorp")
	c.Join(c.Agents...)
	c.AwaitAgreement()
	a.MustRun(t, "values", "-set", "x=on")
	// Each render is of the other version than its agent.
	testutil.WriteFile(t, dir+"/template", `{{value "x"}}`)
	for agent, program := range map[*process.Agent]string{earlier: process.Ours, upgraded: released} {
		out := dir + "/" + agent.Node
		render, err := process.Start(agent.ClientCommand(t.Context(), program, "render", "-template="+dir+"/template", "-out="+out))
		testutil.Require(t, err)
		t.Cleanup(render.Kill)
		testutil.Eventually(t, "the report for "+out, func() bool {
			return strings.Contains(agent.Run(t, "doctor", "-quick").Stdout, "keeping "+out+" up to date")
		})
	}
	want := "Applied by: n1\nNot known for n2: the agent runs an earlier version of serf\n" +
		"Not known for n3: serf render does not report the values in " + dir + "/n3\n"
	process.Eventually(t, "the outcome", func() error {
		if r := a.Run(t, "values", "-applied", "-wait=0"); r.Status != 3 || r.Stdout != want {
			return fmt.Errorf("got %+v", r)
		}
		return nil
	})
}

// After each restart, every host sets, replaces and deletes values. The first host finally returns
// to the last release.
func TestUpgradeOneHostAtATimeLosesNoValue(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), process.NewCluster(t)
	for i := range 3 {
		c.Add(released, valuesKey, fmt.Sprintf("-snapshot=%s/%d", dir, i))
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	want := map[string]string{}
	check := func() {
		t.Helper()
		for _, a := range c.Agents {
			got := map[string]string{}
			for line := range strings.Lines(a.MustRun(t, "values")) {
				fields := strings.Fields(line)
				got[fields[0]] = fields[1]
			}
			testutil.WantEqual(t, "the values on "+a.Node, got, want)
		}
	}
	change := func(a *process.Agent, flag, name, text string) {
		t.Helper()
		argument := strings.TrimSuffix(name+"="+text, "=")
		wantReached(t, a.MustRun(t, "values", flag, argument), 3)
		want[name] = text
		if text == "" {
			delete(want, name)
		}
	}
	writeOnEach := func(round int) {
		t.Helper()
		for _, a := range c.Agents {
			own := fmt.Sprint(a.Node, "-", round)
			change(a, "-set", "shared", own)
			change(a, "-set", own, "kept")
			change(a, "-set", "deleted-"+own, "1")
			change(a, "-delete", "deleted-"+own, "")
			check()
		}
	}
	writeOnEach(0)
	for round, program := range []string{process.Ours, process.Ours, process.Ours, released} {
		a := c.Agents[round%3]
		_, err := a.Stop(syscall.SIGTERM, process.Timeout)
		testutil.Require(t, err)
		a.Path = program
		c.Join(a)
		c.AwaitAgreement()
		check()
		if log := a.Log(); strings.Contains(log, "Ignoring a") || strings.Contains(log, "Replacing the values") {
			t.Errorf("%s has not used its file:\n%s", a.Node, log)
		}
		writeOnEach(round + 1)
	}
}
