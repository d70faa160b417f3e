//go:build real && linux

package shells

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// configuration has a handler of each kind. All have characters that call for a test of their
// syntax, and add a line to the file "ran".
const configuration = `{
  "encrypt_key": "MDEyMzQ1Njc4OWFiY2RlZg==", "allowed_signers_file": "allowed", "release_file": "release.json",
  "tags": {"port_http": "80"}, "checks": ["http=exec:sh -c 'test ! -e down && : >checked'"], "check_interval": "1s",
  "event_handlers": [
    "member-failed=echo failed >>ran",
    "user:purge=echo \"purge $(cat) $SERF_SELF_NAME\" >>ran",
    "user:fail=echo fail >>ran; exit 1",
    "query:ask=echo \"ask $(cat)\" | tee -a ran",
    "run:task=echo \"task $(cat)\" >>ran",
    "release:http=echo \"release $(cat)\" >>ran"
  ]
}`

// newServer prepares an agent with the configuration, and the key "signer".
func (s *system) newServer() *process.Agent {
	testutil.Want(s.t, "status of ssh-keygen", s.run("ssh-keygen", "-q", "-N", "", "-t", "ed25519", "-f", "signer").Status, 0)
	testutil.WriteFile(s.t, s.path("allowed"), "alice "+s.read("signer.pub"))
	testutil.WriteFile(s.t, s.path("serf.json"), configuration)
	a := process.OnLoopback(s.t, process.Ours, "web1", "-config-file=serf.json")
	a.Wrapper = s.wrapper
	return a
}

func (s *system) awaitFile(name, want string) {
	s.t.Helper()
	process.Eventually(s.t, fmt.Sprintf("%q in %s", want, name), func() error {
		if got := s.read(name); got != want {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
}

func awaitTag(t *testing.T, a *process.Agent, tag string) {
	t.Helper()
	process.Eventually(t, "the tag "+tag, func() error {
		if members := a.MustRun(t, "members"); !strings.Contains(members, tag) {
			return fmt.Errorf("got %s", members)
		}
		return nil
	})
}

var releaseFlags = []string{"-service=http", "-identity=signer", "-min-up=0", "-drain=1ms", "-healthy-for=0"}

func TestNoTestOfTheConfigurationStartsAHandler(t *testing.T) {
	withEachShell(t, func(t *testing.T, s *system) {
		a := s.newServer()
		wantNoRun := func(step string) {
			t.Helper()
			testutil.Want(t, "runs in "+step, s.read("ran"), "")
			_ = os.Remove(s.path("ran")) // so that each step is judged by itself
		}
		r := s.run(process.Ours, "agent", "-validate", "-bind=127.0.0.1", "-config-file=serf.json")
		if r.Status != 0 || strings.Contains(r.Stdout+r.Stderr, "syntax") {
			t.Errorf("-validate: %+v", r)
		}
		wantNoRun("-validate")
		if _, err := os.Stat(s.path("checked")); err == nil {
			t.Error("-validate has run the check")
		}
		a.MustStart(t)
		awaitTag(t, a, "port_http=80")
		wantNoRun("the start")
		testutil.WriteFile(t, s.path("serf.json"), strings.Replace(configuration, `"tags": {`, `"tags": {"reloaded": "yes", `, 1))
		testutil.Require(t, a.Signal(syscall.SIGHUP))
		awaitTag(t, a, "reloaded=yes")
		wantNoRun("a reload")
		a.Run(t, "doctor")
		wantNoRun("doctor")
		a.MustRun(t, "run", "-all", "-dry-run", "-identity=signer", "task", "x")
		wantNoRun("run -dry-run")
		a.MustRun(t, "release", append(releaseFlags, "-dry-run", "v1")...)
		wantNoRun("release -dry-run")
	})
}

func TestSyntaxErrorsAreFoundWithoutRunningAnything(t *testing.T) {
	withEachShell(t, func(t *testing.T, s *system) {
		testutil.WriteFile(t, s.path("template"), "text\n")
		// A shell that runs a script does so up to the line with the error.
		for _, script := range []string{"echo a >ran\necho 'b", "echo a >ran\nif true; then", "set +n\necho a >ran\n("} {
			r := s.run(process.Ours, "agent", "-validate", "-bind=127.0.0.1", "-event-handler=user="+script)
			if !strings.Contains(r.Stdout+r.Stderr, "reports a syntax error") {
				t.Errorf("handler %q: %+v", script, r)
			}
			r = s.run(process.Ours, "render", "-template=template", "-out=out", "-reload="+script)
			if r.Status != 1 || !strings.Contains(r.Stderr, "invalid -reload") {
				t.Errorf("-reload %q: %+v", script, r)
			}
			testutil.Want(t, "runs of "+script, s.read("ran"), "")
		}
	})
}

func TestHandlersRunOnceForTheirEvents(t *testing.T) {
	withEachShell(t, func(t *testing.T, s *system) {
		a := s.newServer()
		a.MustStart(t)
		awaitTag(t, a, "port_http=80")
		a.MustRun(t, "event", "-coalesce=false", "purge", "a  $b")
		a.MustRun(t, "event", "-coalesce=false", "fail")
		a.AwaitLog(t, "exit status 1")
		a.MustRun(t, "run", "-all", "ask", "c")
		a.MustRun(t, "run", "-all", "-identity=signer", "task", "d")
		a.MustRun(t, "release", append(releaseFlags, "v1")...)
		a.MustRun(t, "query", "ask", "e")
		s.awaitFile("ran", "purge a  $b web1\nfail\nask c\ntask d\nrelease v1\nask e\n")
	})
}

func TestChecksAndReloadCommandsRun(t *testing.T) {
	withEachShell(t, func(t *testing.T, s *system) {
		a := s.newServer()
		a.MustStart(t)
		awaitTag(t, a, "port_http=80")
		testutil.WriteFile(t, s.path("template"), `{{range service "http"}}{{.Node}}{{end}}`+"\n")
		cmd := s.command(process.Ours, "render", "-rpc-addr="+a.RPC, "-template=template", "-out=out", "-check=http=none",
			`-reload=echo "list $(cat out)" >>reloads`)
		cmd.Stderr = t.Output()
		render, err := process.Start(cmd)
		testutil.Require(t, err)
		t.Cleanup(render.Kill)
		s.awaitFile("reloads", "list web1\n")

		testutil.WriteFile(t, s.path("down"), "")
		awaitTag(t, a, "down_http=")
		testutil.Require(t, os.Remove(s.path("down")))
		awaitTag(t, a, "port_http=80")
	})
}
