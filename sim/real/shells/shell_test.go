//go:build real && linux

package shells

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestMain(m *testing.M) {
	process.Suite{Parallel: 3, Isolated: true}.Main(process.WithEmptyHome(m.Run))
}

// oldShell is a stand-in for dash up to 0.5.11 and BusyBox before 1.35, which ignore -n if the
// script is given with -c. DASH is a copy, because the mount on /bin/sh also covers Debian's dash.
const oldShell = `#!DASH
case "$1 ${2-}" in
"-n -c") shift ;;
"-c -n") shift 2 && set -- -c "$@" ;;
"-nc "* | "-cn "*) shift && set -- -c "$@" ;;
esac
exec DASH "$@"
`

// shell is a program that can be /bin/sh.
type shell struct {
	name, program string
	// proof are arguments with which only this shell prints "yes".
	proof []string
}

var shells = []shell{
	{"bash", "bash", []string{"-c", `[ "$BASH_VERSION" ] && echo yes`}},
	{"busybox", "busybox", []string{"-c", `[ "$BB_ASH_VERSION" ] || help | grep -q ^Built-in && echo yes`}},
	{"old", "dash", []string{"-n", "-c", "echo yes"}},
}

// system runs programs with one of the shells as /bin/sh, in a folder of their own.
type system struct {
	t       *testing.T
	dir     string
	wrapper []string // runs its further arguments in the system
}

// withEachShell runs test concurrently for all shells.
func withEachShell(t *testing.T, test func(*testing.T, *system)) {
	for _, sh := range shells {
		t.Run(sh.name, func(t *testing.T) {
			t.Parallel()
			test(t, newSystem(t, sh))
		})
	}
}

func newSystem(t *testing.T, sh shell) *system {
	program, err := exec.LookPath(sh.program)
	testutil.SkipIfHostLacks(t, err)
	if sh.name == "old" {
		program = writeOldShell(t, program)
	}
	s := &system{t: t, dir: t.TempDir()}
	s.wrapper = []string{"unshare", "--mount", "--propagation=private", "--wd=" + s.dir,
		"bash", "-c", `mount --bind "$0" /bin/sh && exec "$@"`, program}
	if r := s.run("/bin/sh", sh.proof...); r.Stdout != "yes\n" {
		t.Fatalf("/bin/sh is not %s: %+v", sh.name, r)
	}
	return s
}

// writeOldShell returns the path of a program with the text oldShell.
func writeOldShell(t *testing.T, dash string) string {
	dir := t.TempDir()
	script, copied := filepath.Join(dir, "sh"), filepath.Join(dir, "dash")
	testutil.WriteFile(t, script+".txt", strings.ReplaceAll(oldShell, "DASH", copied))
	// If this process wrote the programs, a concurrent fork could keep them open, and so busy.
	testutil.Require(t, exec.Command("install", dash, copied).Run())
	testutil.Require(t, exec.Command("install", script+".txt", script).Run())
	return script
}

func (s *system) command(program string, args ...string) *exec.Cmd {
	words := slices.Concat(s.wrapper, []string{program}, args)
	return exec.CommandContext(s.t.Context(), words[0], words[1:]...)
}

func (s *system) run(program string, args ...string) process.Result {
	s.t.Helper()
	r, err := process.Run(s.command(program, args...))
	testutil.Require(s.t, err)
	return r
}

func (s *system) path(name string) string { return filepath.Join(s.dir, name) }

// read returns the content of a file, or "" if it does not exist.
func (s *system) read(name string) string {
	content, err := os.ReadFile(s.path(name))
	if !os.IsNotExist(err) {
		testutil.Require(s.t, err)
	}
	return string(content)
}
