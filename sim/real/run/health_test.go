//go:build real

package run

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// newServers returns a site with the member ci and the servers web1 to webN. The service of a
// server is down while the file NAME.down exists.
func newServers(t *testing.T, n int, flags ...string) *site {
	s := newSite(t, process.NewCluster(t))
	s.Add(process.Ours, "-node=ci")
	for i := range n {
		s.addServer(fmt.Sprint("web", i+1), flags...)
	}
	s.Join(s.Agents...)
	s.AwaitAgreement()
	s.awaitDown("")
	return s
}

// awaitDown waits until exactly the given servers are announced as down, and the others as up.
func (s *site) awaitDown(names string) {
	s.t.Helper()
	with := func(tag string) []string {
		return strings.Fields(s.Agents[0].MustRun(s.t, "members", "-tag="+tag+"=80", "-columns=name"))
	}
	s.await("these are down: "+names, func() bool {
		down := with("down_http")
		return strings.Join(down, " ") == names && len(down)+len(with("port_http")) == len(s.Agents)-1
	})
}

// Scripts that break and repair the service of their member.
const (
	breaks  = "touch $SERF_SELF_NAME.down"
	repairs = "rm -f $SERF_SELF_NAME.down"
)

const rolling = "-tag role=web -batch=1 -follow "

func TestReleaseThatBreaksLateReachesOneServer(t *testing.T) {
	t.Parallel()
	s := newServers(t, 2)
	_, out, wait := s.background(args(rolling + "-wait-healthy=3s -healthy-for=1h sh")...)
	s.await("the check has passed", func() bool { return strings.Contains(out.String(), "web1 > waiting for its checks to keep passing") })
	s.run(1, args(rolling+"-wait-healthy=1m sh", repairs), `busy         web1  running for \d+ s, signed by alice, now waiting for checks`)
	s.write("web1.down", "")
	wait(2, `unhealthy    web1 .* check http: .*, after passing earlier`, `skipped      web2`)
	s.wantStarts("web1")
}

func TestRolloutJudgesTheWholeService(t *testing.T) {
	t.Parallel()
	s := newServers(t, 3)
	s.write("web2.down", "")
	s.awaitDown("web2")
	s.run(2, args(rolling+"-wait-healthy=1s sh", breaks), `unhealthy    web2 .*`, `1 unhealthy, 2 skipped in .*`)
	s.wantStarts("web2")

	_, out, wait := s.background(args(rolling+"-wait-healthy=1m -healthy-for=1s sh", repairs+"; [ $SERF_SELF_NAME = web2 ] || "+untilReleased)...)
	s.awaitStarts("web1 web2")
	s.write("web2.down", "")
	s.await("web2 has relapsed", func() bool { return strings.Contains(out.String(), "was ok") })
	s.release()
	wait(2, `ok           web2 .*`, `unhealthy    web2 .* was ok, but then: check http: .*`, `1 unhealthy, 1 skipped, 1 ok in .*`)
	s.wantStarts("web1 web2")
}

func TestDrainEndsWithTheAgent(t *testing.T) {
	t.Parallel()
	s := newServers(t, 1)
	_, _, wait := s.background(args(rolling + "-drain=1h sh")...)
	s.awaitDown("web1")
	s.Agents[1].Kill()
	s.Join(s.Agents[1])
	wait(2, `web1 > draining`, `unknown      web1  the agent restarted`, `hint: check the result on the host: .*`)
	s.awaitDown("")
	s.wantStarts("")
}

func TestDrainNeedsNoDisk(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	testutil.Require(t, os.Mkdir(s.path("state"), 0o700))
	s.write("state/tags", `{"role": "web", "port_http": "80"}`)
	s.Add(process.Ours, "-node=ci")
	s.Add(process.Ours, s.signed("-node=web1", "-tags-file="+s.path("state/tags"), "-check=http=exec:true")...)
	s.Join(s.Agents...)
	s.AwaitAgreement()
	testutil.Require(t, os.RemoveAll(s.path("state")))
	s.write("state", "") // each write of the tags fails from now on
	_, _, wait := s.background(args(rolling+"-drain=1ms -wait-healthy=1m -healthy-for=0 sh", untilReleased)...)
	s.awaitDown("web1")
	s.release()
	wait(0, `1 ok in .*`)
	s.awaitDown("")
}

