package render

import (
	"testing"
	"time"

	"serf/sim/testutil"
)

const (
	endless = `{{range 2000000000}}{{range 2000000000}}{{end}}{{end}}`
	// inRack begins a branch that only a real member takes.
	inRack = `{{range members}}{{if .Tag "rack" ""}}`
)

func TestListContinuesDuringTheTrialOfATemplate(t *testing.T) {
	for name, template := range map[string]string{"samples": endless, "real lists": inRack + endless + `{{end}}{{end}}`} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.c.hasAPI.Store(true)
			s.start()
			s.awaitFile("out", "a b c ")
			s.edit(template)
			s.a.isDrained.Store(true)
			s.awaitFile("out", "b c ")
			s.b.isDrained.Store(true)
			s.awaitFile("out", "c ")
			s.wantLog("reread the template", 0)
		})
	}
}

func TestTemplateThatFailsOnRealListsIsNotUsed(t *testing.T) {
	s := newSite(t)
	s.c.hasAPI.Store(true)
	s.start()
	s.awaitFile("out", "a b c ")
	s.edit(inRack + `{{.HostPort}}{{end}}{{end}}`)
	s.awaitStatus("the previous template stays in use: template:")
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b c ")
	s.wantLog("reread the template", 0)
}

func TestEditedTemplateWaitsForItsLists(t *testing.T) {
	s := newSite(t)
	s.options.Checks = append(s.options.Checks, "api=none")
	s.start()
	s.awaitFile("out", "a b c ")
	s.edit(`{{range service "api"}}{{.ID}}{{end}}`)
	s.awaitStatus("the previous template stays in use until")
	s.a.isDrained.Store(true)
	s.awaitFile("out", "b c ")
	s.c.hasAPI.Store(true)
	s.awaitFile("out", "api-c")
	s.awaitStatus("(api: 1)")
}

func TestTemplateThatHasTimedOutIsRetried(t *testing.T) {
	l, err := layoutOf(t, inRack+endless+`{{end}}{{end}}`)
	testutil.Require(t, err)
	l.timeout = moment
	input, e := testLists(), newExecutor()
	input[membersKey].servers[0].Tags["rack"] = "r1"
	for range 2 {
		e.follow(t.Context(), l, input)
		if !e.isBusy() {
			t.Fatal("the template is not executed")
		}
		result := <-e.results
		e.accept(result)
		wantError(t, result.err, "did not finish")
	}
}

// A server can be drained and removed while a slow template is tried.
func TestPageOfATrialIsNotWritten(t *testing.T) {
	s := newSite(t)
	r, err := newRenderer(t.Context(), s.options, s.timing, printLines(&s.log))
	testutil.Require(t, err)
	k := newKeeper(s.options, s.timing, r, reading{})
	k.load()
	k.candidate, err = layoutOf(t, nodes)
	testutil.Require(t, err)
	outdated, err := k.candidate.fill(t.Context(), testLists())
	testutil.Require(t, err)
	k.judgeCandidate(execution{layout: k.candidate, page: outdated})
	s.wantLog("reread the template", 1)
	k.step(t.Context(), time.Now())
	s.wantLog("wrote", 0)
}
