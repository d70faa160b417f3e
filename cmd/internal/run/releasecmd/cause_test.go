package releasecmd_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/agent/shared/runlink"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runcmd"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

// resultOfN0 keeps the last result of n0, without comparing its cause with its text.
type resultOfN0 struct {
	runcmd.Observer
	result   runcmd.Result
	onResult func()
}

func (f *resultOfN0) Relapsed(r runcmd.Result) { f.Finished(r) }

func (f *resultOfN0) Finished(r runcmd.Result) {
	if r.Member == "n0" {
		f.result = r
	}
	f.onResult()
}

// garble leaves a reply only its fields to show a cause.
func garble(r *wire.Reply) {
	texts := []*string{&r.Detail}
	if r.Drain != nil {
		texts = append(texts, &r.Drain.Cause)
	}
	if r.Preflight != nil {
		texts = append(texts, &r.Preflight.Obstacle, &r.Preflight.Balancer)
	}
	if r.Status != nil {
		texts = append(texts, &r.Status.Problem, &r.Status.StoreError)
	}
	for _, text := range texts {
		*text = strings.ToUpper(*text)
	}
}

func TestCausesNeedOnlyFields(t *testing.T) {
	type site = *runtest.ReleaseSite
	pause := func(s site) {
		s.Change(func() {
			s.Servers[0].Fixed = []check.Status{{Name: "http", Paused: true, Reason: "paused until the tag port_http is set"}}
		})
	}
	loseDirectory := func(s site) { testutil.Require(s.T, os.RemoveAll(filepath.Dir(s.Servers[0].Path))) }
	breakAll := func(s site) { s.Change(func() { s.Servers[0].Fixed = runtest.Failing() }) }
	refuse := func(err error) func(site) {
		return func(s site) {
			s.Hosts[2].Responder.SetLists(func(_, _, _ string, _, _ bool) error { return fmt.Errorf("web.conf %w", err) })
			testutil.Require(s.T, s.Hosts[2].Agent.SetTags(s.T.Context(), map[string]string{"lists_http": "web.conf"}))
			s.Pass(2 * time.Second)
		}
	}
	for name, tt := range map[string]struct {
		// The fault begins before the release, at the end of the script of n0, or once n0 is ok.
		// afterOK is called again for each further result.
		before, afterScript, afterOK func(site)
		want                         wire.Cause
	}{
		"paused before":       {before: pause, want: wire.Cause{CheckPaused: true}},
		"paused in the trial": {afterScript: pause, want: wire.Cause{CheckPaused: true}},
		"paused later": {want: wire.Cause{CheckPaused: true, BrokeLate: true, Reverted: true}, afterOK: func(s site) {
			if s.Servers[0].Fixed == nil {
				pause(s)
				return
			}
			// The check resumes before the undo, so that only the status has shown the pause.
			s.Change(func() { s.Servers[0].Fixed = nil })
		}},
		"unwritable before":           {before: loseDirectory, want: wire.Cause{Unwritable: true}},
		"unwritable after the script": {afterScript: loseDirectory, want: wire.Cause{Unwritable: true}},
		"failed revert":               {afterScript: breakAll, want: wire.Cause{FailedRevert: "v1"}},
		"unwritable before the revert": {want: wire.Cause{Unwritable: true}, afterScript: func(s site) {
			breakAll(s)
			loseDirectory(s)
		}},
		"failed revert after a lapse": {want: wire.Cause{BrokeLate: true, FailedRevert: "v1"}, afterScript: func(s site) {
			time.AfterFunc(500*time.Millisecond, func() { breakAll(s) })
		}},
		"failed undo": {want: wire.Cause{FailedUndo: "v1"}, afterOK: func(s site) {
			s.Change(func() { s.Servers[0].Broken, s.Servers[1].Broken = "v1", "v2" })
		}},
		"broken balancer":  {before: refuse(errors.New("is stale")), want: wire.Cause{Balancer: true}},
		"last server":      {before: refuse(wire.ErrLastServer), want: wire.Cause{Balancer: true, LastServer: true}},
		"others unreached": {before: refuse(wire.ErrOthersUnreached), want: wire.Cause{Balancer: true, OthersUnreached: true}},
		"silent balancer": {want: wire.Cause{Balancer: true, SilentBalancer: "n2"}, before: func(s site) {
			refuse(errors.New("is not asked"))(s)
			s.Crash(2)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runtest.InReleaseSite(t, 3, func(s site) {
				s.Release("v1").Want(0, "n0 ok", "n1 ok", "n2 ok")
				for _, h := range s.Hosts {
					h.Network.Serve(func(ctx context.Context, q runlink.Request) []byte {
						r, _ := wire.Decode[wire.Reply](wire.Encode(h.Reply(ctx, q))) // a deep copy
						garble(&r)
						return wire.Encode(r)
					})
				}
				trials := []*runtest.ReleaseTrial{s.Release("v2")}
				if tt.before != nil {
					tt.before(s)
					trials = append([]*runtest.ReleaseTrial{s.DryRun("v2")}, trials...)
				}
				if tt.afterScript != nil {
					s.Change(func() { s.Hosts[0].OnEnd = func(string) { tt.afterScript(s) } })
				}
				for _, c := range trials {
					got := &resultOfN0{Observer: c, onResult: func() {}}
					if tt.afterOK != nil {
						got.onResult = func() { tt.afterOK(s) }
					}
					c.Observer = got
					c.Perform(s.T.Context())
					testutil.WantEqual(s.T, fmt.Sprintf("the cause of %q (dry run: %v)", got.result.Detail, c.DryRun), got.result.Cause, tt.want)
				}
			})
		})
	}
}
