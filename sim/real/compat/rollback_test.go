//go:build real && linux

package compat

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// failures takes the site through a rollback that is cancelled, and one that fails. It returns the
// exit statuses, the output, and what the scripts have installed.
func (s *deploySite) failures() (transcript []string) {
	note := func(text string) {
		for _, name := range []string{"web1", "web2", "web3"} {
			version, _ := os.ReadFile(s.dir + "/" + name)
			text += name + " has " + string(version)
		}
		transcript = append(transcript, text)
	}
	// "bad" and "slow" become earlier versions while their scripts work.
	web3 := s.Agents[2]
	testutil.WriteFile(s.t, s.dir+"/go", "")
	web3.MustRun(s.t, "tags", "-set", "drain_http=test")
	s.release("bad")
	s.release("slow")
	s.release("v2")
	web3.MustRun(s.t, "tags", "-delete", "drain_http")
	s.awaitServing()
	note(s.release("v3"))

	testutil.Require(s.t, os.Remove(s.dir+"/go"))
	s.cancel()
	testutil.Eventually(s.t, "the end of the install", func() bool { return strings.Count(s.release("-list"), "serving") == 3 })
	note(s.release("-list"))

	// The files now have an unfinished rollback, and each program must open those of the other.
	other := map[string]string{released: process.Ours, process.Ours: released}
	for _, a := range s.Agents {
		_, err := a.Stop(syscall.SIGINT, process.Timeout)
		testutil.Require(s.t, err)
		a.Path = other[a.Path]
	}
	s.Join(s.Agents...)
	s.awaitServing()
	testutil.Eventually(s.t, "all serve", func() bool { return strings.Count(s.release("-list"), "serving") == 3 })
	note(s.release("-list"))
	note(s.release("slow"))

	// This comes last, because web3 then repeats its script at times that vary.
	note(s.release("bad"))
	return transcript
}

func TestFailedRollbacksEndAsBeforeWithBothPrograms(t *testing.T) {
	t.Parallel()
	want := strings.Join(startDeploySite(t, released, released, released, released).failures(), "\n")
	for _, part := range []string{"not committed", "Released slow on 3 of 3 servers", "status 3", "Released bad on 2 of 3 servers"} {
		if !strings.Contains(want, part) {
			t.Fatalf("the story lacks %q:\n%s", part, want)
		}
	}
	for name, programs := range map[string][]string{
		"current command and servers":       {process.Ours, process.Ours, process.Ours, process.Ours},
		"released command, mixed servers":   {released, process.Ours, released, process.Ours},
		"current command, one older server": {process.Ours, process.Ours, released, process.Ours},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got := startDeploySite(t, programs[0], programs[1:]...).failures()
			testutil.Want(t, "the transcript", strings.Join(got, "\n"), want)
		})
	}
}
