package render

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"serf/agent/rpc"
	"serf/sim/testutil"
)

// newWatchedSite returns a site whose agent takes reports, and a function that waits for one with
// a problem. "" waits until the file is current.
func newWatchedSite(t *testing.T) (_ *site, awaitReport func(problem string)) {
	var latest atomic.Pointer[rpc.RenderReport]
	s := newSite(t, func(c *rpc.ServerConfig) {
		c.TakeRenderReport = func(_ context.Context, _ rpc.RenderClient, r rpc.RenderReport) error {
			latest.Store(&r)
			return nil
		}
	})
	return s, func(problem string) {
		t.Helper()
		testutil.Eventually(t, "a report with the problem "+problem, func() bool {
			r := latest.Load()
			isRejected := problem == "cannot write" || problem == "cannot reload"
			return r != nil && r.File == s.options.Out && r.IsRejected == isRejected &&
				strings.Contains(r.Problem, problem) && (problem != "" || r.Problem == "")
		})
	}
}

func TestAgentLearnsWhetherTheFileIsCurrent(t *testing.T) {
	s, awaitReport := newWatchedSite(t)
	testutil.WriteFile(t, s.options.Template, nodes+inRack+`{{.Port}}{{end}}{{end}}`)
	s.state.Store("joining")
	s.start()
	awaitReport(string(errNoView))
	s.state.Store("joined")
	awaitReport("")

	s.state.Store("isolated") // drains no longer arrive
	awaitReport("doubtful")
	s.state.Store("joined")
	awaitReport("")

	s.c.hasAPI.Store(true)
	awaitReport("can't evaluate field Port")
	s.c.hasAPI.Store(false)
	awaitReport("")

	free := s.fillDisk()
	s.a.isDrained.Store(true)
	awaitReport("cannot write")
	free()
	awaitReport("")
}

func TestAgentLearnsOfAFailedReload(t *testing.T) {
	s, awaitReport := newWatchedSite(t)
	s.options.Reload = "exit 1"
	s.start()
	awaitReport("cannot reload")
}

func TestAgentLearnsOfAnIgnoredTemplate(t *testing.T) {
	var warning atomic.Value
	s := newSite(t, func(c *rpc.ServerConfig) {
		c.TakeRenderReport = func(_ context.Context, _ rpc.RenderClient, r rpc.RenderReport) error {
			warning.Store(r.Warning + r.Problem)
			return nil
		}
	})
	s.start()
	s.awaitFile("out", "a b c ")
	s.edit(`{{range members}}{{.Typo}}{{end}}`)
	testutil.Eventually(t, "a warning", func() bool { return strings.HasPrefix(fmt.Sprint(warning.Load()), previousTemplateStays) })
	s.edit(nodes)
	testutil.Eventually(t, "no warning", func() bool { return warning.Load() == "" })
}

func TestHashiCorpSerfGetsOneReport(t *testing.T) {
	s := newSite(t)
	s.start()
	accepted := func() uint64 {
		n, _ := s.agent.Counts()
		return n
	}
	testutil.Eventually(t, "the report is rejected", func() bool { return accepted() >= 2 && s.agent.Clients() == 1 })
	before := s.a.requests.Load()
	testutil.Eventually(t, "time passes", func() bool { return s.a.requests.Load() > before+10 })
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b c ")
	testutil.Want(t, "connections", accepted(), 2)
	s.wantLog("[ERR]", 0)
	s.wantLog("[WARN]", 0)
}
