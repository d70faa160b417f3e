package daemon

import (
	"os"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

const (
	allApplied    = "Applied by: n1, n2, n3"
	ifRetiredHint = "; if it is retired, reload the agent"
)

// wantWithin checks that f takes at least least, and less than most.
func (s *valueSite) wantWithin(least, most time.Duration, f func()) {
	s.t.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took < least || took >= most {
		s.t.Errorf("the command took %v, want %v to %v", took, least, most)
	}
}

func TestFailoverReturnsSoonAfterTheLastReload(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		slow := s.hosts[1].balancer
		for _, c := range []struct {
			takes time.Duration
			host  string
		}{{0, "db2"}, {14 * time.Second, "db3"}} {
			slow.setMode(loadMode{takes: c.takes + time.Second})
			s.wantOutcome(s.set("host="+c.host), true, allApplied)
			testutil.Want(s.t, "the loaded host", slow.lastLoad().texts["host"], c.host)
			if late := time.Since(slow.lastLoad().at); late > 300*time.Millisecond {
				s.t.Errorf("the command returned %v after the last reload", late)
			}
		}
	})
}

func TestEachHostThatRejectsAValueIsNamed(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.wantOutcome(s.set("host="+rejectedHost), false,
			"Not applied by n1: host in FILE: the reload failed",
			"Not applied by n2, n3: the handler for host failed: cannot start: rejected")
		s.wantOutcome(s.set("host=db1"), true, allApplied)
		s.wantOutcome(s.set("port=5433 "), false,
			"Not applied by n1: port in FILE: a template can print only letters, digits and -._:/+@",
			"Not applied by n2: port in FILE: a template can print only letters, digits and -._:/+@")
		s.wantOutcome(s.set("port="), false,
			"Not applied by n1: port in FILE: the template fails with the current values",
			"Not applied by n2: port in FILE: the template fails with the current values")
	})
}

func TestReloadThatFailsForAnyReasonIsReported(t *testing.T) {
	testutil.Slow(t)
	const failed = "Not applied by n1: port in FILE: the reload failed"
	for name, mode := range map[string]loadMode{
		"another site": {fails: true}, "a later step": {failsAfter: true},
	} {
		t.Run(name, func(t *testing.T) {
			withValueSite(t, func(s *valueSite) {
				s.hosts[1].balancer.setMode(mode)
				// The second change finds the reload failing, and the third needs no other file.
				for _, port := range []string{"5433", "5434", "5432"} {
					s.wantWithin(0, 5*time.Second, func() {
						s.wantOutcome(s.run(onTerminal, "port="+port), false, "Applied by: n2", failed)
					})
					s.Pass(time.Minute)
					s.wantOutcome(s.set(""), false, "Applied by: n2, n3", failed)
				}
				s.hosts[1].balancer.setMode(loadMode{})
				s.Pass(5 * time.Minute)
				s.wantOutcome(s.set(""), true, allApplied)
			})
		})
	}
}

func TestHungReloadIsReportedWhenItIsKilled(t *testing.T) {
	testutil.Slow(t)
	withValueSite(t, func(s *valueSite) {
		s.hosts[1].balancer.setMode(hungLoad)
		if o := s.set("port=5433"); o.IsApplied() || !o.Uses["n1"].IsOutstanding() {
			s.t.Errorf("got %q", o.Lines())
		}
		s.Pass(time.Minute)
		s.wantOutcome(s.set(""), false, "Applied by: n2, n3", "Not applied by n1: port in FILE: the reload failed")
	})
}

func TestOnlyTheFlagAwaitsTheRetryOfAHandler(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		hook := s.hosts[3].hook
		hook.setMode(loadMode{fails: true})
		s.wantWithin(0, 2*time.Second, func() {
			s.wantOutcome(s.run(onTerminal, "host=db2"), false,
				"Applied by: n1, n2", "Not applied by n3: the handler for host failed: cannot start: rejected")
		})
		time.AfterFunc(time.Second, func() { hook.setMode(loadMode{}) })
		s.wantOutcome(s.set("host=db3"), true, allApplied)
	})
}

func TestHungHandlerDelaysNoScript(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.hosts[3].hook.setMode(hungLoad)
		s.wantWithin(0, 100*time.Millisecond, func() { s.run(inScript, "host=db2") })
		s.wantWithin(10*time.Second, 11*time.Second, func() {
			s.wantOutcome(s.run(onTerminal, "host=db3"), false, "Applied by: n1, n2",
				"Not yet applied by n3: the handler for host; serf values -applied shows the outcome")
		})
		s.Pass(30 * time.Second)
		s.wantWithin(0, 2*time.Second, func() {
			s.wantOutcome(s.run(onTerminal, "host=db4"), false, "Applied by: n1, n2",
				"Not applied by n3: the handler for host has been running for more than 30s")
		})
	})
}

