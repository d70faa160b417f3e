//go:build real

package run

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// newTerminal returns the path of a terminal that exists until the end of the test.
func newTerminal(t *testing.T) string {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	testutil.SkipIfHostLacks(t, err)
	t.Cleanup(func() { _ = master.Close() })
	testutil.Require(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	testutil.Require(t, err)
	return fmt.Sprint("/dev/pts/", number)
}

func TestScriptDoesNotGetTheTerminalOfTheAgent(t *testing.T) {
	t.Parallel()
	terminal := newTerminal(t)
	s := newSite(t, process.NewCluster(t))
	a := s.Add(process.Ours, s.handler("query:sh"), "-tag=port_asks=1", "-tag=port_missing=2",
		"-check=asks=exec:"+s.script("asks", "! read answer </dev/tty"), "-check=missing=exec:/missing")
	a.Wrapper = []string{"sh", "-c", `exec setsid --ctty --wait setpriv --pdeathsig=KILL "$@" <"$0"`, terminal}
	s.Join(a)
	a.Wrapper = nil
	s.run(0, args("-all -timeout=20s sh", "{ read a </dev/tty; } 2>/dev/null || echo default"), `ok +n1 .* default`)
	s.run(0, args("-all sh", "exec perl -e 'setpgrp(0, 0) or die'"))
	s.awaitCheck(a, "asks", "up")
	s.awaitCheck(a, "missing", "down: .*no such file or directory")
}
