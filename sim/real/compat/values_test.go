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

func TestValuesDoNotDisturbOtherAgents(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), process.NewCluster(t)
	a := c.Add(process.Ours, valuesKey, "-snapshot="+dir+"/a")
	earlier := c.Add(released, valuesKey, "-snapshot="+dir+"/b")
	hashicorp := c.Add(process.Theirs, valuesKey, "-node=hashicorp")
	c.Join(c.Agents...)
	c.AwaitAgreement()
	testutil.Want(t, "the output", a.MustRun(t, "values", "-set", "x=on"),
		"Members that have the change: 2\nMembers that do not support values: hashicorp\n")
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
		{earlier, process.Ours, "-history", 0, `-  x  "newer"  -  n1`},
	} {
		r, err := process.Run(step.agent.ClientCommand(t.Context(), step.program, "values", step.arg))
		if err != nil || r.Status != step.status || !strings.HasPrefix(r.Stdout, step.want) {
			t.Errorf("%s on %s: got %+v, %v", step.arg, step.agent.Node, r, err)
		}
	}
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
		testutil.Want(t, flag+" on "+a.Node, a.MustRun(t, "values", flag, argument), "Members that have the change: 3\n")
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
