package run

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"serf/agent/check"
	"serf/agent/internal/runlink"
	"serf/sim/testutil"
)

func TestReleaseIsInstalledCommittedAndListed(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		c := s.release("v1")
		c.DryRun = true
		c.want(0, "n0 ready", "n1 ready", "n2 ready")
		c = s.release("v1")
		c.want(0, "n0 ok", "n1 ok", "n2 ok")
		s.wantStarts("n0 http v1", "n1 http v1", "n2 http v1")
		c.wantFinished("n0", 3*time.Second)
		wantValue(s.t, "the calls", c.observed, []string{"signed alice " + s.alice.Fingerprint(), "started n0", "started n1", "started n2"})
		s.Crash(2)
		s.Pass(time.Minute)
		servers, err := Release{Command: c.Command}.Servers(s.t.Context())
		testutil.Require(s.t, err)
		stamp := servers[0].Stamp
		wantValue(s.t, "the stamp in seconds after the start", (stamp-c.began.UnixMilli())/1000, 0)
		wantValue(s.t, "the list", servers[1:], []ReleaseStatus{
			{Member: "n1", Service: "http", Version: "v1", State: "serving", Wanted: "v1", Signer: "alice", Stamp: stamp, Released: time.UnixMilli(stamp)},
			{Member: "n2", Service: "http", State: "unreachable", Error: "member is failed"},
		})
	})
}

func TestFailedReleaseShowsItsOutputAndIsUndone(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		s.change(func() { s.hosts[0].output = []byte("x") })
		c := s.release("bad")
		c.want(2, "n0 unhealthy: check http: status 503; reverted to v1", "n1 skipped")
		wantValue(s.t, "the output of script and revert", string(c.results["n0"].Output), "xx")

		testutil.Require(s.t, errors.Join(os.Remove(s.servers[1].path), os.Mkdir(s.servers[1].path, 0o700)))
		c = s.release("v2")
		summary, _ := Release{Command: c.Command}.Run(s.t.Context())
		wantValue(s.t, "the summary", summary, ReleaseSummary{ExitStatus: 2, Problem: "the install has not started on n1", Servers: 2, IsLeased: true})
		wantValue(s.t, "the detail", c.results["n0"].Detail, "undone: reverted to v1")
		wantValue(s.t, "the detail", c.results["n1"].Detail[:26], "cannot write release_file:")
	})
}

func TestRepairByARunIsNoSuccessOfTheRelease(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		s.change(func() { s.hosts[0].handlers["fix"] = runlink.Match{Handlers: 1} })
		time.AfterFunc(10*time.Second, func() { s.command("fix", "n0").want("n0 ok") })
		c := s.release("bad")
		c.WaitHealthy = time.Minute
		c.want(2, "n0 unknown: its checks passed only after a run of fix had started; reverted to v1", "n1 skipped")
	})
}

func TestNoServerStartsDuringARevert(t *testing.T) {
	inReleaseSite(t, 3, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok", "n2 ok")
		s.change(func() {
			s.servers[0].broken = "v2"
			s.hosts[0].duration, s.hosts[1].duration = 40*time.Second, time.Minute
		})
		c := s.release("v2")
		c.Batch = 2
		c.want(2, "n0 unhealthy: check http: status 503; reverted to v1", "n1 failed: undone: reverted to v1", "n2 skipped")
	})
}

func TestTimeoutDuringADrainIsNamed(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		c := s.release("v1")
		c.Drain, c.Timeout = time.Minute, 10*time.Second
		c.want(1, "n0 skipped: the script has not started within -timeout=10s", "n1 skipped")
	})
}

func TestServerWithoutATurnGetsAnotherStart(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		c := s.release("v1")
		c.Batch = 2
		c.want(0, "n0 ok", "n1 ok")
		s.wantStarts("n0 http v1", "n1 http v1")
		wantValue(s.t, "concurrent scripts", s.runningMax, 1)
		wantValue(s.t, "the number of calls", len(c.observed), 3)
	})
}

