package releasecmd_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/sshsig/sshsigtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestLongWaitsSayWhatTheyWaitFor(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.Drain, c.HealthyFor = 5*time.Second, 10*time.Second
		c.Want(0, "n0 ok", "n1 ok")
		testutil.WantEqual(s.T, "the notes with the default flags", c.Notes, nil)

		s.Change(func() { s.Hosts[0].Duration = 80 * time.Second })
		c = s.Release("bad")
		c.Drain, c.WaitHealthy, c.Timeout = 15*time.Second, 15*time.Second, time.Hour
		c.Perform(s.T.Context())
		testutil.WantEqual(s.T, "the notes", c.Notes[:5], []string{
			"n0: after 10 s, still waiting for its drain", "n0: after 10 s, still waiting for its script", "n0: after 70 s, still waiting for its script",
			"n0: after 10 s, still waiting for its check to pass: check http: status 503",
			"n0: after 10 s, still waiting for its revert, triggered by: check http: status 503",
		})
	})
}

func TestCancelledReleaseReportsOnlyAScriptThatRuns(t *testing.T) {
	for script, mayGoOn := range map[time.Duration]bool{time.Minute: true, time.Second: false} {
		runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
			s.Change(func() { s.Hosts[0].Duration = script })
			c := s.Release("v1")
			c.HealthyFor = time.Minute
			ctx, cancel := context.WithCancel(s.T.Context())
			time.AfterFunc(20*time.Second, cancel)
			c.Perform(ctx)
			testutil.Want(s.T, "the outcome", c.Results["n0"].Outcome, wire.Unknown)
			testutil.Want(s.T, "the cause", c.Results["n0"].Cause, wire.Cause{MayGoOn: mayGoOn})
			s.Pass(2 * time.Minute)
		})
	}
}

func TestServerWithoutAReplyIsNotCalledDown(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Servers[0].Block()
		const why = "no reply from n1, so too few other servers are known to be serving (0; need 1)"
		c := s.Release("v1")
		c.Timeout = 30 * time.Second
		time.AfterFunc(20*time.Second, func() {
			testutil.WantEqual(s.T, "the list", s.Overview().Servers[0].Error, "waiting for its turn: "+why)
		})
		testutil.WantEqual(s.T, "the exit status", c.Perform(s.T.Context()).ExitStatus, 1)
		testutil.WantEqual(s.T, "the notes", c.Notes, []string{"n0: after 10 s, still waiting for its turn: " + why})
		testutil.WantEqual(s.T, "the detail has the reason", strings.HasSuffix(c.Results["n0"].Detail, why), true)
		testutil.WantEqual(s.T, "the cause", c.Results["n0"].Cause, wire.Cause{Unanswered: true})
	})
}

func TestErrorOfAScriptSurvivesItsRevert(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		long := strings.Repeat("x", wire.OutputBytesMax)
		s.Change(func() { s.Servers[0].Outputs = map[string]string{"bad": long + "error", "v1": long} })
		c := s.Release("bad")
		c.Perform(s.T.Context())
		testutil.WantEqual(s.T, "the output is that of the revert", string(c.Results["n0"].Output) == long, true)
		testutil.WantEqual(s.T, "the output of the script", string(c.Results["n0"].FailedOutput), (long + "error")[len(long)+5-wire.FailedOutputBytesMax:])
	})
}

func TestDryRunFailsOnlyIfTheReleaseWould(t *testing.T) {
	for name, c := range map[string]struct {
		servers  int
		fault    func(*runtest.ReleaseSite)
		obstacle string // of n0
		warning  string // of n0
	}{
		"all is well": {2, func(*runtest.ReleaseSite) {}, "", ""},
		"directory of the file is missing": {2, func(s *runtest.ReleaseSite) {
			testutil.Require(s.T, os.RemoveAll(filepath.Dir(s.Servers[0].Path)))
		}, "cannot write release_file: ", ""},
		"file is a directory": {2, func(s *runtest.ReleaseSite) {
			testutil.Require(s.T, errors.Join(os.Remove(s.Servers[0].Path), os.Mkdir(s.Servers[0].Path, 0o700)))
		}, "cannot write release_file: ", ""},
		"script is missing": {2, func(s *runtest.ReleaseSite) {
			s.Change(func() { s.Servers[0].ScriptErr, s.Servers[0].IsScriptMissing = errors.New("missing"), true })
		}, "missing", ""},
		"script is suspect": {2, func(s *runtest.ReleaseSite) { s.Change(func() { s.Servers[0].ScriptErr = errors.New("odd") }) }, "", "odd"},
		"no turn":           {3, func(s *runtest.ReleaseSite) { s.Servers[0].Block() }, "it got no reply from n1, n2;", ""},
		"no turn needed": {2, func(s *runtest.ReleaseSite) {
			s.Change(func() { s.Servers[0].Broken = "v1" })
			s.Servers[0].Block()
		}, "", "it got no reply from n1;"},
		"key of the record is gone": {2, func(s *runtest.ReleaseSite) {
			s.Alice = sshsigtest.NewKey()
			s.Allow("alice " + s.Alice.Line())
		}, "", "it would not be able to revert: record of v1: key is not allowed"},
	} {
		runtest.InReleaseSite(t, c.servers, func(s *runtest.ReleaseSite) {
			testutil.WantEqual(s.T, name+": the first release", s.Release("v1").Perform(s.T.Context()).ExitStatus, 0)
			c.fault(s)
			dry := s.Release("v2")
			dry.DryRun = true
			status := dry.Perform(s.T.Context()).ExitStatus
			testutil.WantEqual(s.T, name+": the dry run fails", status != 0, c.obstacle != "")
			testutil.WantEqual(s.T, name+": the detail "+dry.Results["n0"].Detail, strings.HasPrefix(dry.Results["n0"].Detail, c.obstacle), true)
			warns := slices.ContainsFunc(dry.Notes, func(line string) bool { return strings.HasPrefix(line, "warning: n0: "+c.warning) })
			testutil.WantEqual(s.T, name+": it warns", warns, c.warning != "")
		})
	}
}
