//go:build real

package run

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestDoubtfulViewSelectsOnlyByNode(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	silent, err := process.FreeAddresses(process.LoopbackSubnet(t)+".1", 1)
	testutil.Require(t, err)
	s.Start(1, process.Ours, s.signed("-tag=role=web", "-retry-join="+silent[0])...)
	for _, selection := range []string{"-all", "-tag=role=web", "-name=n1", "-all -status=alive"} {
		s.run(1, args(selection+" sh"), `Error retrieving members: joining: .*`, `hint: .* -node can select only the members that serf members lists`)
	}
	s.run(1, args("-node=n2 sh"), `Unknown member "n2".`, `hint: run serf doctor: this agent is joining.*`)
	s.wantStarts("")
	s.run(0, args("-node=n1 sh"), `1 ok in .*`)
}

func TestMembersThatHaveLeftAreNamed(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	agents := s.Start(3, process.Ours, s.signed()...)
	agents[2].MustRun(t, "leave")
	agents[0].AwaitLog(t, "EventMemberLeave: n3")
	const left = `Not selected because they have left: n3`
	s.run(1, args("-all -expect=3 sh"), `Expected at least 3 members, but found 2: n1, n2`, left)
	s.wantStarts("")
	s.run(0, args("-all -expect=2 sh"), left+`\n2 ok in .*`)
	inJSON := `"warnings":\["` + left + `"\]`
	if out := s.run(0, args("-all -format=json sh"), `.*`+inJSON+`\}`); len(decodeLines(t, out)) != 2 {
		t.Errorf("output %s", out)
	}
	if out := s.run(0, args("-name=n[12] sh")); strings.Contains(out, "n3") {
		t.Errorf("output %s", out)
	}
}

func TestFollowAndStopOfEndlessScript(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	agents := s.Start(2, process.Ours, s.signed()...)
	stopCommand := func(output string) []string {
		t.Helper()
		m := regexp.MustCompile(`(?m)^hint: .*: serf run (-stop -node=n1 -node=n2 .*sh)$`).FindStringSubmatch(output)
		if m == nil {
			t.Fatalf("no hint in:\n%s", output)
		}
		return args(m[1])
	}
	const script = "echo step1; tail -f starts >/dev/null"
	p, out, wait := s.background(args("-all -follow sh", script)...)
	s.await("the output has arrived", func() bool { return strings.Count(out.String(), "| step1") == 2 })
	testutil.Require(t, p.Signal(os.Interrupt))
	s.await("the command stops", func() bool { return strings.Contains(out.String(), "No more scripts will be started") })
	testutil.Require(t, p.Signal(os.Interrupt))
	wait(2, `n2 > started`, `n2 \| step1`, `unknown      n2  the command was interrupted`)
	s.run(0, stopCommand(out.String()), `ok           n2 .* stopped 1 script`)

	s.run(2, args("-all -timeout=2s sh", script), `unknown      n2  still running after 2s\n {13}\| step1`)
	_, out, wait = s.background(args("-all sh")...)
	wait(1, `2 busy in .*`)
	s.newKey("other", "-t", "ed25519")
	s.run(1, args("-all -stop -i other sh"), `2 denied in .*`)
	s.run(0, stopCommand(out.String()), `ok           n1 .* stopped 1 script`)
	agents[1].AwaitLog(t, "stopped by alice")

	s.run(2, args("-all sh false"), `2 failed in .*`)
	if info := agents[1].MustRun(t, "info"); strings.Contains(info, "handler_runs_failed") || !strings.Contains(info, "\tfailed = 3\n") {
		t.Errorf("serf info:\n%s", info)
	}
}
