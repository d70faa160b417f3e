//go:build real && linux

package compat

import (
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// The last release has no values. Once it has, it must count among the members with the change.
func TestValuesDoNotDisturbOlderAgents(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), process.NewCluster(t)
	const key = "-encrypt=YWFhYWFhYWFhYWFhYWFhYQ=="
	a, b := c.Add(process.Ours, key, "-snapshot="+dir+"/a"), c.Add(process.Ours, key, "-snapshot="+dir+"/b")
	older := []*process.Agent{c.Add(released, key, "-node=earlier"), c.Add(process.Theirs, key, "-node=hashicorp")}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	testutil.Want(t, "the output", a.MustRun(t, "values", "-set", "x=on"),
		"Members that have the change: 2\nMembers that do not support values: earlier, hashicorp\n")
	testutil.Want(t, "the value", b.MustRun(t, "values", "-get", "x"), "on\n")
	for _, old := range older {
		for line := range strings.Lines(old.Log()) {
			if strings.Contains(line, "[ERR") || strings.Contains(line, "_serf_values") {
				t.Errorf("%s logged %s", old.Node, line)
			}
		}
		r, err := process.Run(old.ClientCommand(t.Context(), process.Ours, "values", "-set", "x=off"))
		if err != nil || r.Status != 1 {
			t.Errorf("a change through %s: got %+v, %v", old.Node, r, err)
		}
	}
}
