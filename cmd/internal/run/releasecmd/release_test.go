package releasecmd_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/runtest"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestReleaseIsInstalledCommittedAndListed(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.DryRun = true
		c.Want(0, "n0 ready", "n1 ready", "n2 ready")
		c = s.Release("v1")
		c.Want(0, "n0 ok", "n1 ok", "n2 ok")
		s.WantStarts("n0 http v1", "n1 http v1", "n2 http v1")
		c.WantFinished("n0", 3*time.Second)
		testutil.WantEqual(s.T, "the calls", c.Observed, []string{"signed alice " + s.Alice.Fingerprint(), "started n0", "started n1", "started n2"})
		s.Crash(2)
		s.Pass(time.Minute)
		servers := s.Overview().Servers
		stamp := servers[0].Stamp
		testutil.WantEqual(s.T, "the stamp in seconds after the start", (stamp-c.Began.UnixMilli())/1000, 0)
		testutil.WantEqual(s.T, "the list", servers[1:], []wire.ReleaseStatus{
			{Member: "n1", Service: "http", Version: "v1", State: "serving", Wanted: "v1", Signer: "alice", Stamp: stamp, Released: time.UnixMilli(stamp)},
			{Member: "n2", Service: "http", State: "unreachable", Error: "member is failed"},
		})
	})
}

func TestFailedReleaseShowsItsOutputAndIsUndone(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Change(func() { s.Hosts[0].Written = []byte("x") })
		c := s.Release("bad")
		c.Want(2, "n0 unhealthy: check http: status 503; reverted to v1", "n1 skipped")
		testutil.WantEqual(s.T, "the output of script and revert", string(c.Results["n0"].Output), "xx")

		testutil.Require(s.T, errors.Join(os.Remove(s.Servers[1].Path), os.Mkdir(s.Servers[1].Path, 0o700)))
		c = s.Release("v2")
		summary, _ := releasecmd.Release{Command: c.Command}.Run(s.T.Context())
		testutil.WantEqual(s.T, "the summary", summary, releasecmd.Summary{ExitStatus: 2, Problem: "the install did not start on n1", Servers: 2, IsLeased: true})
		testutil.WantEqual(s.T, "the detail", c.Results["n0"].Detail, "undone: reverted to v1")
		testutil.WantEqual(s.T, "the detail", c.Results["n1"].Detail[:26], "cannot write release_file:")
	})
}

func TestRepairByARunIsNoSuccessOfTheRelease(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		s.Change(func() { s.Hosts[0].Handlers["fix"] = runhost.Match{Handlers: 1} })
		time.AfterFunc(10*time.Second, func() { s.Command("fix", "n0").Want("n0 ok") })
		c := s.Release("bad")
		c.WaitHealthy = time.Minute
		c.Want(2, "n0 unknown: its checks passed only after a run of fix had started; reverted to v1", "n1 skipped")
	})
}

func TestNoServerStartsDuringARevert(t *testing.T) {
	runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok", "n2 ok")
		s.Change(func() {
			s.Servers[0].Broken = "v2"
			s.Hosts[0].Duration, s.Hosts[1].Duration = 40*time.Second, time.Minute
		})
		c := s.Release("v2")
		c.Batch = 2
		c.Want(2, "n0 unhealthy: check http: status 503; reverted to v1", "n1 failed: undone: reverted to v1", "n2 skipped")
	})
}

func TestTimeoutDuringADrainIsNamed(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.Drain, c.Timeout = time.Minute, 10*time.Second
		c.Want(1, "n0 skipped: the script did not start within -timeout=10s", "n1 skipped")
	})
}

func TestServerWithoutATurnGetsAnotherStart(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.Batch = 2
		c.Want(0, "n0 ok", "n1 ok")
		s.WantStarts("n0 http v1", "n1 http v1")
		testutil.WantEqual(s.T, "concurrent scripts", s.RunningMax, 1)
		testutil.WantEqual(s.T, "the number of calls", len(c.Observed), 3)
	})
}

func TestRejectedReleaseStartsNothing(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		c := s.Release("v1")
		c.SignErr = errors.New("wrong passphrase")
		c.Want(1, "n0 skipped", "n1 skipped")

		s.Allow(`alice namespaces="serf:http,serf:release:api" ` + s.Alice.Line())
		c = s.Release("v1")
		summary, _ := releasecmd.Release{Command: c.Command}.Run(s.T.Context())
		testutil.WantEqual(s.T, "the exit status", summary.ExitStatus, 1)
		testutil.WantEqual(s.T, "KeyRejected", c.Results["n1"].KeyRejected, true)

		s.Servers[1].Services = nil
		s.Hosts[1].Releases.Reload()
		s.Release("v1").Want(1, "n0 skipped", "n1 unsupported: no handler for release:http")
		s.WantStarts()
	})
}

