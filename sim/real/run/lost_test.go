//go:build real

package run

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// Four hosts lose their power, and a fifth has left before. Only two come back.
func TestRunNamesHostsThatWereDownAtTheAgentsStart(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	for _, name := range []string{"web1", "web2", "web3", "db1", "old"} {
		s.addServer(name, "-snapshot="+s.path(name+".snapshot"), "-encrypt=MDEyMzQ1Njc4OWFiY2RlZg==",
			"-release-file="+s.path(name+".json"), "-event-handler=release:http=true")
	}
	s.Join(s.Agents...)
	s.AwaitAgreement()
	s.Agents[4].MustRun(t, "leave")
	s.Agents[0].AwaitLog(t, "EventMemberLeave: old")
	s.Agents[1].AwaitLog(t, "EventMemberLeave: old")
	for _, a := range s.Agents[:4] {
		testutil.Require(t, a.Signal(syscall.SIGTERM)) // ends it without a leave
	}
	for _, a := range s.Agents[:4] {
		_, err := a.Wait(process.Timeout)
		testutil.Require(t, err)
	}
	s.Join(s.Agents[:2]...)
	s.AwaitAgreement()
	s.awaitServing(2)
	s.await("the view is not doubtful", func() bool { return s.Agents[0].Run(t, "members", "-strict").Status == 0 })

	const line, hint = "Not selected because the agent has not reached them since it started: ", "their tags are unknown: db1, web3"
	for _, c := range []struct {
		flags          string
		status         int
		stdout, stderr string // "" demands that no lost host is named
	}{
		{"-all", 0, line + "db1, web3\n", ""},
		{"-name=web.*", 0, line + "web3\n", ""},
		{"-all -format=json", 0, `"warnings":["` + line + `db1, web3"]`, ""},
		{"-name=web[12]", 0, "", ""},
		{"-node=web1", 0, "", ""},
		{"-all -status=alive", 0, "", ""},
		{"-tag=role=web", 0, "", ""},
		{"-service=http", 0, "", ""},
		{"-tag=role=web -expect=3", 1, "", hint},
		{"-service=http -expect=3", 1, "", hint},
	} {
		r, err := process.Run(s.command(args(c.flags+" sh", "true")...))
		testutil.Require(t, err)
		wantLost(t, c.flags, r, c.status, c.stdout, c.stderr)
	}
	for expect, stderr := range map[int]string{2: "", 3: hint} {
		r := s.Agents[0].Run(t, "release", args(fmt.Sprint("-service=http -dry-run -identity=", s.path(".ssh/id_ed25519"), " -expect=", expect, " v1"))...)
		r.Stderr = regexp.MustCompile("(?m)^Plan: .*\n").ReplaceAllString(r.Stderr, "")
		wantLost(t, fmt.Sprint("release -expect=", expect), r, expect-2, "", stderr)
	}

	// The remedy of the hint.
	s.Agents[0].MustRun(t, "force-leave", "db1")
	s.run(0, args("-all sh true"), line+"web3")
}

func wantLost(t *testing.T, what string, r process.Result, status int, stdout, stderr string) {
	t.Helper()
	isRight := r.Status == status && strings.Contains(r.Stdout, stdout) && strings.Contains(r.Stderr, stderr)
	namesNeedlessly := stdout == "" && strings.Contains(r.Stdout, "web3")
	if !isRight || namesNeedlessly || (stderr == "" && r.Stderr != "") {
		t.Errorf("%s: got %+v", what, r)
	}
}
