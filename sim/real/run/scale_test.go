//go:build real

package run

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestThirtyMembersWithPacketLoss(t *testing.T) {
	t.Parallel()
	const members = 30
	runs := 20
	if testing.Short() {
		runs = 3
	}
	s := newSite(t, process.NewNetwork(t).NewCluster())
	for _, a := range s.Start(members, process.Ours, s.signed("-encrypt=MDEyMzQ1Njc4OWFiY2RlZg==")...) {
		a.Host.Filter("in iifname eth0 numgen random mod 100 < 5 drop")
	}
	s.tool("ssh-keygen", "-p", "-N", "secret", "-f", ".ssh/id_ed25519")
	s.script("askpass", "echo >> prompts; echo secret")
	s.env = append(s.env, "SSH_ASKPASS="+s.path("askpass"), "SSH_ASKPASS_REQUIRE=force")
	var names []string
	for _, a := range s.Agents {
		names = append(names, a.Node)
	}
	slices.Sort(names)
	for i := range runs {
		s.run(0, args("-all sh"), fmt.Sprintf("%d ok in .*", members))
		s.wantStarts(strings.Join(names, " "))
		if prompts := len(s.read("prompts")); prompts != i+1 {
			t.Fatalf("%d prompts for the passphrase in %d runs", prompts, i+1)
		}
	}
}

func TestSilentMembersDoNotFalsifyOtherRuns(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewNetwork(t).NewCluster())
	agents := s.Start(10, process.Ours, s.handler("query:sh"))
	for _, a := range agents[2:] {
		a.Host.Filter("in tcp dport 7946 drop")
	}
	for range 8 {
		s.background(args("-name=n([3-9]|10) sh")...)
	}
	agents[0].AwaitLog(t, "Too many outgoing requests for serf run")
	s.run(0, args("-node=n1 -timeout=5s sh"), `1 ok in .*`)
	_, out, _ := s.background(args("-node=n2 -timeout=5s sh")...)
	s.await("n2 has an outcome", func() bool { return strings.Contains(out.String(), " in ") })
	s.wantLines(out.String(), `(ok           n2 .*|unknown      n2  the agent of this command is overloaded by other runs)`)
	s.wantLines(agents[0].MustRun(t, "info"), `\trun_requests_refused = \d+`)
}

// BenchmarkSixtyAgents measures the whole command, for a handler that runs true.
func BenchmarkSixtyAgents(b *testing.B) {
	s := newSite(b, process.NewCluster(b))
	s.Start(60, process.Ours, s.signed("-event-handler=query:unsigned=true", "-event-handler=run:signed=true")...)
	for _, name := range []string{"unsigned", "signed"} {
		b.Run(name, func(b *testing.B) {
			before := s.cpuTime()
			for b.Loop() {
				s.run(0, args("-all "+name), "60 ok in .*")
			}
			b.ReportMetric(float64((s.cpuTime()-before).Milliseconds())/float64(b.N), "cpu-ms/op")
		})
	}
}

// cpuTime returns the processor time of all agents and of finished commands, without scripts.
func (s *site) cpuTime() time.Duration {
	var commands syscall.Rusage
	testutil.Require(s.t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &commands))
	sum := time.Duration(commands.Utime.Nano() + commands.Stime.Nano())
	for _, a := range s.Agents {
		d, err := a.CPUTime()
		testutil.Require(s.t, err)
		sum += d
	}
	return sum
}
