//go:build unix && real

package main

import (
	"os"
	"os/exec"
	"slices"
	"strings"

	"serf/agent/journal"
	"serf/cmd/internal/run/advice"
	"serf/sim/testutil"
)

// rolling begins the flags of a deploy by "serf run".
const rolling = "-service=http -batch=1 -wait-healthy=1m -healthy-for=0 "

// storiesOfRuns belong to TestPrintedCommandsWork.
var storiesOfRuns = []story{
	{advice.StopScripts, "StopScripts", func(s *stage) {
		s.serve(1)
		c, _ := s.holdRun("web1", "-node=web1", "v1")
		s.follow(s.cancel(c, 2), "stopped 1 script")
		s.end(s.command("run", "-node=web1 deploy v2"), 0)
	}},
	{advice.StopScripts, "StopScripts/many", func(s *stage) {
		s.serve(11)
		for _, name := range s.servers {
			s.set("hold." + name + ".v1")
		}
		c := s.command("run", "-name=web.* deploy v1")
		s.await("all scripts wait", func() bool {
			return !slices.ContainsFunc(s.servers, func(name string) bool { return !s.isSet("held." + name) })
		})
		s.awaitText(s.cancel(c, 2), "-stop -all ")
		s.follow(c, "^11 ok ")
		s.end(s.command("run", "-name=web.* deploy v2"), 0)
	}},
	{advice.StopBusy, "StopBusy", func(s *stage) {
		s.serve(1)
		s.holdRun("web1", "-node=web1", "v1")
		s.follow(s.end(s.command("run", "-node=web1 deploy v2"), 1), "stopped 1 script")
		s.end(s.command("run", "-node=web1 deploy v2"), 0)
	}},
	{advice.RemoveMember, "RemoveMember", func(s *stage) {
		s.serve(3)
		s.kill("web2")
		s.kill("web3")
		s.awaitMembers("ci", "-status=failed", "web2", "web3")
		s.follow(s.end(s.command("run", rolling+"deploy v1"), 1))
		s.awaitMembers("ci", "", "ci", "web1")
		s.end(s.command("run", rolling+"deploy v1"), 0)
	}},
	{advice.ResumeCheck, "ResumeCheck", func(s *stage) {
		s.addAgent("worker", "-check=queue=exec:true", "-event-handler=query:deploy=true")
		s.awaitMembers("ci", "", "ci", "worker")
		c := s.end(s.command("run", "-node=worker -wait-healthy=1s -healthy-for=0 deploy"), 2)
		// This is the only command with blanks, because only the operator knows the port.
		s.end(s.paste("worker", strings.NewReplacer("NAME", "queue", "PORT", "1").Replace(s.printed(c)[0])), 0)
		s.end(s.command("run", "-node=worker -wait-healthy=1m -healthy-for=0 deploy"), 0)
	}},
	{advice.ListMembers, "ListMembers", func(s *stage) {
		s.serve(2)
		s.set("v1.broken")
		c, resume := s.holdRun("web1", "-service=http -batch=1 -drain=1ms -follow", "v1")
		s.set("web1.broken")
		s.await("the check of web1 has failed", func() bool {
			info, _, _ := runOn(s.agents["web1"].rpc, false, "info")
			return strings.Contains(info, "503")
		})
		resume()
		s.awaitText(c, "^web1 > waiting")
		s.follow(s.cancel(c, 2), `^web1 .*down_http`)
	}},
	{advice.SelectForRollback, "SelectForRollback", func(s *stage) {
		s.serve(2)
		s.set("v1.broken")
		s.deployTo(s.end(s.command("run", "-service=http -batch=1 -wait-healthy=1s deploy v1"), 2), "v0")
		s.wantServing("v0")
	}},
	{advice.SelectFailed, "SelectFailed", func(s *stage) {
		s.serve(2)
		c, _ := s.holdRun("web2", rolling, "v1")
		s.kill("web1")
		s.awaitText(c, "was ok, but then: member is failed")
		s.cancel(c, 2)
		s.addServer("web1")
		s.awaitUp("web1", "web2")
		s.deployTo(c, "v0")
		s.wantServing("v0")
	}},
	{advice.SelectLeft, "SelectLeft", func(s *stage) {
		s.serve(3)
		c, _ := s.holdRun("web3", rolling, "v1")
		s.end(s.paste("web1", "serf leave"), 0)
		s.set("web2.broken")
		s.awaitText(c, "^unhealthy +web1 .*was ok, but then: member has left")
		s.awaitText(c, "^unhealthy +web2 ")
		s.cancel(c, 2)
		s.addServer("web1")
		s.awaitUp("web1", "web3")
		s.deployTo(c, "v0")
		testutil.Want(s, "the version of web1", s.read("web1.version"), "v0")
	}},
	{advice.SelectOthers, "SelectOthers", func(s *stage) {
		s.serve(3)
		s.set("fail.web2")
		c := s.end(s.command("run", rolling+"deploy v1"), 2)
		s.clear("fail.web2")
		s.deployTo(c, "v1")
		s.wantServing("v1")
	}},
	{advice.LoadKey, "LoadKey", func(s *stage) {
		s.serve(1)
		load := s.printed(s.end(s.command("run", "-identity="+os.DevNull+" -node=web1 deploy v1"), 1))[0]
		_, err := exec.LookPath("ssh-agent")
		testutil.SkipIfHostLacks(s, err)
		job := exec.Command("ssh-agent", "sh", "-c", load+" && serf run -node=web1 deploy v1")
		job.Env = []string{"PATH=" + os.Getenv("PATH"), "KEY=" + s.read("ci's key"), "SERF_RPC_ADDR=" + s.agents["ci"].rpc}
		if out, err := job.CombinedOutput(); err != nil {
			s.Fatalf("%v: %s", err, out)
		}
		s.wantServing("v1")
	}},
}

func (s *stage) holdRun(server, flags, version string) (c *runningCommand, resume func()) {
	s.Helper()
	return s.hold(server, version, func() *runningCommand { return s.command("run", flags+" deploy "+version) })
}

// deployTo runs a deploy with the selection that c has printed.
func (s *stage) deployTo(c *runningCommand, version string) {
	s.Helper()
	s.end(s.paste("ci", "serf run -i "+journal.ShellWord(s.path("ci's key"))+" "+rolling+s.printed(c)[0]+" deploy "+version), 0)
}
