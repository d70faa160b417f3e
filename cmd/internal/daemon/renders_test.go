package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// report takes a report without lists.
func (f *renderedFiles) report(connection context.Context, file, problem string) error {
	return f.take(connection, rpc.RenderClient{}, rpc.RenderReport{File: file, Problem: problem})
}

func wantFinding(t *testing.T, f *renderedFiles, result doctor.Result, text string) {
	t.Helper()
	checks := f.checks()
	if len(checks) != 1 || checks[0].Result != result || !strings.Contains(checks[0].Text, text) {
		t.Errorf("got %+v, want one %s with %q", checks, result, text)
	}
}

func TestRenderedFileIsCurrentStaleOrGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f renderedFiles
		first, disconnect := context.WithCancel(t.Context())
		testutil.Require(t, f.report(first, "/web", ""))
		f.forgetGone(nil)
		wantFinding(t, &f, doctor.OK, "is keeping /web up to date")
		for range 2 {
			time.Sleep(5 * time.Second)
			testutil.Require(t, f.report(first, "/web", "disk\nfull"))
		}
		wantFinding(t, &f, doctor.Warn, `/web has been stale for 5s: "disk\nfull"`)
		disconnect()
		wantFinding(t, &f, doctor.Warn, "/web is no longer being updated")

		testutil.Require(t, f.report(t.Context(), "/web", ""))
		wantFinding(t, &f, doctor.OK, "is keeping /web up to date")
		time.Sleep(renderSilenceMax + time.Second)
		wantFinding(t, &f, doctor.Warn, "has exited or is frozen, and last reported 31s ago")
		f.forgetGone(nil)
		testutil.Want(t, "findings after a reload", len(f.checks()), 0)
	})
}

func TestFindingOfAFileHasItsCodeAndPath(t *testing.T) {
	for code, report := range map[string]rpc.RenderReport{
		"list-current":   {File: "/web"},
		"list-stale":     {File: "/web", Problem: "any"},
		"list-rejected":  {File: "/web", Problem: "any", IsRejected: true},
		"list-abandoned": {File: "/web", Problem: "any", IsRejected: true},
	} {
		var f renderedFiles
		connection, disconnect := context.WithCancel(t.Context())
		testutil.Require(t, f.take(connection, rpc.RenderClient{}, report))
		if code == "list-abandoned" {
			disconnect()
		}
		if got := f.checks(); len(got) != 1 || got[0].Code != code || got[0].File != "/web" {
			t.Errorf("got %+v, want the code %s for /web", got, code)
		}
		disconnect()
	}
}

func TestIgnoredChangeIsAWarning(t *testing.T) {
	var f renderedFiles
	testutil.Require(t, f.take(t.Context(), rpc.RenderClient{}, rpc.RenderReport{File: "/web", Warning: "a typo"}))
	if got := f.checks(); len(got) != 1 || got[0].Result != doctor.Warn || !strings.HasSuffix(got[0].Text, "a change has not been applied: a typo") {
		t.Errorf("got %+v, want one warning", got)
	}
}

func TestWorkingCommandDoesNotHideAStuckOne(t *testing.T) {
	var f renderedFiles
	other, cancel := context.WithCancel(t.Context())
	defer cancel()
	testutil.Require(t, f.report(other, "/web", "cannot reload"))
	testutil.Require(t, f.report(t.Context(), "/web", ""))
	wantFinding(t, &f, doctor.Warn, "cannot reload")
}

func TestReportsOfRenderAreLimited(t *testing.T) {
	var f renderedFiles
	first, disconnect := context.WithCancel(t.Context())
	long := strings.Repeat("x", renderTextBytesMax+1)
	for i := range renderReportsMax {
		testutil.Require(t, f.report(first, fmt.Sprint("/", i), long))
	}
	testutil.Want(t, "length of a problem", len(f.reports[0].Problem), renderTextBytesMax)
	testutil.Want(t, "one more is rejected", f.report(t.Context(), "/web", "") != nil, true)
	disconnect()
	testutil.Want(t, "a long path is rejected", f.report(t.Context(), long, "") != nil, true)
	testutil.Require(t, f.report(t.Context(), "/web", ""))
	testutil.Want(t, "findings", len(f.checks()), renderReportsMax)
}

