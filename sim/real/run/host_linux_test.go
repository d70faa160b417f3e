//go:build real

package run

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// This file has the troubles of a host that an agent must outlive. A file stays hung for 45 s, so a
// warning about the disk proves that the agent has not waited for the file.

const hungDisk = "the disk does not respond"

func TestHungProgramsDoNotStopTheAgent(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	health, list := s.script("health", "true"), s.script("list", "")
	peer := s.Start(1, process.Ours)[0]
	a := s.Add(process.Ours, "-tag=port_app=80", "-check=app=exec:"+health, "-check-interval=1s", "-retry-join=exec:"+list)
	// An idle agent uses one processor. A terminal would put a shell before each program.
	a.Wrapper = []string{"setsid", "--wait", "setpriv", "--pdeathsig=KILL", "env", "GOMAXPROCS=1"}
	testutil.HangFile(t, list)
	s.Join(a)
	a.Wrapper = nil
	s.awaitCheck(a, "app", "up")
	release := testutil.HangFile(t, health)
	s.awaitCheck(a, "app", "down: read .*/health: "+hungDisk)
	s.awaitOutput(peer, "members", a.Node+` .* alive .*down_app=80`)
	release()
	s.awaitOutput(peer, "members", a.Node+` .* alive .*port_app=80`)
	if strings.Contains(peer.Log(), "EventMemberFailed") || strings.Contains(a.Log(), "processes that") ||
		strings.Contains(a.Log(), "processes from an earlier attempt") {
		t.Errorf("got the logs\n%s\n%s", peer.Log(), a.Log())
	}
}

func TestAdviceDoesNotWaitForHungFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	flags := []string{"-config-file=" + s.path("serf.json")}
	s.write("serf.json", `{"tags": {"step": "1"}}`)
	for i := range 20 { // one after another, these waits would outlast the leases
		path := s.script(fmt.Sprint("file", i), "")
		testutil.HangFile(t, path)
		flags = append(flags, "-event-handler=user:purge="+path, fmt.Sprintf("-check=c%d=exec:%s", i, path), "-retry-join=file:"+path)
	}
	wantWarnings := func(when, text string) {
		for _, what := range []string{`event handler '.*'`, `all event handlers`, `the program of check "c0"`, `'retry_join': file:.*/file0`} {
			if !regexp.MustCompile("cannot check " + what + ": " + hungDisk).MatchString(text) {
				t.Errorf("%s: no warning about %s in\n%s", when, what, text)
			}
		}
	}
	a := s.Add(process.Ours, flags...)
	a.Launch(t)
	validate := append([]string{"agent", "-validate", "-bind=" + a.Bind}, flags...)
	out, err := exec.CommandContext(testutil.HangContext(t), process.Ours, validate...).CombinedOutput()
	testutil.Require(t, err)
	wantWarnings("-validate", string(out))
	a.AwaitLog(t, "Log data will now stream")
	s.write("serf.json", `{"tags": {"step": "2"}}`)
	testutil.Require(t, a.Signal(syscall.SIGHUP))
	s.awaitOutput(a, "members", "step=2")
	a.AwaitLog(t, "Warning: cannot check all event handlers")
	start, reload, _ := strings.Cut(a.Log(), "Reloading configuration")
	wantWarnings("start", start)
	wantWarnings("reload", reload)
}

func TestReloadDoesNotWaitForTheTagsFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.write("tags", `{"port_app": "80"}`)
	a := s.Start(1, process.Ours, "-tags-file="+s.path("tags"), "-check=app=exec:true")[0]
	testutil.HangFile(t, s.path("tags"))
	testutil.Require(t, a.Signal(syscall.SIGHUP))
	a.AwaitLog(t, "cannot check the tags file: "+hungDisk)
	// The file still hangs, so the reload has not waited for the end of the lease.
	if f, err := os.OpenFile(s.path("tags"), syscall.O_NONBLOCK, 0); err == nil {
		_ = f.Close()
		t.Error("the reload has waited for the file")
	}
	if strings.Contains(a.Log(), "paused") {
		t.Errorf("the agent judges tags that it has not read:\n%s", a.Log())
	}
}