func TestScriptLoadsNoHostWithTheFormerPort(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.set("port=5433") // it returns just after a poll of render
		s.Pass(5300 * time.Millisecond)
		s.run(inScript, "host=db2")
		s.run(inScript, "port=6432")
		s.wantOutcome(s.set(""), true, allApplied)
		for _, l := range s.hosts[1].balancer.loads {
			if l.texts["host"] == "db2" && l.texts["port"] != "6432" {
				s.t.Errorf("the program has loaded %v", l.texts)
			}
		}
	})
}

func TestHostWithoutItsAgentMayUseThePreviousValue(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.hosts[1].stopAgent()
		s.wantOutcome(s.set("host=db2"), true,
			"Applied by: n2, n3", "Members that may still use previous values: n1 (failed)")
	})
}

func TestMisspeltNameIsNotApplied(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.wantOutcome(s.set("hots=db2,port=5433"), false, "Applied by: n1, n2", "No member is known to use: hots")
	})
}

func TestStoppedRenderOutlastsARestartOfItsAgent(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		h := s.hosts[1]
		h.endRender()
		s.wantOutcome(s.set("host=db2"), false, "Applied by: n2, n3",
			"Not applied by n1: host in FILE: serf render has exited or is frozen"+ifRetiredHint)
		for range 2 {
			h.restartAgent()
			s.wantOutcome(s.set("host=db3"), false, "Applied by: n2, n3",
				"Not applied by n1: FILE: serf render has not run since the agent started"+ifRetiredHint)
		}
		h.startRender()
		s.wantOutcome(s.set(""), true, allApplied)

		h.endRender()
		h.restartAgent()
		h.process.rendered.forgetGone(h.process.log)
		h.restartAgent()
		s.wantOutcome(s.set("host=db4"), true, "Applied by: n2, n3")
	})
}

func TestStoppedRenderDoesNotVouchForItsLastText(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		// The operator may fail this host over by hand, and undo the change later.
		s.hosts[1].endRender()
		s.set("host=db2")
		s.wantOutcome(s.set("host=db1"), false, "Applied by: n2, n3",
			"Not applied by n1: host in FILE: serf render has exited or is frozen"+ifRetiredHint)
	})
}

func TestNameThatOnlyTheLoadedTemplateReadsIsNotApplied(t *testing.T) {
	const rejected = `host=` + rejectedHost + `,port={{value "port"}}`
	for _, c := range []struct {
		template  string
		isRestart bool
		want      string
	}{
		{rejected, false, "host in FILE: the reload failed"},
		{rejected, true, "host in FILE: the reload failed"},
		{"host=" + rejectedHost, false, "host in FILE: the reload failed"},
		{"host=" + rejectedHost, true, "host in FILE: the reload failed"},
		{
			`host={{value "renamed"}}`, true,
			"host in FILE: the template fails, or waits for a server or value",
		},
	} {
		withValueSite(t, func(s *valueSite) {
			h := s.hosts[1]
			edit := func(template string) {
				testutil.WriteFile(s.t, h.path("template"), template)
				if c.isRestart {
					h.endRender()
					h.startRender()
				} else {
					h.reread <- os.Interrupt // any signal will do
				}
				s.Pass(15 * time.Second)
			}
			edit(c.template)
			s.wantOutcome(s.set("host=db2"), false, "Applied by: n2, n3", "Not applied by n1: "+c.want)
			edit(`port={{value "port"}}`)
			s.wantOutcome(s.set("host=db3"), true, "Applied by: n2, n3")
		})
	}
}

func TestMaintenanceDoesNotHideAHeldValue(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		for _, h := range s.hosts[2:] {
			h.endRender()
			h.stopAgent()
		}
		s.set("host=" + rejectedHost)
		s.Pass(5 * time.Minute) // the retries become rare
		s.set("maintenance=on")
		// The end of the maintenance would bring the former primary back.
		s.wantOutcome(s.run(onTerminal, ""), false, "Not applied by n1: host in FILE: the reload failed",
			"Members that may still use previous values: n2 (failed), n3 (failed)")
		s.wantOutcome(s.set("host=db2"), true, "Applied by: n1",
			"Members that may still use previous values: n2 (failed), n3 (failed)")
	})
}