func TestRejectedReleaseStartsNothing(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		c := s.release("v1")
		c.intercept = func(q *request, pass func(*request) *reply) *reply {
			if q.Member == "n1" {
				return refusal(Unsupported, "the member supports only versions 1 to 3 of serf run")
			}
			return pass(q)
		}
		c.want(1, "n0 skipped", "n1 unsupported: an older version without serf release")

		c = s.release("v1")
		c.signErr = errors.New("wrong passphrase")
		c.want(1, "n0 skipped", "n1 skipped")

		s.allow(`alice namespaces="serf:http,serf:release:api" ` + s.alice.Line())
		c = s.release("v1")
		summary, _ := Release{Command: c.Command}.Run(s.t.Context())
		wantValue(s.t, "the exit status", summary.ExitStatus, 1)
		wantValue(s.t, "KeyRejected", c.results["n1"].KeyRejected, true)

		s.servers[1].services = nil
		s.hosts[1].releases.Load().Reload()
		s.release("v1").want(1, "n0 skipped", "n1 unsupported: no handler for release:http")
		s.wantStarts()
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
		inReleaseSite(t, 3, func(s *releaseSite) {
			path := filepath.Join(s.t.TempDir(), "allowed")
			if tt.line != "" {
				testutil.WriteFile(s.t, path, tt.line+" "+s.alice.Line())
			}
			s.hosts[2].signersFile.Store(&path)
			s.change(func() { s.servers[2].fixed = []check.Status{{Name: "http", Drain: "disk", Maintenance: "disk"}} })
			s.Pass(2 * time.Second)
			c := s.release("app:v1")
			_, err := Release{Command: c.Command}.Run(s.t.Context())
			testutil.Require(s.t, err)
			s.wantStarts("n0 http app:v1", "n1 http app:v1")
			wantValue(s.t, name+": the outcome", c.results["n2"].Outcome, Denied)
			wantValue(s.t, name+": KeyRejected", c.results["n2"].KeyRejected, tt.keyRejected)

			testutil.WriteFile(s.t, path, `alice namespaces="serf:release:http" `+s.alice.Line())
			s.release("v2").want(0, "n0 ok", "n1 ok", "n2 skipped: in maintenance; it installs before it serves again")
		})
	}
}

func TestServerWithoutAFileIsListedAsUnsupported(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.servers[1].path = ""
		s.restartServer(1)
		s.Pass(2 * time.Second)
		servers, err := Release{Command: s.release("").Command}.Servers(s.t.Context())
		testutil.Require(s.t, err)
		wantValue(s.t, "n1", servers[1], ReleaseStatus{Member: "n1", Service: "http", State: "unsupported", Error: detailNoReleaseFile})
	})
}

func TestServerThatCannotInstallSaysWhy(t *testing.T) {
	for outcome, status := range map[string]check.Status{
		"n0 unsupported: no check of http":                          {Name: "other", Up: true},
		"n0 unsupported: check http: paused":                        {Name: "http", Paused: true, Reason: "paused"},
		"n0 busy: no turn within -timeout: it is drained: serf run": {Name: "http", Up: true, Drain: "serf run"},
	} {
		inReleaseSite(t, 2, func(s *releaseSite) {
			s.change(func() { s.servers[0].fixed = []check.Status{status} })
			c := s.release("v1")
			c.Timeout = 10 * time.Second
			c.want(1, outcome, "n1 skipped")
			s.wantStarts()
		})
	}
}

func TestStopEndsTheTrialOfACanary(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		c, stop := s.release("v2"), s.release("")
		c.HealthyFor, c.canaries = time.Hour, []string{"n1"}
		stop.StopScripts, stop.canaries = true, c.canaries
		time.AfterFunc(10*time.Second, func() { stop.want(0, "n1 ok: stopped 1 script") })
		c.want(2, "n1 failed: stopped by alice while waiting for its check; reverted to v1")
	})
}

