package run

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/runlink"
	"serf/agent/internal/sshsig/sshsigtest"
	"serf/sim/testutil"
)

func TestRemovedKeyIsNoticedEachTime(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		s.release("v1").runWith(0)
		s.allow()
		s.Pass(verifyInterval + time.Second)
		for _, step := range []struct{ allowed, problem string }{
			{"alice " + s.alice.Line(), ""}, {"", "record of v1: key is not allowed"},
		} {
			wantValue(s.t, "whether the key was missing before", s.servers[0].status().RecordError != "", step.problem == "")
			s.allow(step.allowed)
			s.hosts[0].releases.Load().Reload()
			synctest.Wait()
			wantValue(s.t, "the error after a reload", s.servers[0].status().RecordError, step.problem)
		}
	})
}

func TestDamagedFileIsReportedOnlyUntilItIsReplaced(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		testutil.WriteFile(s.t, s.servers[0].path, "{")
		s.restartServer(0)
		s.Pass(time.Second)
		wantValue(s.t, "whether it is reported at first", s.servers[0].status().FileError != "", true)
		s.release("v1").runWith(0)
		wantValue(s.t, "the error after a release", s.servers[0].status().FileError, "")
	})
}

func TestWholeHistorySurvivesARestart(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		for _, version := range []string{"v1", "v2", "v3"} {
			s.release(version).runWith(0)
		}
		before := s.overview().History
		wantValue(s.t, "the number of versions", len(before), 3)
		s.restartServer(0)
		s.Pass(time.Second)
		wantValue(s.t, "the history", s.overview().History, before)
	})
}

// Only an install could end the hold, and that needs the handler.
func TestHoldEndsWithTheHandlerAndReturnsWithIt(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		testutil.WriteFile(s.t, s.servers[0].path, `{"format": 1, "node": "n0", "services": {"http": {"held": true}}}`)
		s.restartServer(0)
		for _, services := range [][]string{nil, {"http"}} {
			s.servers[0].services = services
			s.hosts[0].releases.Load().Reload()
			wantValue(s.t, fmt.Sprint("drained with the handlers ", services), s.servers[0].isDrained(), services != nil)
		}
	})
}

func TestInstallNeedsItsHandlerUntilTheScriptStarts(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		c := s.release("v1")
		c.Drain = 3 * time.Second
		time.AfterFunc(time.Second, func() {
			s.servers[0].services = nil
			s.hosts[0].releases.Load().Reload()
		})
		wantValue(s.t, "the exit status", c.runWith(0).ExitStatus, 1)
		wantValue(s.t, "the progress", c.followed[len(c.followed)-1], "n0 > waiting for its turn: its handler was removed")
		s.wantStarts()
	})
}

func TestEachServiceHasItsOwnHandlerAndState(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		s.release("v1").runWith(0)
		for _, step := range []struct{ services, want []string }{
			{[]string{"api", "http", "web"}, []string{"api=", "http=v1", "web="}},
			{[]string{"api"}, []string{"api="}},
			{[]string{"http", "web"}, []string{"http=v1", "web="}},
		} {
			s.servers[0].services = step.services
			s.hosts[0].releases.Load().Reload()
			var got []string
			for _, status := range s.hosts[0].releases.Load().Statuses() {
				got = append(got, status.Service+"="+status.Version)
			}
			wantValue(s.t, "the versions", got, step.want)
		}
	})
}

// scriptLog notes the scripts of a server.
type scriptLog struct {
	*releaseHost
	scripts []runlink.Script
}

func (l *scriptLog) ReserveRelease(s runlink.Script) runlink.Slot {
	l.w.change(func() { l.scripts = append(l.scripts, s) })
	return l.releaseHost.ReserveRelease(s)
}

func TestRevertNamesTheSignerOfTheRecord(t *testing.T) {
	inReleaseSite(t, 1, func(s *releaseSite) {
		log := &scriptLog{releaseHost: s.servers[0]}
		s.hosts[0].releases.Load().scripts = log
		s.release("v1").runWith(0)
		bob := sshsigtest.NewKey()
		s.allow("alice "+s.alice.Line(), "bob "+bob.Line())
		c := s.release("bad")
		c.keys = []sshsigtest.Key{bob}
		c.runWith(0)
		var got []string
		for _, script := range log.scripts[1:] {
			got = append(got, fmt.Sprintf("%s by %s", script.Payload, script.Signer))
			wantValue(s.t, "the run", script.ID, c.results["n0"].Run)
			wantValue(s.t, "whether the origin is known", script.Origin.Addr.IsValid(), true)
		}
		wantValue(s.t, "the scripts", got, []string{"bad by bob", "v1 by alice"})
		wantValue(s.t, "the logged starts", strings.Count(s.hosts[0].logText(), "got the start"), 2)
	})
}
