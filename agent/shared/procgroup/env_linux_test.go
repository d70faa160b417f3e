package procgroup

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// inNewProcess runs test in a process that has not tried env yet. If wrapper is not empty, that
// command starts the process.
func inNewProcess(t *testing.T, test func(), wrapper ...string) {
	const variable = "PROCGROUP_TEST_CHILD"
	if os.Getenv(variable) != "" {
		test()
		return
	}
	testutil.NeedPrograms(t, envPath)
	if len(wrapper) > 0 {
		testutil.NeedFeature(t, "namespaces", exec.Command(wrapper[0], append(wrapper[1:], "true")...).Run())
	}
	words := append(wrapper, os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Env = append(os.Environ(), variable+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// wantFirstProgram checks which program starts first for the command /bin/sh.
func wantFirstProgram(t *testing.T, want string) {
	t.Helper()
	cmd := exec.Command("/bin/sh")
	if err := loadInChild(cmd); err != nil || cmd.Path != want {
		t.Errorf("got %s and %v, want %s", cmd.Path, err, want)
	}
}

var (
	execCalls = []uint32{unix.SYS_EXECVE}
	forkCalls = []uint32{unix.SYS_CLONE, unix.SYS_CLONE3}
)

func TestDenialOfEnvIsFoundAfterALimitOfProcesses(t *testing.T) {
	inNewProcess(t, func() {
		testutil.FailSystemCalls(t, unix.EAGAIN, forkCalls, func() { wantFirstProgram(t, envPath) })
		testutil.FailSystemCalls(t, unix.EACCES, execCalls, func() { wantFirstProgram(t, "/bin/sh") })
		wantFirstProgram(t, "/bin/sh") // each further trial would add a denial to the kernel's log
	})
}

func TestEnvIsUsedAfterBriefFailures(t *testing.T) {
	inNewProcess(t, func() {
		testutil.FailSystemCalls(t, unix.EAGAIN, forkCalls, func() { wantFirstProgram(t, envPath) })
		testutil.FailSystemCalls(t, unix.ENOMEM, execCalls, func() { wantFirstProgram(t, "/bin/sh") })
		wantFirstProgram(t, envPath)
		// A further trial would fail here.
		testutil.FailSystemCalls(t, unix.EACCES, execCalls, func() { wantFirstProgram(t, envPath) })
	})
}

func TestReaperLeavesTheTrialItsExitStatus(t *testing.T) {
	inNewProcess(t, func() {
		exits := make(chan os.Signal)
		ReapOrphans(exits)
		go func() {
			for t.Context().Err() == nil {
				exits <- unix.SIGCHLD
			}
		}()
		for range 50 {
			testutil.Require(t, runEnv())
		}
	})
}

// Before Linux 5.8, Go imitates faccessat2, and refuses a program that only an ACL permits.
func TestProgramStartsIfOnlyLookPathRefusesIt(t *testing.T) {
	testutil.FailSystemCalls(t, unix.EACCES, []uint32{unix.SYS_FACCESSAT2}, func() {
		if _, err := hasKnownFormat("/bin/sh", 0); err != nil {
			t.Error(err)
		}
	})
}

func TestEnvCanBeAScript(t *testing.T) {
	script := writeProgram(t, t.TempDir(), "env", "#!/bin/sh\n")
	inNewProcess(t, func() { wantFirstProgram(t, envPath) },
		"unshare", "-rm", "sh", "-c", `test ! -L `+envPath+` && mount --bind "$0" `+envPath+` && exec "$@"`, script)
}
