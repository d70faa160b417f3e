package run

import (
	"testing"
	"time"
)

// The texts are those of released agents, and are typed out so that a rewording fails here.
func TestDetailsOfReleasedAgentsHaveTheirCauses(t *testing.T) {
	for detail, want := range map[string]Cause{
		"check http: status 502":                                       {},
		"member is failed":                                             {MemberFailed: true},
		"was ok, but then: member is failed":                           {MemberFailed: true, BrokeLate: true},
		"was ok, but then: member has left":                            {MemberLeft: true, BrokeLate: true},
		"member has left undrained":                                    {MemberLeft: true},
		describeStatus("leaving"):                                      {MemberLeft: true},
		"the agent restarted":                                          {AgentRestarted: true},
		"check http: status 502, after it had passed":                  {BrokeLate: true},
		"check http: paused until the tag port_http is set":            {CheckPaused: true},
		"its checks passed only after a run of sh had started":         {Overtaken: true},
		"another run has started after the command had stopped asking": {Overtaken: true},
		"the run ended before it was back: http is down":               {Unconfirmed: true},
		"installed v2, but cannot write release_file: timeout":         {Unwritable: true},
	} {
		wantValue(t, detail, causeOf(detail), want)
	}
}

func TestResultsOfAReleaseHaveTheirCauses(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		s.change(func() { s.servers[1].broken = "v2" })
		c := s.release("v2")
		c.want(2, "n0 failed: undone: reverted to v1", "n1 unhealthy: check http: status 503; reverted to v1")
		wantValue(s.t, "an undo", c.results["n0"].Cause, Cause{Reverted: true})
		wantValue(s.t, "a revert", c.results["n1"].Cause, Cause{Reverted: true})

		c = s.release("v3")
		later := make(chan struct{})
		time.AfterFunc(1500*time.Millisecond, func() {
			defer close(later)
			s.release("v4").want(0, "n0 ok", "n1 ok")
		})
		summary, _ := Release{Command: c.Command, MinUp: 1}.Run(s.t.Context())
		wantValue(s.t, "an overtaken release", summary.Cause, Cause{Superseded: true})
		<-later

		s.change(func() { s.hosts[0].duration = time.Hour })
		c = s.release("v5")
		c.Timeout = 10 * time.Second
		_, _ = Release{Command: c.Command}.Run(s.t.Context())
		wantValue(s.t, "a hung script", c.results["n0"].Cause, Cause{MayGoOn: true})
	})
}
