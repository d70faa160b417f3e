//go:build unix

package main

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/cmd/internal/run/advice"
	"serf/cmd/internal/run/releasecmd"
	"serf/cmd/internal/run/runcmd"
	"serf/sim/testutil"
)

// releaseServer is the only server of the service db. Its script hangs for the version "hangs".
type releaseServer struct {
	agent     *runningCommand
	addr, key string
}

func startReleaseServer(t *testing.T) releaseServer {
	t.Helper()
	dir := t.TempDir()
	key, allowed := filepath.Join(dir, "key"), filepath.Join(dir, "allowed")
	testutil.NeedPrograms(t, "ssh-keygen")
	testutil.Require(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key).Run())
	public, err := os.ReadFile(key + ".pub")
	testutil.Require(t, err)
	testutil.Require(t, os.WriteFile(allowed, append([]byte("ci "), public...), 0o600))
	agent := startAgent(program{}, "n1", "-tag=port_db=1", "-check=db=exec:true", slowChecks, "-http-addr=127.0.0.1:0",
		"-allowed-signers-file="+allowed, "-release-file="+filepath.Join(dir, "releases"),
		"-event-handler=release:db=if grep hangs; then exec sleep 600; fi")
	t.Cleanup(func() {
		agent.stop()
		<-agent.exited
		// The agent does not wait for a write of the release file, because a disk may hang. Unlike
		// in a process of its own, that write continues here, and may still create a file.
		testutil.Eventually(t, "the directory is removed", func() bool { return os.RemoveAll(dir) == nil })
	})
	return releaseServer{agent, agent.awaitOutput(t, banner)[2], key}
}

func (s releaseServer) release(args ...string) *runningCommand {
	return startCommand(append([]string{"release", "-rpc-addr=" + s.addr, "-service=db", "-i", s.key, "-follow"}, args...)...)
}

// A cron job takes any text on standard error for a failure, and can ask for JSON.
func TestSuccessWithJSONPrintsNothingOnStandardError(t *testing.T) {
	t.Parallel()
	s := startReleaseServer(t)
	for _, line := range releaseSuccesses {
		out, errs, status := runOn(s.addr, false, strings.Fields(strings.ReplaceAll(line, "KEY", s.key))...)
		isJSON := strings.Contains(line, "-format=json")
		if status != 0 || (errs == "") != isJSON || json.Valid([]byte(out)) != isJSON {
			t.Errorf("serf %s: exit status %d, printed %q and %q", line, status, out, errs)
		}
	}
}

func TestSignalsEndAReleaseWithATrueStatus(t *testing.T) {
	t.Parallel()
	release := startReleaseServer(t).release
	for _, s := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		c := release("-min-up=0", "-drain=1h", "-timeout=0", "v1")
		c.awaitOutput(t, "n1 > draining")
		c.signals <- s
		c.awaitOutput(t, "Nothing was started: the command was interrupted")
		c.checkExit(t, exitFailure)
	}
	c := release("-min-up=0", "-drain=1ms", "hangs")
	c.awaitOutput(t, `n1 \| hangs`)
	c.signals <- syscall.SIGTERM
	c.awaitOutput(t, "hangs may remain on n1")
	c.checkExit(t, exitStarted)
	release("-stop").checkExit(t, 0)
	c = release("-min-up=0", "-drain=1ms", "-healthy-for=0", "-node=n1", "v1")
	c.awaitOutput(t, "Installed v1 on n1; the wanted version has not changed")
	c.checkExit(t, 0)
}

func TestMetricsShowAServerThatIsBehind(t *testing.T) {
	t.Parallel()
	s := startReleaseServer(t)
	release := s.release
	url := s.agent.awaitOutput(t, `Listening on (http://\S+) `)[1] + "/metrics"
	wantMetrics := func(lines ...string) {
		t.Helper()
		response, err := http.Get(url)
		testutil.Require(t, err)
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		testutil.Require(t, err)
		for _, line := range lines {
			if !strings.Contains(string(text), line+"\n") {
				t.Errorf("no %s in:\n%s", line, text)
			}
		}
	}
	const wanted = `serf_release_wanted_info{service="db",version="v1"} 1`
	release("-min-up=0", "-drain=1ms", "-healthy-for=0", "v1").checkExit(t, 0)
	wantMetrics(wanted, `serf_release_behind{service="db"} 0`)
	c := release("-min-up=0", "-drain=1ms", "hangs")
	c.awaitOutput(t, `n1 \| hangs`)
	wantMetrics(wanted, `serf_release_behind{service="db"} 0`)
	// In maintenance, the server cannot revert.
	startCommand("tags", "-rpc-addr="+s.addr, "-set", "drain_db=test").checkExit(t, 0)
	release("-stop").checkExit(t, 0)
	c.checkExit(t, exitStarted)
	wantMetrics(wanted, `serf_release_behind{service="db"} 1`)
}