func TestRenderThatWaitsForAnotherValueIsNamed(t *testing.T) {
	for template, isComputed := range map[string]bool{
		`{{value "new"}}{{value "host"}}`:               false,
		`{{value "new"}}{{value (printf "%s" "host")}}`: true,
	} {
		withValueSite(t, func(s *valueSite) {
			h := s.hosts[1]
			h.endRender()
			testutil.WriteFile(s.t, h.path("template"), template)
			h.startRender()
			s.Pass(5 * time.Second)
			s.wantOutcome(s.set("host=db2"), false, "Applied by: n2, n3",
				"Not applied by n1: host in FILE: the template fails, or waits for a server or value")
			if isComputed {
				s.wantOutcome(s.set("other=1"), false,
					"Not applied by n1: a value in FILE: the template fails, or waits for a server or value",
					"No member is known to use: other")
			}
		})
	}
}

func TestNewRenderIsKnownImmediately(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		h := s.hosts[0]
		h.balancer = new(valueProgram)
		testutil.WriteFile(s.t, h.path("template"), failoverTemplate)
		h.startRender()
		s.Pass(50 * time.Millisecond)
		s.wantOutcome(s.set("port=5433"), true, "Applied by: n0, n1, n2")
	})
}

func TestFailoverDuringMaintenanceIsApplied(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.wantOutcome(s.set("maintenance=on"), true, "Applied by: n1, n2")
		s.wantOutcome(s.set("port=5433"), true, "Applied by: n1, n2")
		testutil.Want(s.t, "an unprintable port is applied", s.set("port=54 33").IsApplied(), false)
		s.wantOutcome(s.set("maintenance=,port=5434"), true, "Applied by: n1, n2")
	})
}

func TestAgentThatStopsDuringTheWaitStaysOutstanding(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		h := s.hosts[1]
		h.balancer.setMode(loadMode{fails: true})
		stopped := make(chan struct{})
		time.AfterFunc(2*time.Second, func() { h.stopAgent(); close(stopped) })
		o := s.set("port=5433")
		<-stopped
		if o.IsApplied() || !strings.HasPrefix(o.Uses["n1"].Reason, "its agent stopped reporting first") {
			s.t.Errorf("got %q", o.Lines())
		}
	})
}

func TestLoadThatRenderCannotSeeIsOnlyProbable(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		for i, command := range map[int]string{1: "", 2: "systemctl reload nginx"} {
			s.hosts[i].endRender()
			s.hosts[i].reload = command
			s.hosts[i].startRender()
		}
		s.Pass(5 * time.Second)
		s.wantOutcome(s.set("host=db2"), true, "Applied by: n3",
			"Probably applied by n1: FILE: the file is written, but serf render has no -reload",
			"Probably applied by n2: FILE: the reload was requested, but serf render has no -pid-file")
	})
}

func TestOverwrittenFileIsNoLongerApplied(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		h := s.hosts[1]
		old, err := os.ReadFile(h.path("out"))
		testutil.Require(s.t, err)
		s.wantOutcome(s.set("host=db2"), true, allApplied)
		h.balancer.setMode(loadMode{fails: true})
		testutil.WriteFile(s.t, h.path("out"), string(old))
		s.Pass(15 * time.Second)
		s.wantOutcome(s.set(""), false, "Applied by: n2, n3", "Not applied by n1: host in FILE: the reload failed")
	})
}

func TestReplacedChangeIsAppliedByNoMember(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		s.hosts[1].balancer.setMode(loadMode{takes: 5 * time.Second})
		time.AfterFunc(2*time.Second, func() { _, _ = s.hosts[3].change(inScript, "host=db1") })
		s.wantWithin(2*time.Second, 3*time.Second, func() {
			o := s.set("host=db2")
			s.wantOutcome(o, false)
			testutil.Want(s.t, "replaced", o.IsReplaced, true)
		})
	})
}

func TestAgentThatHasJustStartedCannotTell(t *testing.T) {
	withValueSite(t, func(s *valueSite) {
		h := s.hosts[3]
		h.stopAgent()
		h.startAgent()
		s.Pass(time.Second)
		now := withFlag
		now.Timeout = 0
		s.wantOutcome(s.run(now, ""), false, "Applied by: n1, n2", "Not known for n3: the agent has just started")
		s.wantOutcome(s.set(""), true, allApplied)
	})
}
