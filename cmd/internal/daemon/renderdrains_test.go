package daemon

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// reportOf returns a report in which web1 is drained, and web2 is the last server.
func reportOf(file, problem string) rpc.RenderReport {
	lists := map[string]rpc.RenderedList{"http": {Drained: []string{"web1"}, Kept: []string{"web2"}, OnlyReached: "web4"}}
	return rpc.RenderReport{File: file, Problem: problem, Lists: lists, HasLists: true}
}

// wantConfirmation checks the result of confirmDrain. An empty cause stands for a confirmation.
func wantConfirmation(t *testing.T, err error, cause string) {
	t.Helper()
	if (err == nil) != (cause == "") || !strings.Contains(fmt.Sprint(err), cause) {
		t.Errorf("got %v, want %q", err, cause)
	}
}

func TestDrainIsConfirmedOrItsCauseNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f renderedFiles
		testutil.Require(t, f.take(t.Context(), asRoot, reportOf("/etc/web.conf", "")))
		testutil.Require(t, f.take(t.Context(), asOperator, reportOf("/etc/stale.conf", "cannot reload: secret")))
		testutil.Require(t, f.take(t.Context(), asOperator, rpc.RenderReport{File: "/etc/old.conf"}))
		testutil.Require(t, f.take(t.Context(), asReader, reportOf("/etc/read.conf", "")))
		testutil.Require(t, f.take(t.Context(), asReader, reportOf("/tmp/web.conf", "a reader cannot block a release")))
		for _, c := range []struct {
			file, service, member string
			mayKeep               bool
			cause                 string
		}{
			{"/etc/web.conf", "http", "web1", false, ""},
			{"web.conf", "http", "web1", false, ""},
			{"web.conf", "http", "", false, ""},
			{"web.conf", "http", "web2", true, ""},
			{"web.conf", "http", "web2", false, "has no other working server"},
			{"web.conf", "http", "web3", true, "has not reached the program"},
			{"web.conf", "api", "web1", false, `does not have a list for the service "api"`},
			{"eb.conf", "http", "web1", false, "serf render is not running for eb.conf"},
			{"stale.conf", "http", "web1", false, ""},
			{"stale.conf", "http", "web3", false, "is stale (cannot reload);"},
			{"stale.conf", "http", "", false, "is stale (cannot reload);"},
			{"old.conf", "http", "", false, "do not include any lists"},
			{"read.conf", "http", "web1", false, "has read-only access"},
		} {
			wantConfirmation(t, f.confirmDrain(c.file, c.service, c.member, c.member != "", c.mayKeep), c.cause)
		}
		// Before the drain, only what would prevent it counts.
		wantConfirmation(t, f.confirmDrain("web.conf", "http", "web3", false, false), "")
		wantConfirmation(t, f.confirmDrain("web.conf", "http", "web2", false, false), "no other working server")
		wantConfirmation(t, f.confirmDrain("web.conf", "http", "web4", false, false), "cannot connect to any other server")
		wantConfirmation(t, f.confirmDrain("web.conf", "http", "web4", false, true), "")
		for member, cause := range map[string]error{"web2": wire.ErrLastServer, "web4": wire.ErrOthersUnreached} {
			if err := f.confirmDrain("web.conf", "http", member, false, false); !errors.Is(err, cause) {
				t.Errorf("%s: got %v, want an error that wraps %q", member, err, cause)
			}
		}
	})
}

func TestOnlyRunningCommandsConfirmADrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f renderedFiles
		second, disconnect := context.WithCancel(t.Context())
		confirm := func() error { return f.confirmDrain("web.conf", "http", "web1", true, false) }
		testutil.Require(t, f.take(t.Context(), asOperator, reportOf("/a/web.conf", "")))
		time.Sleep(drainReportAgeMax + time.Second)
		wantConfirmation(t, confirm(), "has exited or is frozen")

		// All files with that name count.
		testutil.Require(t, f.take(t.Context(), asOperator, reportOf("/a/web.conf", "")))
		testutil.Require(t, f.take(second, asOperator, reportOf("/b/web.conf", "")))
		wantConfirmation(t, confirm(), "")
		disconnect()
		wantConfirmation(t, confirm(), "/b/web.conf has exited or is frozen; start that command again, or reload the agent if that file is no longer used")
	})
}

func TestRestartWithOtherRightsConfirmsUnlessItMayOnlyRead(t *testing.T) {
	senders := map[string]rpc.RenderClient{"operator": asOperator, "root": asRoot, "reader": asReader}
	for before, first := range senders {
		for after, second := range senders {
			t.Run(before+" to "+after, func(t *testing.T) {
				var f renderedFiles
				connection, disconnect := context.WithCancel(t.Context())
				testutil.Require(t, f.take(connection, first, reportOf("/web.conf", "")))
				// The agent may notice the end of the old command only after the first new report.
				testutil.Require(t, f.take(t.Context(), second, reportOf("/web.conf", "")))
				disconnect()
				testutil.Require(t, f.take(t.Context(), second, reportOf("/web.conf", "")))
				err := f.confirmDrain("web.conf", "http", "web1", true, false)
				if second == asReader {
					wantConfirmation(t, err, "has read-only access; run it as root")
					return
				}
				wantConfirmation(t, err, "")
				wantFinding(t, &f, doctor.OK, "is keeping /web.conf up to date")
			})
		}
	}
}
