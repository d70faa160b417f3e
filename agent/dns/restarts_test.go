package dns

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

func TestMemberKeepsItsNameWhileItMayBeRestarting(t *testing.T) {
	const alive, left, failed = eventbus.StatusAlive, eventbus.StatusLeft, eventbus.StatusFailed
	a := func(s eventbus.Status) *eventbus.Member { return member("a", "10.0.0.1:7946", s) }
	b, successor := member("b", "10.0.0.2:7946", alive), member("b", "10.0.0.1:8000", alive)
	for name, tt := range map[string]struct {
		views [][]*eventbus.Member
		after time.Duration
		want  string
	}{
		"restart":           {[][]*eventbus.Member{{a(alive), b}, {a(left), b}, {a(left), b}}, time.Minute, "a b"},
		"retired":           {[][]*eventbus.Member{{a(alive), b}, {a(left), b}, {a(left), b}}, membership.RestartWithin, "b"},
		"pruned":            {[][]*eventbus.Member{{a(alive), b}, {a(left), b}, {b}}, 0, "b"},
		"forced to leave":   {[][]*eventbus.Member{{a(failed), b}, {a(left), b}}, 0, "b"},
		"left long ago":     {[][]*eventbus.Member{{b}, {a(left), b}}, 0, "b"},
		"address is reused": {[][]*eventbus.Member{{a(alive)}, {a(left), successor}}, 0, "b"},
	} {
		var r restarts
		now := time.Now()
		for i, members := range tt.views {
			r.observe(now, &agent.View{Generation: uint64(i), Members: members})
		}
		testutil.Want(t, name+": expired", r.observe(now.Add(tt.after), r.last), name == "retired")
		x := newIndex(r.last.Members)
		r.addTo(x)
		testutil.Want(t, name, strings.Join(slices.Sorted(maps.Keys(x.names)), " "), tt.want)
	}
}