func TestStopThatMissesAServerFails(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.Crash(1)
		s.Pass(time.Minute)
		c := s.release("")
		c.StopScripts = true
		c.want(2, "n0 ok: no script was running", "n1 unreachable: member is failed")
	})
}

func TestTimeoutEndsNoScriptButStopDoes(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		s.change(func() { s.hosts[0].duration = time.Hour })
		c := s.release("v2")
		c.Timeout, c.HealthyFor = 10*time.Second, time.Hour
		c.want(2, "n0 unknown: no outcome within -timeout=10s; the install may go on; "+
			"not undone: no turn within -timeout: another install is in progress", "n1 skipped")

		// An unsigned handler can have this name. It must not reach the install.
		s.change(func() {
			s.hosts[0].duration, s.hosts[0].handlers["release:http"] = time.Second, runlink.Match{Handlers: 1}
		})
		run := s.command("release:http", "n0")
		run.StopScripts = true
		run.want("n0 ok: no script was running")

		c = s.release("")
		c.StopScripts = true
		c.want(0, "n0 ok: stopped 1 script", "n1 ok: no script was running")
		s.Pass(5 * time.Second)
		wantValue(s.t, "the version", s.servers[0].status().Version, "v1")
		wantValue(s.t, "the error", s.servers[0].status().Error, "v2: stopped by alice")
	})
}

func TestInterruptedReleaseCancelsTheDrain(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		stop, cancel := context.WithTimeout(s.t.Context(), 2*time.Second)
		defer cancel()
		c := s.release("v1")
		c.Drain, c.Stop = 10*time.Second, stop.Done()
		c.want(1, "n0 skipped: cancelled before the script started", "n1 skipped")
		s.Pass(c.Drain)
		s.wantStarts()
	})
}

func TestRestartDuringAnInstallDrainsAndReverts(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		c := s.release("v2")
		c.canaries = []string{"n1"}
		ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Second)
		defer cancel()
		summary, _ := Release{Command: c.Command, Canaries: c.canaries}.Run(ctx)
		wantValue(s.t, "the summary", summary, ReleaseSummary{ExitStatus: 2, Problem: "the command was interrupted", Servers: 1, Installed: c.canaries, Cause: Cause{Interrupted: true}})
		s.restartServer(1)
		wantValue(s.t, "drained at the start", s.servers[1].isDrained(), true)
		s.Pass(10 * time.Second)
		s.wantStarts("n0 http v1", "n1 http v1", "n1 http v1", "n1 http v2")
		wantValue(s.t, "the state", s.servers[1].status().State, "serving")
	})
}

func TestNewServerCatchesUpOnlyWithAnAllowedKey(t *testing.T) {
	inReleaseSite(t, 2, func(s *releaseSite) {
		s.release("v1").want(0, "n0 ok", "n1 ok")
		s.allow()
		testutil.WriteFile(s.t, s.servers[1].path, "{")
		s.restartServer(1)
		s.Pass(verifyInterval + time.Second)
		const why = "record of v1: key is not allowed"
		wantValue(s.t, "the error of n0", s.servers[0].status().RecordError, why)
		wantValue(s.t, "n1 is behind", s.servers[1].status().Behind, true)
		wantValue(s.t, "n1 reports its file", s.servers[1].status().FileError != "", true)
		s.change(func() { wantValue(s.t, "its catch-up", s.servers[1].catchUps[0], "n0 has a later release: "+why) })
		s.wantStarts("n0 http v1", "n1 http v1")

		s.allow("alice " + s.alice.Line())
		s.Pass(time.Minute)
		wanted := s.servers[0].status()
		wanted.Member = "n1"
		wantValue(s.t, "the status of n1", s.servers[1].status(), wanted)
	})
}
