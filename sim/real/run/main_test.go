//go:build real

package run

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) { process.Suite{Parallel: 4}.Main(process.WithEmptyHome(m.Run)) }

// site is a cluster with a directory that is also the home of its user, who has the key alice.
type site struct {
	sudoers string // further rules for startWithSudo
	*process.Cluster
	t   testing.TB
	dir string
	env []string // of commands
}

func newSite(t testing.TB, c *process.Cluster) *site {
	s := &site{Cluster: c, t: t, dir: t.TempDir()}
	s.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "USER=alice"}
	testutil.Require(t, os.Mkdir(s.path(".ssh"), 0o700))
	s.write("starts", "")
	s.write("allowed", "alice "+s.newKey(".ssh/id_ed25519", "-t", "ed25519"))
	return s
}

func (s *site) path(name string) string    { return filepath.Join(s.dir, name) }
func (s *site) write(name, content string) { testutil.WriteFile(s.t, s.path(name), content) }

func (s *site) read(name string) string {
	content, err := os.ReadFile(s.path(name))
	testutil.Require(s.t, err)
	return string(content)
}

// tool runs a program that must succeed.
func (s *site) tool(name string, args ...string) {
	s.t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	if out, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", name, err, out)
	}
}

// newKey creates a key and returns the content of its .pub file.
func (s *site) newKey(name string, args ...string) string {
	s.t.Helper()
	s.tool("ssh-keygen", append([]string{"-q", "-N", "", "-f", name}, args...)...)
	return s.read(name + ".pub")
}

// handler returns the flag for a handler that notes its start and runs its payload in a shell. It
// reads the payload first, because a test may kill the agent as soon as it sees the start.
func (s *site) handler(filter string) string {
	return fmt.Sprintf("-event-handler=%s=cd %s && script=$(cat) && echo $SERF_SELF_NAME >> starts && exec sh -c \"$script\"", filter, s.dir)
}

// signed returns the flags of an agent with the signed handler sh, followed by args.
func (s *site) signed(args ...string) []string {
	return append([]string{"-allowed-signers-file=" + s.path("allowed"), s.handler("run:sh")}, args...)
}

// command returns "serf run" with args for the first agent.
func (s *site) command(args ...string) *exec.Cmd {
	cmd := s.Agents[0].Command(s.t.Context(), "run", args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// run runs "serf run", and checks its exit status and that each pattern matches a whole line.
func (s *site) run(status int, args []string, patterns ...string) string {
	s.t.Helper()
	r, err := process.Run(s.command(args...))
	testutil.Require(s.t, err)
	s.check(r.Status, status, r.Stdout+r.Stderr, patterns...)
	return r.Stdout
}

func (s *site) check(status, want int, output string, patterns ...string) {
	s.t.Helper()
	if status != want {
		s.t.Errorf("exit status %d, want %d:\n%s", status, want, output)
	}
	s.wantLines(output, patterns...)
}

func (s *site) wantLines(output string, patterns ...string) {
	s.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern + "$").MatchString(output) {
			s.t.Errorf("no line matches %q:\n%s", pattern, output)
		}
	}
}

// background starts "serf run". wait is like site.run.
func (s *site) background(args ...string) (p *process.Process, out *process.Output, wait func(status int, patterns ...string)) {
	cmd, out := s.command(args...), new(process.Output)
	cmd.Stdout, cmd.Stderr = out, out
	p, err := process.Start(cmd)
	testutil.Require(s.t, err)
	s.t.Cleanup(p.Kill)
	return p, out, func(want int, patterns ...string) {
		s.t.Helper()
		status, err := p.Wait(process.Timeout)
		testutil.Require(s.t, err)
		s.check(status, want, out.String(), patterns...)
	}
}

// untilReleased is a script that runs until release is called, or its directory is removed.
const untilReleased = "while [ -e starts -a ! -e released ]; do sleep 0.05; done"

func (s *site) release() { s.write("released", "") }

// starts returns the sorted names of the members on which scripts have started.
func (s *site) starts() string {
	return strings.Join(slices.Sorted(strings.FieldsSeq(s.read("starts"))), " ")
}

// wantStarts checks the starts since its last call.
func (s *site) wantStarts(want string) {
	s.t.Helper()
	if got := s.starts(); got != want {
		s.t.Errorf("scripts have started on %q, want %q", got, want)
	}
	s.write("starts", "")
}

func (s *site) await(what string, condition func() bool) {
	s.t.Helper()
	if !process.Poll(process.Timeout, 20*time.Millisecond, condition) {
		s.t.Fatalf("timeout while waiting until %s", what)
	}
}

func (s *site) awaitStarts(want string) {
	s.t.Helper()
	s.await("scripts have started on "+want, func() bool { return s.starts() == want })
}

func args(words string, payload ...string) []string { return append(strings.Fields(words), payload...) }