// KeyRejected makes serf release print the line that allows the key.
func TestServerInMaintenanceReportsARejectedKey(t *testing.T) {
	for name, tt := range map[string]struct {
		line        string // of allowed_signers_file, before the key; empty for no file
		keyRejected bool
	}{
		"unknown key":     {"# alice", true},
		"expired key":     {`alice namespaces="serf:release:http",valid-before="19990101Z"`, true},
		"another service": {`alice namespaces="serf:release:api"`, true},
		"no file":         {"", false},
	} {
		runtest.InReleaseSite(t, 3, func(s *runtest.ReleaseSite) {
			path := filepath.Join(s.T.TempDir(), "allowed")
			if tt.line != "" {
				testutil.WriteFile(s.T, path, tt.line+" "+s.Alice.Line())
			}
			s.Hosts[2].SetSignersFile(path)
			s.Change(func() { s.Servers[2].Fixed = []check.Status{{Name: "http", Drain: "disk", Maintenance: "disk"}} })
			s.Pass(2 * time.Second)
			c := s.Release("app:v1")
			_, err := releasecmd.Release{Command: c.Command}.Run(s.T.Context())
			testutil.Require(s.T, err)
			s.WantStarts("n0 http app:v1", "n1 http app:v1")
			testutil.WantEqual(s.T, name+": the outcome", c.Results["n2"].Outcome, wire.Denied)
			testutil.WantEqual(s.T, name+": KeyRejected", c.Results["n2"].KeyRejected, tt.keyRejected)

			testutil.WriteFile(s.T, path, `alice namespaces="serf:release:http" `+s.Alice.Line())
			s.Release("v2").Want(0, "n0 ok", "n1 ok", "n2 skipped: in maintenance; it will install before serving again")
		})
	}
}

func TestServerThatCannotInstallSaysWhy(t *testing.T) {
	for outcome, status := range map[string]check.Status{
		"n0 unsupported: no check for http":                                      {Name: "other", Up: true},
		"n0 unsupported: check http: paused until port_http is set":              {Name: "http", Paused: true, Reason: "paused until port_http is set"},
		"n0 busy: did not get its turn within -timeout: it is drained: serf run": {Name: "http", Up: true, Drain: "serf run"},
	} {
		runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
			s.Change(func() { s.Servers[0].Fixed = []check.Status{status} })
			c := s.Release("v1")
			c.Timeout = 10 * time.Second
			c.Want(1, outcome, "n1 skipped")
			s.WantStarts()
		})
	}
}

func TestInterruptedReleaseCancelsTheDrain(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		stop, cancel := context.WithTimeout(s.T.Context(), 2*time.Second)
		defer cancel()
		c := s.Release("v1")
		c.Drain, c.Stop = 10*time.Second, stop.Done()
		c.Want(1, "n0 skipped: cancelled before the script started", "n1 skipped")
		s.Pass(c.Drain)
		s.WantStarts()
	})
}

func TestRestartDuringAnInstallDrainsAndReverts(t *testing.T) {
	runtest.InReleaseSite(t, 2, func(s *runtest.ReleaseSite) {
		s.Release("v1").Want(0, "n0 ok", "n1 ok")
		c := s.Release("v2")
		c.Canaries = []string{"n1"}
		ctx, cancel := context.WithTimeout(s.T.Context(), 2*time.Second)
		defer cancel()
		summary, _ := releasecmd.Release{Command: c.Command, Canaries: c.Canaries}.Run(ctx)
		testutil.WantEqual(s.T, "the summary", summary, releasecmd.Summary{ExitStatus: 2, Problem: "the command was interrupted", Servers: 1, Installed: c.Canaries, Cause: wire.Cause{Interrupted: true}})
		s.RestartServer(1)
		testutil.WantEqual(s.T, "drained at the start", s.Servers[1].IsDrained(), true)
		s.Pass(10 * time.Second)
		s.WantStarts("n0 http v1", "n1 http v1", "n1 http v1", "n1 http v2")
		testutil.WantEqual(s.T, "the state", s.Servers[1].Status().State, "serving")
	})
}

// FuzzReleaseReply gives a command the same reply to each question, and another to each start.
func FuzzReleaseReply(f *testing.F) {
	for _, state := range []wire.Outcome{wire.OK, wire.Skipped, wire.StateChecking} {
		f.Add(wire.Encode(wire.Reply{Status: &release.Status{Health: release.Serving, Failed: []string{"x"}}}),
			wire.Encode(wire.Reply{State: state, Install: &release.Result{Outcome: release.Busy}}))
	}
	f.Fuzz(func(t *testing.T, toQuestions, toOthers []byte) {
		runtest.InReleaseSite(t, 1, func(s *runtest.ReleaseSite) {
			c := s.Release("v1")
			c.Timeout = 3 * time.Second
			c.Relay = func(ctx context.Context, member string, body []byte) ([]byte, error) {
				switch q, _ := wire.Decode[wire.Request](body); q.Step {
				case wire.StepStatus, wire.StepCommit:
					return wire.Encode(wire.Relayed{Reply: toQuestions}), nil
				case wire.StepPrepare:
					return s.Relay(ctx, member, body), nil
				}
				return wire.Encode(wire.Relayed{Reply: toOthers}), nil
			}
			// No fixed reply has the stamp of this release.
			if summary, err := (releasecmd.Release{Command: c.Command}).Run(s.T.Context()); err != nil || summary.ExitStatus == 0 || summary.Committed {
				s.T.Errorf("got %+v, %v", summary, err)
			}
		})
	})
}