var (
	asOperator = rpc.RenderClient{IsOperator: true}
	asRoot     = rpc.RenderClient{IsOwner: true}
	asReader   = rpc.RenderClient{}
)

func TestReaderCannotOverruleABetterSender(t *testing.T) {
	for _, c := range []struct{ render, other rpc.RenderClient }{{asOperator, asReader}, {asOperator, asRoot}, {asRoot, asReader}} {
		var f renderedFiles
		connection, disconnect := context.WithCancel(t.Context())
		testutil.Require(t, f.take(connection, c.render, rpc.RenderReport{File: "/web"}))
		testutil.Require(t, f.take(t.Context(), c.other, rpc.RenderReport{File: "/web", Problem: "false alarm"}))
		wantFinding(t, &f, doctor.OK, "is keeping /web up to date")
		disconnect()
		if c.other == asRoot {
			continue // root may have restarted the command with a weaker token
		}
		testutil.Require(t, f.take(t.Context(), c.other, rpc.RenderReport{File: "/web"}))
		wantFinding(t, &f, doctor.Warn, "no longer being updated")

		// A flood neither removes the report, nor keeps out another command.
		for i := range renderReportsMax {
			_ = f.take(t.Context(), c.other, rpc.RenderReport{File: fmt.Sprint("/", i)})
		}
		testutil.Want(t, "after a flood", f.findings()["/web"].Result, doctor.Warn)
		for _, file := range []string{"/api", "/web"} {
			testutil.Require(t, f.take(t.Context(), c.render, rpc.RenderReport{File: file}))
			testutil.Want(t, file, f.findings()[file].Result, doctor.OK)
		}
	}
}

func TestServiceWithoutServersIsNamed(t *testing.T) {
	var f renderedFiles
	lists := map[string]rpc.RenderedList{"api": {Unserved: true}, "http": {}}
	testutil.Require(t, f.take(t.Context(), asReader, rpc.RenderReport{File: "/web", Lists: lists}))
	checks := f.checks()
	if len(checks) != 2 || checks[1].Result != doctor.Warn || !strings.Contains(checks[1].Text, `/web does not list any servers for the service "api"`) {
		t.Errorf("got %+v", checks)
	}
}

func TestListsOfAReportAreLimited(t *testing.T) {
	names := slices.Repeat([]string{strings.Repeat("x", 64)}, 50_000)
	lists := map[string]rpc.RenderedList{"http": {Drained: names}}
	if n := len(limitLists(lists, operator)["http"].Drained); n < 5000 || n*64 > renderNameBytesMax {
		t.Errorf("got %d names", n)
	}
	testutil.Want(t, "names of a reader", len(limitLists(lists, anyReader)["http"].Drained), 0)
}

func TestServerThatFailsTheCheckIsAWarning(t *testing.T) {
	var f renderedFiles
	connection, disconnect := context.WithCancel(t.Context())
	report := rpc.RenderReport{File: "/web", Lists: map[string]rpc.RenderedList{"http": {CheckFailure: "fails for\nweb2"}, "api": {}}}
	testutil.Require(t, f.take(connection, asRoot, report))
	checks := f.checks()
	if len(checks) != 2 || checks[0].Result != doctor.OK || checks[1].Result != doctor.Warn || checks[1].Text != `in /web, "fails for\nweb2"` {
		t.Errorf("got %+v", checks)
	}
	disconnect()
	wantFinding(t, &f, doctor.Warn, "no longer being updated")
}

func TestCheckFailuresAreLimitedAndDisplaceNoDrain(t *testing.T) {
	lists := map[string]rpc.RenderedList{"z": {Drained: []string{"web1"}}}
	for i := range 1000 {
		lists[fmt.Sprint(i)] = rpc.RenderedList{CheckFailure: strings.Repeat("x", 2*renderFailureBytesMax)}
	}
	kept, size := limitLists(lists, operator), 0
	for _, l := range kept {
		size += len(l.CheckFailure)
	}
	testutil.Want(t, "length of one", len(kept["0"].CheckFailure), renderFailureBytesMax)
	testutil.Want(t, "all are within the limit", size <= renderNameBytesMax, true)
	testutil.Want(t, "drains", len(kept["z"].Drained), 1)
}
