package doctor

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/diag"
	"serf/eventbus"
	"serf/sim/testutil"
)

// commandForAll returns the remedy that removes several members, without its condition.
func commandForAll(e *evidence) string {
	for _, c := range conclude(e) {
		if command, ok := strings.CutPrefix(c.Remedy, "if all of them are gone for good: "); ok {
			return command
		}
	}
	return ""
}

func TestOneCommandPrunesAllDeadMembers(t *testing.T) {
	const command = "serf force-leave -prune "
	// two lets n2 and n3 fail together.
	two := func(o diag.Outcome, failedFor, absentFor time.Duration) func(*evidence) {
		return func(e *evidence) {
			for _, p := range e.members[:2] {
				gone(o)(e, p)
				p.failedFor, p.absentFor = failedFor, absentFor
			}
		}
	}
	stopped := two(diag.Refused, time.Minute, 0)
	for name, test := range map[string]struct {
		fault func(*evidence)
		want  string
	}{
		"one member":              {func(e *evidence) { gone(diag.Refused)(e, e.members[0]) }, ""},
		"stopped agents":          {stopped, command + "n2 n3"},
		"recent outage":           {two(diag.NoAnswer, time.Minute, 0), ""},
		"old outage":              {two(diag.NoAnswer, 3*time.Hour, 0), command + "n2 n3"},
		"dead before this start":  {two(diag.NoAnswer, math.MaxInt64, time.Minute), command + "n2 n3"},
		"doubtful view":           {func(e *evidence) { stopped(e); e.local.doubtful = true }, ""},
		"one is still heard":      {func(e *evidence) { stopped(e); gone(diag.NoAnswer, heard(address(2)))(e, e.members[0]) }, ""},
		"failed, but it responds": {func(e *evidence) { stopped(e); e.members[2].status = eventbus.StatusFailed }, command + "n2 n3"},
		"untested and private": {func(e *evidence) {
			e.untested = []*peer{{name: "a b", addr: address(9), status: eventbus.StatusFailed}}
			e.private = []*peer{{name: "-x"}, {name: "-v"}}
		}, command + "-- -x 'a b'"},
	} {
		e := healthyEvidence()
		test.fault(e)
		testutil.Want(t, name, commandForAll(e), test.want)
	}
}

func TestCommandForManyDeadMembersStaysShort(t *testing.T) {
	e := healthyEvidence()
	for i := range 5000 {
		e.private = append(e.private, &peer{name: fmt.Sprintf("w%04d", i)})
	}
	if got, want := commandForAll(e), " w0099; see the manual: operations.md#remove-or-replace-a-host"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want the end %q", got, want)
	}
}

func TestPrivateMembersAreNotCalledFailed(t *testing.T) {
	e := healthyEvidence()
	e.private = []*peer{{name: "web1"}, {name: "web2"}}
	var texts []string
	for _, c := range conclude(e) {
		if c.ID == "cluster" && c.Result == Warn {
			texts = append(texts, c.Text)
		}
	}
	testutil.WantList(t, "warnings", texts, "2 members (web1, web2): not responding, and not pruned")
}