func TestHungListDoesNotStopJoinsOrTheExit(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	peer := s.Add(process.Ours)
	s.write("seeds", "# none yet\n")
	a := s.Add(process.Ours, "-retry-join=file:"+s.path("seeds"), "-retry-join="+peer.Bind, "-retry-interval=1s")
	a.MustStart(t)
	testutil.HangFile(t, s.path("seeds"))
	a.AwaitLog(t, "seeds: "+hungDisk)
	peer.MustStart(t)
	a.AwaitLog(t, "EventMemberJoin: "+peer.Node)
	// The lease lasts longer than this timeout.
	if status, err := a.Stop(os.Interrupt, 30*time.Second); status != 0 || err != nil {
		t.Errorf("got the exit status %d, %v", status, err)
	}
}

// asUserOf returns a command that runs its arguments as a user whose ID is the address of a. No
// other test on this host has that address.
func asUserOf(a *process.Agent) []string {
	ip := netip.MustParseAddrPort(a.Bind).Addr().As4()
	id := fmt.Sprint(binary.BigEndian.Uint32(ip[:]))
	return []string{"setpriv", "--reuid=" + id, "--regid=" + id, "--clear-groups", "--pdeathsig=KILL"}
}

// startLimited starts an agent that has a limit of processes, and a user of its own with others
// further processes.
func (s *site) startLimited(limit, others int, args ...string) *process.Agent {
	s.tool("install", process.Ours, "serf")
	a := s.Add(s.path("serf"), args...)
	asUser := asUserOf(a)
	for range others {
		p, err := process.Start(exec.Command(asUser[0], append(asUser[1:], "sleep", "600")...))
		testutil.Require(s.t, err)
		s.t.Cleanup(p.Kill)
		s.await("the process has its user", func() bool {
			name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", p.PID()))
			return string(name) == "sleep\n"
		})
	}
	a.Wrapper = append(asUser, "prlimit", fmt.Sprint("--nproc=", limit), "env", "GOMAXPROCS=2")
	a.MustStart(s.t)
	a.Wrapper = nil // clients must not count towards the limit
	return a
}

func TestAgentOutlivesTheLimitOfProcesses(t *testing.T) {
	t.Parallel()
	s := newSudoSite(t)
	flags, lists := []string{"-tag=port_app=80", "-check=app=exec:true", "-check-interval=1s"}, []string{"a", "b"}
	for _, name := range lists {
		s.write(name, "# none yet\n")
		flags = append(flags, "-retry-join=file:"+s.path(name))
	}
	a := s.startLimited(48, 0, flags...)
	s.awaitCheck(a, "app", "up")
	// Whether an agent without spare threads exits below is a matter of chance.
	const threadsMin = 12
	if tasks, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", a.PID())); len(tasks) < threadsMin {
		t.Fatalf("the agent has only %d threads", len(tasks))
	}
	setLimit := func(n int) {
		command := append(asUserOf(a), "prlimit", fmt.Sprint("--pid=", a.PID()), fmt.Sprintf("--nproc=%d:", n))
		s.tool(command[0], command[1:]...)
	}
	setLimit(1) // as if other processes had used up the limit
	for _, name := range lists {
		testutil.HangFile(t, s.path(name)) // each read needs a further thread
	}
	for range 2 {
		if r := a.Run(t, "doctor"); !a.Running() {
			t.Fatalf("the agent has exited during\n%s", r.Stdout)
		}
	}
	s.awaitCheck(a, "app", `down: fork/exec \S*/true: .*process limit\)`)
	setLimit(48)
	s.awaitCheck(a, "app", "up")
}

func TestAgentStartsCloseToTheLimitOfProcesses(t *testing.T) {
	t.Parallel()
	const room = 15 // less than an agent with a reserve of threads needs
	for _, others := range []int{0, 40} {
		s := newSudoSite(t)
		a := s.startLimited(room+others, others)
		s.awaitOutput(a, "members", "alive")
	}
}
