package runcmd

import (
	"slices"
	"testing"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestOnlyAServiceThatIsDownMovesAMemberForward(t *testing.T) {
	r := &runner{Members: map[string]string{}, caller: new(caller.Caller)}
	list := make(map[string]wire.Member)
	for name, tags := range map[string]string{
		"a": "port_http=80", "b": "port_http=80 down_reason=none", "c": "port_http=80 down_http=80", "d": "down_http=80",
	} {
		r.Members[name], list[name] = "alive", wire.Member{Tags: testutil.Tags(tags)}
	}
	r.orderTargets("", list)
	var got []string
	for _, target := range r.targets {
		got = append(got, target.name)
	}
	if want := []string{"d", "a", "b", "c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRepairIsAwaitedInSpiteOfTagsOfTheUser(t *testing.T) {
	for _, tags := range []string{"port_forwarding=yes down_http=80", "port_=1 down_http=80"} {
		if awaited, excused := chooseAwaited(testutil.Tags(tags), nil); awaited != nil || excused != "" {
			t.Errorf("%s: awaits only %q, and excuses %q", tags, awaited, excused)
		}
	}
}

func TestTagWithoutANameDoesNotHideAnOutage(t *testing.T) {
	awaited, excused := chooseAwaited(testutil.Tags("down_=1 down_a=none down_api=81 port_http=80"), nil)
	if !slices.Equal(awaited, []string{"http"}) || excused != "api" {
		t.Errorf("awaits %q, and excuses %q", awaited, excused)
	}
}
