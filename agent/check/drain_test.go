package check

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"serf/agent/internal/procgroup"
	"serf/sim/testutil"
)

const deploying = "deploying_http=deploy down_http=80"

func (f *fixture) deploy(service string) (release func()) {
	release, err := f.monitor.ForRuns().Drain("deploy", service)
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
		defer f.monitor.ForRuns().Watch("", DefaultInterval)()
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
		release, end := f.deploy(""), f.monitor.ForRuns().Watch("", DefaultInterval)
		f.setResult(fail)
		release()
		f.attempt(fail, fail, fail)
		end()
		f.attempt(fail)
		f.want("down: status 503", "port_http=80", deploying, "down_http=80")
		defer f.monitor.ForRuns().Watch("", DefaultInterval)() // by a run without a drain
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
		if tags["down_http"] = "80"; !maps.Equal(f.Agents[0].Members()[1].Tags, tags) {
			f.t.Errorf("got %v", f.Agents[0].Members()[1].Tags)
		}
	})
}

func TestWatchedCheckRepeatsQuickly(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.monitor.Set(mustParse(f.t, "http=tcp"), time.Hour)
		count := func(service string) int {
			f.Pass(time.Minute)
			f.takeAttempts()
			defer f.monitor.ForRuns().Watch(service, 2*time.Second)()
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
