//go:build real && linux

package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// longWait is more than the time after which a command says what it waits for.
const longWait = 12 * time.Second

// scripts return what cron jobs and steps of CI get from a program.
var scripts = map[string]func(t *testing.T, program string) (entries []string){
	"JSON from a paused agent": runAllWithJSON,
	"JSON of a slow release":   releaseSlowlyWithJSON,
	"names of versions":        releaseGuessedNames,
}

func TestScriptsKeepWorking(t *testing.T) {
	t.Parallel()
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			compareRepeatedly(t, func() (old, now result, err error) {
				old.entries, now.entries = script(t, released), script(t, process.Ours)
				old.Stdout, now.Stdout = strings.Join(old.entries, "\n"), strings.Join(now.entries, "\n")
				if len(now.entries) > 0 {
					return old, now, fmt.Errorf("a script fails: %q", now.entries)
				}
				return old, now, differenceOf(old.entries, now.entries).check(t)
			})
		})
	}
}

// complaints runs cmd, and returns an entry unless it succeeds with an empty standard error.
func complaints(name string, cmd *exec.Cmd) []string {
	switch r, err := process.Run(cmd); {
	case err != nil || r.Status != 0:
		return []string{fmt.Sprintf("%s: status %d, %v: %s", name, r.Status, err, r.Stdout)}
	case r.Stderr != "":
		return []string{name + ": standard error"}
	}
	return nil
}

const jsonKey = "MDEyMzQ1Njc4OWFiY2RlZg=="

// jsonLines has each command with the flag -format, except release, monitor and leave. Where a
// command can warn, its line gives it a reason.
var jsonLines = []string{
	"doctor -quick", "event e", "force-leave -prune n1", "info", "join OWN", "keys -use=" + jsonKey,
	"members -name=a -name=b c", "query -wait -timeout=11s q", "reachability", "rtt n1",
	"run -all slow", "tags -set drain_none=x", "values",
}

// runAllWithJSON lets each command wait for an agent that is paused.
func runAllWithJSON(t *testing.T, program string) (entries []string) {
	c := process.NewCluster(t)
	defer c.Stop()
	a := c.Add(program, "-node=n1", "-encrypt="+jsonKey, "-event-handler=query:slow=sleep 11")
	c.Join(a)
	command := func(line string) *exec.Cmd {
		words := strings.Fields(strings.ReplaceAll(line, "OWN", a.Bind))
		return a.Command(t.Context(), words[0], append([]string{"-format=json", "-rpc-timeout=1m"}, words[1:]...)...)
	}
	testutil.Require(t, a.Signal(syscall.SIGSTOP))
	results := make([][]string, len(jsonLines))
	var wg sync.WaitGroup
	for i, line := range jsonLines {
		wg.Go(func() { results[i] = complaints(strings.Fields(line)[0], command(line)) })
	}
	monitor, stderr := command("monitor"), new(strings.Builder)
	monitor.Stderr = stderr
	testutil.Require(t, monitor.Start())
	time.Sleep(longWait)
	testutil.Require(t, a.Signal(syscall.SIGCONT))
	wg.Wait()
	testutil.Require(t, monitor.Process.Signal(os.Interrupt))
	if err := monitor.Wait(); err != nil || stderr.Len() > 0 {
		entries = append(entries, fmt.Sprintf("monitor: %v: %s", err, stderr))
	}
	return slices.Concat(entries, slices.Concat(results...), complaints("leave", command("leave")))
}

func TestEachCommandWithJSONIsCompared(t *testing.T) {
	var commands []struct {
		Name  string
		Flags []struct{ Name string }
	}
	out, err := exec.Command(process.Ours, "help", "-format=json").Output()
	testutil.Require(t, err)
	testutil.Require(t, json.Unmarshal(out, &commands))
	compared := []string{"leave", "monitor", "release"}
	for _, line := range jsonLines {
		compared = append(compared, strings.Fields(line)[0])
	}
	var withFormat []string
	for _, command := range commands {
		if slices.Contains(command.Flags, struct{ Name string }{"format"}) {
			withFormat = append(withFormat, command.Name)
		}
	}
	testutil.WantList(t, "commands", slices.Sorted(slices.Values(compared)), withFormat...)
}

func releaseSlowlyWithJSON(t *testing.T, program string) (entries []string) {
	s := startDeploySite(t, program, program, program, program)
	defer s.Stop()
	var wg sync.WaitGroup
	wg.Go(func() { entries = complaints("slow", s.newRelease("-format=json", "slow")) })
	testutil.Eventually(t, "the first script", func() bool {
		_, err := os.Stat(s.dir + "/web1")
		return err == nil
	})
	time.Sleep(longWait)
	testutil.WriteFile(t, s.dir+"/go", "")
	wg.Wait()
	for _, line := range []string{"v2", "-dry-run v3", "-list", "-stop"} {
		entries = append(entries, complaints(line, s.newRelease(append(strings.Fields(line), "-format=json")...))...)
	}
	return entries
}

// releaseGuessedNames releases versions whose names are subcommands of other tools.
func releaseGuessedNames(t *testing.T, program string) (entries []string) {
	s := startDeploySite(t, program, program, program, program)
	defer s.Stop()
	want := func(status int, name string, cmd *exec.Cmd) {
		_ = cmd.Run() // the status tells
		if got := cmd.ProcessState.ExitCode(); got != status {
			entries = append(entries, fmt.Sprintf("%s: status %d", name, got))
		}
	}
	// Streams that are not set are the null device, which is a character device like a terminal.
	want(0, "previous", s.newRelease("previous"))
	typed := func(last ...string) *exec.Cmd {
		cmd := s.newRelease("-format=text")
		cmd.Args = append(cmd.Args, last...)
		onTerminal(t)(cmd)
		cmd.Stderr = cmd.Stdin.(*os.File)
		return cmd
	}
	withoutInput := typed("status")
	withoutInput.Stdin, withoutInput.SysProcAttr = nil, nil
	want(0, "status", withoutInput)
	want(1, "typed rollback", typed("rollback"))
	want(0, "typed -- undo", typed("--", "undo"))
	return entries
}
