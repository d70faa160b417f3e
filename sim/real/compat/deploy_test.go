//go:build real && linux

package compat

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// deploySite has three servers with a handler for "serf release". The script of the version "bad"
// fails on web3, and that of "slow" waits for the file go.
type deploySite struct {
	*process.Cluster
	t       *testing.T
	dir     string
	command string // the program that runs "serf release"
}

func startDeploySite(t *testing.T, command string, servers ...string) *deploySite {
	s := &deploySite{Cluster: process.NewCluster(t), t: t, dir: t.TempDir(), command: command}
	setup := exec.Command("sh", "-ec", `ssh-keygen -q -t ed25519 -N '' -f key; echo "ci $(cat key.pub)" >allowed`)
	setup.Dir = s.dir
	testutil.Require(t, setup.Run())
	for i, program := range servers {
		name := fmt.Sprint("web", i+1)
		script := fmt.Sprintf(`cd %s; read -r v; echo $v | tee %s; case $v.%[2]s in bad.web3) exit 1;; slow.*) while [ -e key -a ! -e go ]; do sleep 0.1; done;; esac`, s.dir, name)
		s.Add(program, "-node="+name, "-tag=port_http=80", "-check=http=exec:true", "-tolerated-pause=1m", "-event-handler=release:http="+script,
			"-allowed-signers-file="+s.dir+"/allowed", "-release-file="+s.dir+"/"+name+".json")
	}
	s.Join(s.Agents...)
	s.awaitServing()
	return s
}

func (s *deploySite) awaitServing() {
	s.AwaitAgreement()
	testutil.Eventually(s.t, "three servers", func() bool {
		r := s.Agents[0].Run(s.t, "members", "-strict", "-tag=port_http=80")
		return r.Status == 0 && strings.Count(r.Stdout, "alive") == 3
	})
}

func (s *deploySite) newRelease(args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 2*process.Timeout)
	s.t.Cleanup(cancel)
	if !strings.HasPrefix(args[0], "-list") && args[0] != "-stop" {
		args = append(args, "-drain=1ms", "-healthy-for=0")
	}
	return s.Agents[0].ClientCommand(ctx, s.command, "release", append(args, "-service=http", "-identity="+s.dir+"/key")...)
}

var varying = regexp.MustCompile(`SHA256:[^)]+|\d+\.\d s|at \S+ \(stamp \d+\)`)

// release returns the exit status and the standard output, which are what scripts use.
func (s *deploySite) release(args ...string) string {
	r, err := process.Run(s.newRelease(args...))
	testutil.Require(s.t, err)
	return fmt.Sprintf("%q: status %d\n%s", args, r.Status, varying.ReplaceAllString(r.Stdout, "_"))
}

// cancel interrupts a release during its first script, and returns what the command has printed.
func (s *deploySite) cancel() string {
	var stderr strings.Builder
	cmd := s.newRelease("slow")
	cmd.Stderr = &stderr
	testutil.Require(s.t, cmd.Start())
	testutil.Eventually(s.t, "the first script", func() bool {
		version, _ := os.ReadFile(s.dir + "/web1")
		return string(version) == "slow\n"
	})
	testutil.Require(s.t, cmd.Process.Signal(syscall.SIGTERM))
	_ = cmd.Wait()
	testutil.Want(s.t, "the exit status after SIGTERM", cmd.ProcessState.ExitCode(), 2)
	testutil.WriteFile(s.t, s.dir+"/go", "")
	return stderr.String()
}

// story takes the site through releases. In between, replace gives the program of each server.
func (s *deploySite) story(replace func(program string) string) (transcript []string) {
	for _, args := range []string{"-dry-run v1", "v1", "v2", "bad", "-node=web2 v3", "-list", "-stop -node=web1"} {
		transcript = append(transcript, s.release(strings.Fields(args)...))
	}
	// Only the files tell the restarted agents what they have.
	for _, a := range s.Agents {
		_, err := a.Stop(syscall.SIGINT, process.Timeout)
		testutil.Require(s.t, err)
		a.Path = replace(a.Path)
	}
	s.Join(s.Agents...)
	s.awaitServing()
	testutil.Eventually(s.t, "all serve", func() bool { return strings.Count(s.release("-list"), "serving") == 3 })
	return append(transcript, s.release("-list"), s.release("v1"))
}

func TestReleasesKeepWorkingWithServersOfBothPrograms(t *testing.T) {
	t.Parallel()
	want := startDeploySite(t, released, released, released, released).story(func(program string) string { return program })
	other := map[string]string{released: process.Ours, process.Ours: released}
	for name, programs := range map[string][]string{
		"current command and servers": {process.Ours, process.Ours, process.Ours, process.Ours},
		"current command":             {process.Ours, released, process.Ours, released},
		"released command":            {released, process.Ours, released, process.Ours},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startDeploySite(t, programs[0], programs[1:]...)
			got := s.story(func(program string) string { return other[program] })
			testutil.Want(t, "the transcript", strings.Join(got, "\n"), strings.Join(want, "\n"))
			s.cancel()
		})
	}
}