func TestGuessedSubcommandIsRejectedOnlyIfTyped(t *testing.T) {
	for _, word := range advice.Guesses {
		// Nothing listens at the address, so a command that is not rejected fails to connect.
		args := []string{"release", "-service=http", "-identity=a secret", word}
		out, hints, status := runOn("127.0.0.1:1", true, args...)
		if status != 1 || !strings.Contains(out, "is not a subcommand") || !strings.Contains(hints, "put -- before it, as in -- "+word) || strings.Contains(hints, "secret") {
			t.Errorf("%s on a terminal: exit status %d, got %q and %q", word, status, out, hints)
		}
		inScript, _, _ := runOn("127.0.0.1:1", false, args...)
		afterDashes, _, _ := runOn("127.0.0.1:1", true, "release", "-service=http", "--", word)
		if strings.Count(inScript+afterDashes, "Error connecting") != 2 {
			t.Errorf("%s: got %q in a script, and %q after --", word, inScript, afterDashes)
		}
	}
}

func TestCommandToRollBackToAGuessedNameWorksIfTyped(t *testing.T) {
	c, err := parse(t.Context(), new(program).releaseCommand(), []string{"-service=http", "v2"})
	testutil.Require(t, err)
	r, err := releaseOptions(c)
	testutil.Require(t, err)
	facts := releaseFacts(c, &releaseCall{request: r, summary: releasecmd.Summary{Committed: true}}, nil, nil)
	facts.Overview.History = []releasecmd.WantedVersion{{Version: "v2"}, {Version: "previous"}}
	line := facts.Ending()[1].Commands()[0].String()
	out, _, _ := runOn("127.0.0.1:1", true, strings.Fields(line)[1:]...)
	testutil.Want(t, line+" tries to connect", strings.HasPrefix(out, "Error connecting"), true)
}

func TestServersThatAreOutOnPurposeAreNoOutage(t *testing.T) {
	t.Parallel()
	c, err := parse(t.Context(), new(program).releaseCommand(), nil)
	testutil.Require(t, err)
	facts := releaseFacts(c, &releaseCall{request: releasecmd.Release{Command: runcmd.Command{Service: "http"}}}, serverList{
		"up":          {Status: "alive", Tags: map[string]string{"port_http": "80"}},
		"failed":      {Status: "failed", Tags: map[string]string{"port_http": "80"}},
		"left":        {Status: "left", Tags: map[string]string{"port_http": "80"}},
		"maintenance": {Status: "alive", Tags: map[string]string{"down_http": "80", "drain_http": "repair"}},
	}, nil)
	testutil.WantEqual(t, "WasUp", facts.WasUp, map[string]bool{"up": true, "failed": false})
}

func TestOnlyACheckTellsWhetherAVersionWasDown(t *testing.T) {
	t.Parallel()
	c, err := parse(t.Context(), new(program).releaseCommand(), nil)
	testutil.Require(t, err)
	facts := releaseFacts(c, &releaseCall{request: releasecmd.Release{Command: runcmd.Command{Service: "http"}}}, serverList{
		"up":          {Status: "alive", Tags: map[string]string{"release_http": "v1", "port_http": "80"}},
		"down":        {Status: "alive", Tags: map[string]string{"release_http": "v2", "down_http": "80"}},
		"failed":      {Status: "failed", Tags: map[string]string{"release_http": "v1", "port_http": "80"}},
		"deploying":   {Status: "alive", Tags: map[string]string{"release_http": "v1", "down_http": "80", "deploying_http": "deploy"}},
		"maintenance": {Status: "alive", Tags: map[string]string{"release_http": "v1", "down_http": "80", "drain_http": "repair"}},
	}, nil)
	testutil.WantEqual(t, "Had", facts.Had, map[string]string{"up": "v1", "down": "v2"})
}

func TestWarningOfAStopIsInTheJSON(t *testing.T) {
	t.Parallel()
	s := startReleaseServer(t)
	out, errs, status := runOn(s.addr, false, "release", "-service=db", "-i", s.key, "-stop", "-format=json")
	testutil.Want(t, "exit status", status, 0)
	testutil.Want(t, "standard error", errs, "")
	testutil.WantList(t, "entries", warningsOfEntries(t, out), "n1: No server reported a release in progress")
}
