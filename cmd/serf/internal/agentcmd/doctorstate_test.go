package agentcmd

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/check"
	"serf/agent/doctor"
	"serf/agent/handler"
)

// checkFinding requires one finding that contains want, or none if want is empty.
func checkFinding(t *testing.T, checks []doctor.Check, want string) {
	t.Helper()
	if len(checks) != min(len(want), 1) || want != "" && !strings.Contains(checks[0].Text, want) {
		t.Errorf("got %v, want %q", checks, want)
	}
}

func TestDoctorKnowsWhatARestartDoesToKeys(t *testing.T) {
	for _, c := range []struct{ current, stored, want string }{
		{"", "", ""},
		{"a b", "a b", ""},
		{"b a", "a b", ""},
		{"", "a", "now has an encryption key"},
		{"a", "", "lock this agent out"},
		{"b a", "a", "lock this agent out"},
		{"a", "b a", "lock this agent out"},
		{"a b", "a", "lose an installed"},
	} {
		checkFinding(t, keysAfterRestart(bytes.Fields([]byte(c.current)), bytes.Fields([]byte(c.stored)), ""), c.want)
	}
}

func TestDoctorReportsHandlers(t *testing.T) {
	now := time.Unix(1000, 0)
	for _, c := range []struct {
		status handler.Status
		want   string
	}{
		{handler.Status{}, ""},
		{handler.Status{Runs: 9, Failed: 1, LastFailure: now}, "has succeeded"},
		{handler.Status{Runs: 5, Failed: 5, FailedInRow: 5, LastFailure: now, LastError: "exit status 1"}, "5 of 5 runs, last 0s ago: exit status 1"},
		{handler.Status{Runs: 6, Failed: 3, LastFailure: now}, "3 of 6 runs"},
		{handler.Status{RunningSince: now.Add(-10 * time.Second)}, ""},
		{handler.Status{RunningSince: now.Add(-10 * time.Second), Queued: 2}, "running for 10s"},
		{handler.Status{RunningSince: now.Add(-time.Hour)}, "running for 1h"},
		{handler.Status{Dropped: 3}, "3 of its events were dropped"},
	} {
		checkFinding(t, handlerChecks([]handler.Status{c.status}, now), c.want)
	}
	blocking := []handler.Status{{Filters: "user:purge", Queued: 3}, {Filters: "user:deploy", RunningSince: now.Add(-10 * time.Second)}}
	checkFinding(t, handlerChecks(blocking, now), "user:deploy has been running for 10s; events that wait: 3")
}

func TestDoctorReportsServicesThatAreDown(t *testing.T) {
	for _, c := range []struct {
		status check.Status
		want   string
	}{
		{check.Status{Name: "web", Up: true}, ""},
		{check.Status{Name: "web", Up: true, Reason: "status 503"}, ""},
		{check.Status{Name: "web", Paused: true, Reason: "no port"}, ""},
		{check.Status{Name: "web", Reason: "status 503"}, "web is announced as down: status 503"},
		{check.Status{Name: "a\nb", Reason: "timeout"}, `"a\nb" is announced as down`},
	} {
		checkFinding(t, serviceChecks([]check.Status{c.status}), c.want)
	}
}

func TestDoctorReportsServicesOfOtherMembersInOneLine(t *testing.T) {
	down := map[string]string{"down_http": "80"}
	members := []*agent.Member{
		{Name: "self", Status: agent.StatusAlive, Tags: down},
		{Name: "gone", Status: agent.StatusLeft, Tags: down},
		{Name: "drained", Status: agent.StatusAlive, Tags: map[string]string{"down_http": "80", "drain_http": "disk"}},
		{Name: "up", Status: agent.StatusAlive, Tags: map[string]string{"port_http": "80"}},
	}
	checkFinding(t, otherServices(members, "self"), "")
	members = append(members, &agent.Member{Name: "db1", Status: agent.StatusAlive, Tags: map[string]string{"down_db": "5432"}})
	for _, name := range "abcdefg" {
		members = append(members, &agent.Member{Name: string(name), Status: agent.StatusAlive, Tags: down})
	}
	checkFinding(t, otherServices(members, "self"), "down: db on db1; http on a, b, c, d, e and 2 more")
}
