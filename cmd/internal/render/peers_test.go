package render

import (
	"strings"
	"testing"

	"serf/cmd/internal/render/serverlist"
	"serf/sim/testutil"
)

const peers = `{{range members}}{{.Node}}{{if .Local}}:local{{end}}{{if .Failed}}:failed{{end}} {{end}}`

func TestLocalAndFailedSurviveARestartWithoutAgent(t *testing.T) {
	s := newSite(t)
	s.self = "b"
	testutil.WriteFile(t, s.options.Template, peers)
	stop := s.start()
	for range 2 {
		s.c.hasFailed.Store(false)
		s.awaitFile("out", "a b:local c ")
		s.c.hasFailed.Store(true)
		s.awaitFile("out", "a b:local c:failed ")
	}
	stop()
	s.agent.Close()
	testutil.WriteFile(t, s.options.Out, "")
	s.start()
	s.awaitFile("out", "a b:local c:failed ")
}

func TestLocalIsNotGuessedFromAnOlderState(t *testing.T) {
	l, err := layoutOf(t, peers)
	testutil.Require(t, err)
	_, err = l.fill(t.Context(), lists{membersKey: {servers: []serverlist.Server{{Name: "a"}}, isReady: true}})
	wantError(t, err, "the agent has not reported its name yet")
}

func TestOnlyMembersHaveLocalAndFailed(t *testing.T) {
	for _, field := range []string{".Local", ".Failed"} {
		_, err := layoutOf(t, `{{range service "http"}}{{`+field+`}}{{end}}`)
		wantError(t, err, "only the items returned by members have this field")
	}
}

func TestSampleNeedsNoAgentAndWritesNothing(t *testing.T) {
	s := newSite(t)
	var text strings.Builder
	s.options.Sample, s.options.Stdout, s.options.Connect = true, &text, nil
	testutil.WriteFile(t, s.options.Out, "old")
	testutil.WriteFile(t, s.options.Template, `{{index (service "http") 0}}`)
	testutil.Require(t, Run(t.Context(), s.options))
	testutil.Want(t, "text", text.String(), "192.0.2.1:80")
	wantFile(t, s.options.Out, "old")
}
