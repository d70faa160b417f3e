package releasemember_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/run/releasemember"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/sim/testutil"
)

func TestRemovedKeyIsNoticedEachTime(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		s.Release("v1").RunWith(0)
		s.Allow()
		s.Pass(releasemember.VerifyInterval + time.Second)
		for _, step := range []struct{ allowed, problem string }{
			{"alice " + s.Alice.Line(), ""}, {"", "record of v1: key is not allowed"},
		} {
			testutil.WantEqual(s.T, "whether the key was missing before", s.Servers[0].Status().RecordError != "", step.problem == "")
			s.Allow(step.allowed)
			s.Hosts[0].Releases.Reload()
			synctest.Wait()
			testutil.WantEqual(s.T, "the error after a reload", s.Servers[0].Status().RecordError, step.problem)
		}
	})
}

func TestDamagedFileIsReportedOnlyUntilItIsReplaced(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		testutil.WriteFile(s.T, s.Servers[0].Path, "{")
		s.RestartServer(0)
		s.Pass(time.Second)
		testutil.WantEqual(s.T, "whether it is reported at first", s.Servers[0].Status().FileError != "", true)
		s.Release("v1").RunWith(0)
		testutil.WantEqual(s.T, "the error after a release", s.Servers[0].Status().FileError, "")
	})
}

func TestWholeHistorySurvivesARestart(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		for _, version := range []string{"v1", "v2", "v3"} {
			s.Release(version).RunWith(0)
		}
		before := s.Overview().History
		testutil.WantEqual(s.T, "the number of versions", len(before), 3)
		s.RestartServer(0)
		s.Pass(time.Second)
		testutil.WantEqual(s.T, "the history", s.Overview().History, before)
	})
}

// Only an install could end the hold, and that needs the handler.
func TestHoldEndsWithTheHandlerAndReturnsWithIt(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		testutil.WriteFile(s.T, s.Servers[0].Path, `{"format": 1, "node": "n0", "services": {"http": {"held": true}}}`)
		s.RestartServer(0)
		for _, services := range [][]string{nil, {"http"}} {
			s.Servers[0].Services = services
			s.Hosts[0].Releases.Reload()
			testutil.WantEqual(s.T, fmt.Sprint("drained with the handlers ", services), s.Servers[0].IsDrained(), services != nil)
		}
	})
}

func TestInstallNeedsItsHandlerUntilTheScriptStarts(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.Drain = 3 * time.Second
		time.AfterFunc(time.Second, func() {
			s.Servers[0].Services = nil
			s.Hosts[0].Releases.Reload()
		})
		testutil.WantEqual(s.T, "the exit status", c.RunWith(0).ExitStatus, 1)
		testutil.WantEqual(s.T, "the progress", c.Followed[len(c.Followed)-1], "n0 > waiting for its turn: its handler was removed")
		s.WantStarts()
	})
}

// scriptLog notes the scripts of a server.
type scriptLog struct {
	*runtest.ReleaseHost
	scripts []runhost.Script
}

func (l *scriptLog) ReserveRelease(s runhost.Script) runhost.Slot {
	l.World.Change(func() { l.scripts = append(l.scripts, s) })
	return l.ReleaseHost.ReserveRelease(s)
}

func TestRevertNamesTheSignerOfTheRecord(t *testing.T) {
	runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
		log := &scriptLog{ReleaseHost: s.Servers[0]}
		s.Hosts[0].Releases.SetScripts(log)
		s.Release("v1").RunWith(0)
		bob := sshsigtest.NewKey()
		s.Allow("alice "+s.Alice.Line(), "bob "+bob.Line())
		c := s.Release("bad")
		c.SSHKeys = []sshsigtest.Key{bob}
		c.RunWith(0)
		var got []string
		for _, script := range log.scripts[1:] {
			got = append(got, fmt.Sprintf("%s by %s", script.Payload, script.Signer))
			testutil.WantEqual(s.T, "the run", script.ID, c.Results["n0"].Run)
			testutil.WantEqual(s.T, "whether the origin is known", script.Origin.Addr.IsValid(), true)
		}
		testutil.WantEqual(s.T, "the scripts", got, []string{"bad by bob", "v1 by alice"})
		testutil.WantEqual(s.T, "the logged starts", strings.Count(s.Hosts[0].LogText(), "received the start"), 2)
	})
}

func TestNewServerCatchesUpOnlyWithAnAllowedKey(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Allow()
		testutil.WriteFile(s.T, s.Servers[1].Path, "{")
		s.RestartServer(1)
		s.Pass(releasemember.VerifyInterval + time.Second)
		const why = "record of v1: key is not allowed"
		testutil.WantEqual(s.T, "the error of n0", s.Servers[0].Status().RecordError, why)
		testutil.WantEqual(s.T, "n1 is behind", s.Servers[1].Status().Behind, true)
		testutil.WantEqual(s.T, "n1 reports its file", s.Servers[1].Status().FileError != "", true)
		s.Change(func() {
			testutil.WantEqual(s.T, "its catch-up", s.Servers[1].CatchUps[0], "n0 has a later release: "+why)
		})
		s.WantStarts("n0 http v1", "n1 http v1")

		s.Allow("alice " + s.Alice.Line())
		s.Pass(time.Minute)
		wanted := s.Servers[0].Status()
		wanted.Member = "n1"
		testutil.WantEqual(s.T, "the status of n1", s.Servers[1].Status(), wanted)
	})
}