func TestDrainNeedsASignatureOrTheRightToChangeTags(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	flags := s.signed("-tag=port_http=80", "-check=http=exec:true", s.handler("query:open"))
	s.write("event.json", `{"rpc_anonymous": "event"}`)
	s.Add(process.Ours, append([]string{"-config-file=" + s.path("event.json")}, flags...)...)
	s.Add(process.Ours, flags...)
	s.Join(s.Agents...)
	s.AwaitAgreement()
	s.run(1, args("-all -drain=1ms open"), `denied +n1 +-drain requires a signed handler or the operator role`, `2 denied in .*`)
	s.wantStarts("")
	s.run(0, args("-all open"), `2 ok in .*`)
	s.run(0, args("-all -drain=1ms sh"), `2 ok in .*`)
	s.wantLines(s.Agents[1].MustRun(t, "run", "-all", "-drain=1ms", "open"), `2 ok in .*`)
}

func TestOldPassDoesNotHideADeadService(t *testing.T) {
	t.Parallel()
	s := newServers(t, 2, "-check-interval=1h")
	// The sleep puts the death before the last 2 s of the run.
	const killsWeb1 = "[ $SERF_SELF_NAME = web1 ] || { sleep 3; touch web1.down; sleep 3; }"
	s.run(2, args(rolling+"-wait-healthy=1m -healthy-for=0 sh", killsWeb1), `unhealthy +web1 .* was ok, but then: check http: exit status 1`)
}

func TestHungServiceIsNotOKAfterAnInterruption(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.addServer("web2")
	check := s.script("check", "[ ! -e hangs ] || { sleep 6; touch hung; while [ -e hangs ]; do sleep 1; done; }")
	s.Add(process.Ours, s.signed("-node=web1", "-tag=role=web", "-tag=port_http=80", "-check-interval=1h", "-check=http=exec:"+check)...)
	s.Join(s.Agents...)
	s.AwaitAgreement()
	s.awaitTags("web2", "port_http=80")
	const hangsWeb1 = "[ $SERF_SELF_NAME = web1 ] || { touch hangs; until [ -e hung -o ! -e starts ]; do sleep 0.05; done; sleep 3; }"
	p, out, wait := s.background(args(rolling+"-wait-healthy=1m -healthy-for=0 sh", hangsWeb1)...)
	s.awaitText(out, "ok           web2")
	testutil.Require(t, p.Signal(syscall.SIGTERM))
	wait(2, `unknown +web1 +was ok, but then: the run ended before .*: check http: has not passed again yet`)
}

func TestInterruptedWaitForADrainedMemberIsUnknown(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*site, *process.Process){
		"SIGINT":     func(s *site, p *process.Process) { testutil.Require(s.t, p.Signal(syscall.SIGINT)) },
		"SIGTERM":    func(s *site, p *process.Process) { testutil.Require(s.t, p.Signal(syscall.SIGTERM)) },
		"lost agent": func(s *site, _ *process.Process) { s.Agents[0].Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServers(t, 2)
			p, out, wait := s.background(args(rolling+"-drain=1ms sh", breaks)...)
			s.awaitText(out, "web1 > waiting for its services")
			interrupt(s, p)
			wait(2, `unknown +web1 +the run ended before the member was back in service: .*`, `skipped +web2`, `hint: .* its service may be down; .*`)
		})
	}
}

func TestFirstDeployMaySetThePortOfItsCheck(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	a := s.Start(1, process.Ours, s.signed("-check=http=exec:true")...)[0]
	setsPort := strings.Join(a.Command(t.Context(), "tags", "-set=port_http=80").Args, " ")
	s.run(0, args("-all -wait-healthy=1m -healthy-for=0 sh", setsPort), `1 ok in .*`)
}

func TestServiceThatWasDownDoesNotStopADrainedRun(t *testing.T) {
	t.Parallel()
	s := newServers(t, 2, "-tag=port_api=81", "-check=api=exec:false")
	s.run(0, args(rolling+"-drain=1ms sh"), `ok +web1 .* api was already down, so the run did not wait for it`, `2 ok in .*`)
}
