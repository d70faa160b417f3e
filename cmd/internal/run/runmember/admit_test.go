package runmember_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestChecksOfTheMemberMustSuitTheRun(t *testing.T) {
	paused := func() []check.Status { return []check.Status{{Name: "http", Paused: true, Reason: "paused"}} }
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h := w.Hosts[0]
		testutil.Require(t, h.Agent.SetTags(w.T.Context(), runtest.TagsOf("port_http port_db")))
		h.Statuses = runtest.Passing
		newSession(w, runcmd.Command{Name: "deploy", Drain: time.Second}).want(wire.StepPrepare, "unsupported: no checks for -drain")
		h.SetServices(runtest.Services{})
		newSession(w, runcmd.Command{Name: "deploy", Service: "db", Drain: time.Second}).want(wire.StepPrepare, "unsupported: no check for db for -drain")
		h.Statuses = paused
		newSession(w, runcmd.Command{Name: "deploy", Service: "http", Drain: time.Second}).want(wire.StepPrepare, "unsupported: check http: paused")
		newSession(w, runcmd.Command{Name: "deploy", Service: "http"}).want(wire.StepPrepare, "prepared")
	})
}

func TestProblemsOfTheSignersFileAreLogged(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		s := newSession(w, runcmd.Command{Name: "deploy"})
		w.Allow("bob nonsense", "alice "+w.Alice.Line())
		s.want(wire.StepPrepare, "prepared")
		testutil.Require(t, os.Remove(w.SignersFile))
		s.want(wire.StepPrepare, "denied: "+wire.DetailNoSigners)
		wantLog(w, "allowed:1: invalid key", "Failed to read allowed_signers_file: ")
	})
}

func TestMemberChoosesAmongTheOfferedKeys(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		s := newSession(w, runcmd.Command{Name: "deploy"})
		r := s.want(wire.StepPrepare, "prepared", func(q *wire.Request) {
			q.Signature, q.Offer, q.Keys = nil, true, []string{"other", w.Alice.Fingerprint()}
		})
		testutil.Want(t, "allowed", strings.Join(r.Allowed, " "), w.Alice.Fingerprint())
		s.want(wire.StepPrepare, "denied: "+wire.DetailKeyNotAllowed, func(q *wire.Request) { q.Signature, q.Offer, q.Keys = nil, true, []string{"other"} })
	})
}

func TestStopNeedsASignatureIfTheHandlerDoesNow(t *testing.T) {
	runtest.InWorld(t, 1, func(w *runtest.World) {
		h, unsigned := w.Hosts[0], func(q *wire.Request) { q.Signature = nil }
		h.Duration = time.Hour
		newSession(w, runcmd.Command{Name: "uptime"}).want(wire.StepStart, "running")
		stop := newSession(w, runcmd.Command{Name: "uptime", StopScripts: true})
		w.Change(func() { h.Handlers["uptime"] = runhost.Match{Handlers: 2, Signed: true, Running: 1} })
		stop.want(wire.StepStart, "denied: needs a signature", unsigned)
		newSession(w, runcmd.Command{Name: "uptime"}).want(wire.StepPrepare, "no-handler: 2 handlers for query:uptime; serf run needs exactly one")
		w.Change(func() { h.Handlers["uptime"] = runhost.Match{Running: 1} })
		stop.want(wire.StepStart, "ok: stopped 1 script", unsigned, hold(time.Second))
	})
}
