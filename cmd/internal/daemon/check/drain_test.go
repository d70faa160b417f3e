package check

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/shared/procgroup"
	"serf/sim/testutil"
)

const deploying = "deploying_http=deploy down_http=80"

// drainAll drains all services for a reason, without a run.
func (m *Monitor) drainAll(reason string) (endDrain func(), err error) {
	return m.drain(&drain{reason: cmp.Or(reason, noReason)})
}

func (f *fixture) deploy(service string) (release func()) {
	release, err := f.monitor.Drain("deploy", service)
	testutil.Require(f.t, err)
	f.Pass(DefaultInterval)
	return release
}

func TestDeployLastsUntilTheServiceIsBack(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		release := f.deploy("")
		testutil.Require(f.t, f.update(map[string]string{}))
		testutil.CheckFile(f.t, f.tagsFile, "{\n  \"port_http\": \"80\"\n}")
		f.want("drained: serf run deploy (up)", "port_http=80", deploying)
		defer f.monitor.Watch("", DefaultInterval)()
		f.setResult(fail)
		release()
		f.attempt(fail, fail, fail)
		f.want("down: status 503")
		f.attempt(pass, pass, pass)
		f.want("up", "port_http=80")
	})
}

func TestDeployBecomesAnOutageWhenItsRunGivesUp(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		release, end := f.deploy(""), f.monitor.Watch("", DefaultInterval)
		f.setResult(fail)
		release()
		f.attempt(fail, fail, fail)
		end()
		f.attempt(fail)
		f.want("down: status 503", "port_http=80", deploying, "down_http=80")
		defer f.monitor.Watch("", DefaultInterval)() // by a run without a drain
		if s := f.monitor.Statuses()[0]; s.Deploy != "" {
			f.t.Errorf("got %#v", s)
		}
	})
}

func TestMaintenanceAndDeployAreSeparate(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		want := func(drain, maintenance, deploy string) {
			f.t.Helper()
			if s := f.monitor.Statuses()[0]; s.Drain != drain || s.Maintenance != maintenance || s.Deploy != deploy || s.DeploySince.IsZero() != (deploy == "") {
				f.t.Errorf("got %#v", s)
			}
		}
		release := f.deploy("")
		want("serf run deploy", "", "deploy")
		testutil.Require(f.t, f.update(map[string]string{"drain_http": "disk"}))
		want("disk", "disk", "deploy")
		release()
		f.attempt(pass)
		want("disk", "disk", "")
		f.want("drained: disk (up)", "port_http=80", deploying, deploying+" drain_http=disk", "down_http=80 drain_http=disk")
	})
}

func TestDeployOfOneServiceSparesTheOthers(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.deploy("api")()
		f.attempt(pass)
		f.want("up", "port_http=80")
	})
}

func TestDeployKeepsATagOfTheUser(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		release := f.deploy("")
		testutil.Require(f.t, f.update(map[string]string{"deploying_http": "mine"}))
		release()
		f.attempt(pass)
		f.want("up", "port_http=80", deploying, "deploying_http=mine down_http=80", "deploying_http=mine port_http=80")
	})
}

func TestLongestTagsCanBeDrained(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.deploy("")
		tags := map[string]string{"a": strings.Repeat("a", 512)}
		for f.Agents[1].UpdateTags(f.t.Context(), tags, nil) != nil {
			tags["a"] = tags["a"][1:]
		}
		f.deploy("")
		tags["down_http"] = "80"
		if !maps.Equal(f.Agents[0].Members()[1].Tags, tags) {
			f.t.Errorf("got %v", f.Agents[0].Members()[1].Tags)
		}
		if log := takeLog(f.monitor); !strings.Contains(log, "WARN No room for the tag deploying_http") {
			f.t.Errorf("log:\n%s", log)
		}
	})
}

func TestWatchedCheckRepeatsQuickly(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.monitor.Set(mustParse(f.t, "http=tcp"), time.Hour)
		count := func(service string) int {
			f.Pass(time.Minute)
			f.takeAttempts()
			defer f.monitor.Watch(service, 2*time.Second)()
			f.Pass(9 * time.Second)
			return len(f.takeAttempts())
		}
		if watched, other := count("http"), count("api"); watched != 5 || other != 0 {
			f.t.Errorf("%d attempts while watched, and %d afterwards", watched, other)
		}
	})
}

func TestSlowExitOfAProgramIsOneFailure(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.setResult(func(ctx context.Context) error {
			f.setResult(pass)
			<-ctx.Done()
			time.Sleep(procgroup.KillDelay)
			return ctx.Err()
		})
		f.monitor.Set(mustParse(f.t, "http=tcp"), IntervalMin)
		f.Pass(time.Minute)
		f.want("up", "port_http=80")
	})
}

func (m *bare) start() *agent.Agent {
	a := m.newAgent()
	m.Start(a)
	return a
}

func TestReleaseTestsOnlyItsServiceImmediately(t *testing.T) {
	slow := func(ctx context.Context) error { sleep(ctx, time.Second/2); return nil }
	withBare(t, time.Hour, slow, func(m *bare) {
		a := m.start()
		release, err := m.Drain("deploy", "a")
		testutil.Require(t, err)
		m.during(time.Second / 2)
		release()
		testutil.Want(t, "attempts", m.during(0), "a@1s")
		testutil.Want(t, "during the attempt", text(a.View().Local.Tags), "down_a=1 port_b=2")
		m.during(time.Second)
		testutil.Want(t, "after it", text(a.View().Local.Tags), "port_a=1 port_b=2")
	})
}

func TestFailedDrainLeavesNothingDrained(t *testing.T) {
	withBare(t, time.Hour, pass, func(m *bare) {
		m.start().Shutdown()
		if _, err := m.drainAll("backup"); err == nil || m.Statuses()[0].Drain != "" {
			t.Errorf("got %v and %v", err, m.Statuses())
		}
	})
}

func TestWatchOnlyShortensTheIntervalOfItsService(t *testing.T) {
	withBare(t, 4*time.Second, pass, func(m *bare) {
		m.open()
		m.during(time.Second)
		end := m.Watch("", time.Hour)
		testutil.Want(t, "long interval", m.during(8*time.Second), "a@4s a@8s b@4s b@8s")
		end()
		defer m.Watch("a", time.Millisecond)()
		testutil.Want(t, "short interval", m.during(4*time.Second), "a@10s a@11s a@12s a@13s a@9s b@12s")
	})
}

func TestDeployLastsWhileAnyRunWaitsForIt(t *testing.T) {
	withBare(t, time.Hour, fail, func(m *bare) {
		a := m.start()
		first, err := m.Drain("deploy", "a")
		testutil.Require(t, err)
		second, err := m.Drain("sh", "a")
		testutil.Require(t, err)
		testutil.Want(t, "with two drains", m.Statuses()[0].Deploy, "deploy")
		second()
		end, other := m.Watch("a", time.Second), m.Watch("", time.Second)
		first()
		other()
		m.during(time.Second)
		testutil.Want(t, "with one run", text(a.View().Local.Tags), "deploying_a=deploy down_a=1 down_b=2")
		end()
	})
}

func TestEndOfAWatchTakesNoServiceOut(t *testing.T) {
	withBare(t, time.Hour, pass, func(m *bare) {
		m.open()
		m.Watch("", time.Hour)()
		testutil.Want(t, "tags", text(m.Apply(m.tags)), "port_a=1 port_b=2")
	})
}
