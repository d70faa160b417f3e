package agentcmd

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/doctor"
	"serf/sim/testutil"
)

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
		wantFinding(t, &f, doctor.OK, "keeps /web current")
		for range 2 {
			time.Sleep(5 * time.Second)
			testutil.Require(t, f.report(first, "/web", "disk\nfull"))
		}
		wantFinding(t, &f, doctor.Warn, `/web has been stale for 5s: "disk\nfull"`)
		disconnect()
		wantFinding(t, &f, doctor.Warn, "/web is no longer kept current")

		testutil.Require(t, f.report(t.Context(), "/web", ""))
		wantFinding(t, &f, doctor.OK, "keeps /web current")
		time.Sleep(renderSilenceMax + time.Second)
		wantFinding(t, &f, doctor.Warn, "has exited or is frozen, and last reported 31s ago")
		f.forgetGone(nil)
		testutil.Want(t, "findings after a reload", len(f.checks()), 0)
	})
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
	testutil.Want(t, "length of a problem", len(f.reports[0].problem), renderTextBytesMax)
	testutil.Want(t, "one more is rejected", f.report(t.Context(), "/web", "") != nil, true)
	disconnect()
	testutil.Want(t, "a long path is rejected", f.report(t.Context(), long, "") != nil, true)
	testutil.Require(t, f.report(t.Context(), "/web", ""))
	testutil.Want(t, "findings", len(f.checks()), renderReportsMax)
}
