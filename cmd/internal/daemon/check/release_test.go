package check

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/cmd/internal/run/release"
	"serf/membership"
	"serf/sim/testutil"
)

func (f *fixture) announce(a release.Announcement) {
	f.monitor.Announce("http", a)
	f.Pass(DefaultInterval)
}

func TestInstallIsADeployUntilTheCheckPasses(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.announce(release.Announcement{Version: "v1", Drained: true, Deploying: true})
		f.want("drained: serf release (up)", "port_http=80", "deploying_http=release down_http=80 release_http=v1")
		f.setResult(fail)
		f.announce(release.Announcement{Version: "v1", Deploying: true})
		f.attempt(fail, fail)
		f.want("down: status 503")
		f.attempt(pass, pass, pass)
		f.want("up", "port_http=80 release_http=v1")
	})
}

func TestRevertNamesTheVersionThatHasFailed(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.announce(release.Announcement{Version: "unfinished", Reverting: "v2", Drained: true, Deploying: true})
		f.want("drained: serf release (up)", "port_http=80", "deploying_http=release down_http=80 release_http=unfinished reverting_http=v2")
	})
}

func TestInstallOfAHeldServiceIsNotAnOutage(t *testing.T) {
	withFixture(t, pass, func(f *fixture) {
		f.announce(release.Announcement{Drained: true, Deploying: true, Held: true})
		f.want("drained: "+release.HoldReason+" (up)", "port_http=80", "deploying_http=release/held down_http=80")
	})
}

func TestHeldServiceIsDownFromTheStart(t *testing.T) {
	withBare(t, time.Minute, pass, func(m *bare) {
		m.Set(mustParse(t, "http=tcp"), time.Minute)
		m.Announce("http", release.Announcement{Version: "v1", Drained: true})
		tags := map[string]string{"port_http": "80"}
		m.Open(netip.IPv6Loopback(), tags)
		if got := text(m.Apply(tags)); got != "down_http=80 release_http=v1" {
			t.Errorf("announces %s", got)
		}
		tags["x"] = strings.Repeat("x", membership.TagsBytesMax-25)
		if got := m.Apply(tags); got["release_http"] != "" || got["down_http"] != "80" {
			t.Errorf("without room for the version, announces %v", got)
		}
	})
}

func TestReleaseRepeatsARareCheck(t *testing.T) {
	withBare(t, time.Minute, pass, func(m *bare) {
		m.Set(mustParse(t, "http=tcp"), time.Minute)
		m.Open(netip.IPv6Loopback(), map[string]string{"port_http": "80"})
		for _, isWatched := range []bool{false, true, false} {
			m.Announce("http", release.Announcement{Watched: isWatched})
			time.Sleep(10 * time.Second)
			if age := time.Since(m.Statuses()[0].PassedAt); isWatched != (age <= IntervalMin) {
				t.Errorf("watched: %v, and the last pass is %v old", isWatched, age)
			}
		}
	})
}

func TestServiceThatQuickAttemptsTookDownReturnsQuickly(t *testing.T) {
	for outage, isQuick := range map[time.Duration]bool{10 * time.Second: true, 190 * time.Second: false} {
		withFixture(t, pass, func(f *fixture) {
			f.monitor.Set(mustParse(t, "http=tcp"), time.Minute)
			f.announce(release.Announcement{Watched: true})
			f.setResult(fail)
			f.Pass(3 * time.Second)
			f.announce(release.Announcement{})
			f.Pass(outage)
			f.setResult(pass)
			f.Pass(5 * time.Second)
			if isUp := f.monitor.Statuses()[0].Up; isUp != isQuick {
				t.Errorf("5 s after an outage of %v, up is %v", outage, isUp)
			}
		})
	}
}

func TestTagThatHidesTheVersionIsLogged(t *testing.T) {
	for value, warns := range map[string]bool{"v1": false, "mine": true} {
		withBare(t, time.Minute, pass, func(m *bare) {
			m.Announce("http", release.Announcement{Version: "v1"})
			m.Apply(map[string]string{"release_http": value})
			isWarning := func(l journal.Line) bool { return strings.Contains(l.Body(), "The tag release_http hides") }
			if got := slices.ContainsFunc(m.log.Tail(), isWarning); got != warns {
				t.Errorf("release_http=%s: warns: %v", value, got)
			}
		})
	}
}

func TestCopiedTagsDoNotDescribeARelease(t *testing.T) {
	withBare(t, time.Minute, pass, func(m *bare) {
		m.Set(mustParse(t, "http=tcp", "jobs=tcp"), time.Minute)
		m.Announce("http", release.Announcement{}) // a new host
		tags := map[string]string{"port_http": "80", "failed_jobs": "3"}
		for _, prefix := range []string{"deploying", "installing", "reverting", "failed", "undone", "uncommitted"} {
			tags[prefix+"_http"] = "v0"
		}
		m.Open(netip.IPv6Loopback(), tags)
		testutil.Want(t, "tags before an install", text(m.Apply(tags)), "failed_jobs=3 port_http=80")
		m.Announce("http", release.Announcement{Version: "v1", Failed: "v2"})
		testutil.Want(t, "tags after a failure", text(m.Apply(tags)), "failed_http=v2 failed_jobs=3 port_http=80 release_http=v1")
	})
}
