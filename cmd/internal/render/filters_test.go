package render

import (
	"strings"
	"testing"

	"serf/sim/testutil"
)

func TestFilterMatchesWholeValues(t *testing.T) {
	s, err := newSource(Options{Tags: map[string]string{"env": "prod|canary"}})
	testutil.Require(t, err)
	for env, want := range map[string]bool{"prod": true, "canary": true, "prod-test": false, "old-canary": false, "": false} {
		testutil.Want(t, env, s.selects(map[string]string{"env": env}), want)
	}
}

func TestServerGoesWhenOnlyAPartOfItsTagMatches(t *testing.T) {
	s := newSite(t)
	s.options.Tags = map[string]string{"rack": "r|", "zone": "a|b"}
	s.start()
	s.awaitFile("out", "a b ")
	s.b.hasAPI.Store(true) // with rack=r1
	s.awaitFile("out", "a ")
}

func TestGlobIsRejected(t *testing.T) {
	s := newSite(t)
	s.options.Tags = map[string]string{"role": "*a*"}
	wantError(t, s.tryStart(), `invalid -tag "role=*a*"`)
}

func TestSpaceBetweenAlternativesIsLogged(t *testing.T) {
	s := newSite(t)
	s.options.Tags = map[string]string{"zone": "(a| b)", "rack": "(.* |).*", "city": "(New York|)"}
	defer s.start()()
	s.awaitFile("out", "a ")
	s.awaitLog(`-tag "zone=(a| b)" has a space`)
	s.wantLog("has a space", 1)
}

func TestFilterThatMatchesNoMemberIsNamed(t *testing.T) {
	for _, c := range []struct{ key, expr, want string }{
		{"znoe", "a", `no member has the tag "znoe"`},
		{"zone", "a,b", `no member matches "zone=a,b"; write (A|B)`},
		{"zone", "x", `no member matches "zone=x"`},
	} {
		t.Run(c.expr, func(t *testing.T) {
			s := newSite(t)
			s.options.Tags = map[string]string{"rack": ".*", c.key: c.expr}
			defer s.start()()
			s.awaitStatus("check -tag first: " + c.want)
		})
	}
}

func TestAdviceAboutAFilterFollowsTheMembers(t *testing.T) {
	const advice = `check -tag first: no member has the tag "rack"`
	s := newSite(t)
	s.options.Tags = map[string]string{"rack": "r1"}
	s.b.isDown.Store(true)
	defer s.start()()
	s.awaitStatus(advice)

	s.b.hasAPI.Store(true) // with rack=r1
	testutil.Eventually(t, "the status lacks the advice", func() bool {
		status := s.status.Load().(string)
		return strings.Contains(status, "has no servers yet") && !strings.Contains(status, advice)
	})
	s.b.hasAPI.Store(false)
	s.awaitStatus(advice)
}
