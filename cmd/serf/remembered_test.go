package main

import (
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// withAbsent returns an agent that lists only n1. It remembers web2, and has a private member.
func withAbsent(t *testing.T) (addr string) {
	local := &agent.Member{Name: "n1", Status: agent.StatusAlive, Tags: map[string]string{"role": "web"}}
	view := &agent.View{
		Local: local, Members: []*agent.Member{local},
		Remembered: []*agent.Member{{Name: "web2", Status: agent.StatusFailed, Tags: local.Tags}},
		Private:    []*agent.Member{{Name: "db, old", Status: agent.StatusFailed}},
		Absences: map[string]agent.Absence{
			"web2": {Since: time.Now()}, "db, old": {Since: time.Now(), TagsUnknown: true},
		},
	}
	backend := ratedBackend{listing{members: view.Members}, agent.RatedView{View: view, Quality: agent.ViewJoined}}
	return serveBackend(t, backend, rpc.ServerConfig{})
}

// listing is an agent with the given members.
type listing struct {
	fakeBackend
	members []*agent.Member
}

func (l listing) Members() []*agent.Member { return l.members }

// Hints advise this command, which must then not look like a failure.
func TestForceLeaveKnowsRememberedAndPrivateMembers(t *testing.T) {
	addr := withAbsent(t)
	for name, warns := range map[string]bool{"web2": false, "db, old": false, "db": true} {
		_, errs, status := runOn(addr, true, "force-leave", name)
		testutil.Want(t, name+": status", status, 0)
		testutil.Want(t, name+": warns", errs != "", warns)
	}
}

func TestMembersNamesRememberedOnesOnlyOnATerminal(t *testing.T) {
	const hint = "hint: add -remembered to see the members that failed or left before this agent started: web2\n"
	addr := withAbsent(t)
	for _, tt := range []struct {
		flags      string
		isTerminal bool
		out, errs  string
	}{
		{"", false, "n1\n", ""},
		{"", true, "n1\n", hint},
		{"-status=alive", true, "n1\n", ""},
		{"-name=n1", true, "n1\n", ""},
		{"-remembered", true, "n1\nweb2\n", ""},
	} {
		out, errs, _ := runOn(addr, tt.isTerminal, strings.Fields("members -columns=name "+tt.flags)...)
		if out != tt.out || errs != tt.errs {
			t.Errorf("%+v: got %q and %q", tt, out, errs)
		}
	}
}

// unjoined is an agent whose attempts to join have failed so far.
type unjoined struct{ restarted }

func (*unjoined) Stats() map[string]map[string]string {
	return map[string]map[string]string{"view": {"state": "joining"}}
}

func (*unjoined) RatedView() agent.RatedView { return agent.RatedView{View: new(agent.View)} }

func TestForceLeaveWarnsIfTheAgentHasNotJoined(t *testing.T) {
	out, errs, status := runOn(serveBackend(t, &unjoined{}, rpc.ServerConfig{}), false, "force-leave", "-prune", "db")
	if status != 0 || out != "" || !strings.HasPrefix(errs, "warning: this agent has not joined") {
		t.Errorf("got status %d, %q and %q, want only a warning", status, out, errs)
	}
}

func TestRTTPromisesNoCoordinateForADeadMember(t *testing.T) {
	_, errs, status := runOn(withAbsent(t), true, "rtt", "web2", "n1")
	testutil.Want(t, "status", status, 1)
	testutil.Want(t, "hint", errs, "hint: \"web2\" is listed as failed, and has no coordinate until it returns\n")
}
