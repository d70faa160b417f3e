package daemon

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/agent/shared/values"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/daemon/config"
	"serf/cmd/internal/daemon/handler"
	"serf/cmd/internal/run/wire"
	"serf/transport/envelope"
)

// checkFinding requires one finding that contains want, or none if want is empty.
func checkFinding(t *testing.T, checks []doctor.Check, want string) {
	t.Helper()
	if len(checks) != min(len(want), 1) || (want != "" && !strings.Contains(checks[0].Text, want)) {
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
		{handler.Status{Runs: 9, Failed: 1, LastFailure: now}, "handler succeeded"},
		{handler.Status{Runs: 5, Failed: 5, FailedInRow: 5, LastFailure: now, LastError: "exit status 1"}, "5 of 5 runs, most recently 0s ago: exit status 1"},
		{handler.Status{Runs: 6, Failed: 3, LastFailure: now}, "3 of 6 runs"},
		{handler.Status{RunningSince: now.Add(-10 * time.Second)}, ""},
		{handler.Status{RunningSince: now.Add(-10 * time.Second), Queued: 2}, "running for 10s"},
		{handler.Status{RunningSince: now.Add(-time.Hour)}, "running for 1h"},
		{handler.Status{RunningSince: now, Queued: 5, WaitingSince: now.Add(-10 * time.Second)}, ""},
		{handler.Status{RunningSince: now, Queued: 134, WaitingSince: now.Add(-4 * time.Minute)}, "is 4m0s behind; events waiting: 134"},
		{handler.Status{RunningSince: now.Add(-time.Hour), Queued: 1, WaitingSince: now.Add(-time.Hour)}, "running for 1h"},
		{handler.Status{RunningSince: now.Add(-2 * time.Minute), ForRun: true}, ""},
		{handler.Status{RunningSince: now.Add(-time.Hour), ForRun: true}, "running for 1h"},
		{handler.Status{RunningSince: now.Add(-5 * time.Second), ForRun: true, Stuck: true}, "cannot be killed"},
		{handler.Status{Dropped: 3}, "3 of its events were dropped"},
	} {
		checkFinding(t, handlerChecks([]handler.Status{c.status}, now), c.want)
	}
	blocking := []handler.Status{{Filters: "user:purge", Queued: 3}, {Filters: "user:deploy", RunningSince: now.Add(-10 * time.Second)}}
	checkFinding(t, handlerChecks(blocking, now), "user:deploy has been running for 10s; events waiting: 3")
}

func TestEarlierDropsDoNotCountForTheVerdict(t *testing.T) {
	checkFinding(t, currentHandlerChecks([]handler.Status{{Dropped: 3}}, time.Now()), "")
}

func TestVerdictHasTheCauseButNoOutputOfScripts(t *testing.T) {
	const secret = "password=secret"
	now := time.Now()
	checks := slices.Concat(
		serviceChecks([]check.Status{{Name: "web", Reason: secret}}),
		handlerChecks([]handler.Status{{FailedInRow: 1, LastError: secret}, {Stuck: true}}, now),
		releaseChecks(withoutErrorTexts([]wire.ReleaseStatus{
			{Behind: true, Error: secret, FileError: secret, RecordError: secret}, {State: "held", Error: secret},
		})),
		serverChecks([]check.Status{{Name: "new", Reason: secret}}, []wire.ReleaseStatus{{Service: "new"}},
			agent.RatedView{View: new(agent.View)}),
		valueChecks(values.Status{InUse: true, Values: 1, Stale: "it cannot fetch them"}),
	)
	for _, report := range []rpc.RenderReport{{Problem: secret}, {Problem: secret, IsRejected: true}, {Warning: secret}} {
		checks = append(checks, (&renderReport{RenderReport: report, at: now}).finding(now))
	}
	for _, c := range checks {
		if summary := summaryOf(c); summary == "" || c.Remedy == "" || strings.Contains(summary+c.Remedy, secret) {
			t.Errorf("%q has the summary %q and the remedy %q", c.Text, summary, c.Remedy)
		}
	}
}

func TestDoctorReportsServicesThatAreDown(t *testing.T) {
	for _, c := range []struct {
		status check.Status
		want   string
	}{
		{check.Status{Name: "web", Up: true}, ""},
		{check.Status{Name: "web", Up: true, Reason: "status 503"}, ""},
		{check.Status{Name: "web", Paused: true, Reason: "no port"}, ""},
		{check.Status{Name: "web", Reason: "status 503"}, "web is reported as down: status 503"},
		{check.Status{Name: "a\nb", Reason: "timeout"}, `"a\nb" is reported as down`},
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
		{Name: "deploying", Status: agent.StatusAlive, Tags: map[string]string{"down_http": "80", "deploying_http": "deploy"}},
		{Name: "up", Status: agent.StatusAlive, Tags: map[string]string{"port_http": "80"}},
	}
	checkFinding(t, otherServices(members, "self"), "")
	members = append(members, &agent.Member{Name: "db1", Status: agent.StatusAlive, Tags: map[string]string{"down_db": "5432"}})
	for _, name := range "abcdefg" {
		members = append(members, &agent.Member{Name: string(name), Status: agent.StatusAlive, Tags: down})
	}
	affected := ""
	for _, c := range otherServices(members, "self") {
		checkFinding(t, []doctor.Check{c}, "down: db on db1; http on a, b, c, d, e and 2 more")
		affected += c.Member
	}
	if affected != "db1abcdefg" {
		t.Errorf("got entries for %q", affected)
	}
}

func TestDoctorTriesChangedAddresses(t *testing.T) {
	listen := func() listener {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		return listener{"http_addr", "tcp", netip.MustParseAddrPort(ln.Addr().String())}
	}
	own, other := listen(), listen()
	rpc, wildcard := listener{"rpc_addr", "tcp", own.addr}, own
	wildcard.addr = netip.AddrPortFrom(netip.IPv4Unspecified(), own.addr.Port())
	for _, c := range []struct {
		current listener
		next    []listener
		want    string
	}{
		{own, []listener{own}, ""},
		{own, []listener{rpc}, ""},
		{wildcard, []listener{own}, ""},
		{own, []listener{{"bind", "udp", netip.MustParseAddrPort("127.0.0.1:0")}}, ""},
		{own, []listener{other}, "would fail because of http_addr: listen tcp " + other.addr.String()},
		{own, []listener{rpc, own}, "http_addr: rpc_addr uses the same port"},
	} {
		checkFinding(t, unusableAddresses([]listener{c.current}, c.next), c.want)
	}
}

func TestDoctorFindsEachSkippedStepOfALabel(t *testing.T) {
	labels := []string{"", "prod", "prod", "prod"}
	modes := []envelope.LabelMode{envelope.LabelRequire, envelope.LabelAccept, envelope.LabelSend, envelope.LabelRequire}
	for from := range labels {
		for to := range labels {
			checkFinding(t, labelChange(config.Config{ClusterLabel: labels[from]}, config.Config{ClusterLabel: labels[to]},
				config.Resolved{LabelMode: modes[from]}, config.Resolved{LabelMode: modes[to]}),
				map[bool]string{true: "skips a step"}[max(from-to, to-from) > 1])
		}
	}
}
