//go:build unix && real

package main

import (
	"testing"

	"serf/cmd/internal/run/advice"
)

// Only a snapshot without tags has the name of web9.
func TestRollbackNamesMembersWithUnknownTags(t *testing.T) {
	t.Parallel()
	s := newStage(t, advice.RollBack)
	s.serve(2, "v1", "v2")
	silent, _ := s.blockTCP("web9")
	s.write("snapshot", "# failed: web9 "+silent+"\nalive: web1 "+s.agents["web1"].bind+"\nalive: web2 "+s.agents["web2"].bind+"\n")
	s.addAgent("restarted", "-snapshot="+s.path("snapshot"))
	s.agents["ci"] = s.agents["restarted"]
	s.awaitMembers("ci", "-strict -tag=port_http=.+", s.servers...)
	s.end(s.release("v1"), 0, "^warning: the tags of these failed members are unknown: web9$")
	s.end(s.command("run", "-name=web.* deploy v1"), 0, "^Not selected because the agent has not reached them since it started: web9$")
	s.end(s.command("run", "-node=web9 deploy v1"), 1, `^The agent has not reached member "web9" since it started\.$`,
		"^hint: start the agent on that host, or prune the member ")
}
