//go:build real && linux

package compat

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func TestAgentsWithoutAHandlerStopAReleaseOnlyAsServers(t *testing.T) {
	t.Parallel()
	dir, c := t.TempDir(), process.NewCluster(t)
	setup := exec.Command("sh", "-ec", `ssh-keygen -q -t ed25519 -N '' -f key; echo "ci $(cat key.pub)" >allowed`)
	setup.Dir = dir
	testutil.Require(t, setup.Run())
	current := c.Add(process.Ours, "-node=current", "-tag=port_http=80", "-check=http=exec:true", "-event-handler=release:http=true",
		"-allowed-signers-file="+dir+"/allowed", "-release-file="+dir+"/releases.json")
	older := []*process.Agent{
		c.Add(released, "-node=earlier", "-tag=port_http=80"), c.Add(process.Theirs, "-node=hashicorp", "-tag=port_http=80"),
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	release := func(servers, status int, pattern string) {
		t.Helper()
		testutil.Eventually(t, "the tags of the servers", func() bool {
			return strings.Count(current.MustRun(t, "members", "-tag=port_http=80"), "alive") == servers
		})
		r := current.Run(t, "release", "-service=http", "-identity="+dir+"/key", "-min-up=0", "-drain=1ms", "-healthy-for=0", "v1")
		if r.Status != status || !regexp.MustCompile(pattern).MatchString(r.Stdout+r.Stderr) {
			t.Fatalf("got %+v, want status %d and %q", r, status, pattern)
		}
	}

	release(3, 1, `(?s)(unsupported +(earlier|hashicorp) .*){2}Nothing was started.*run the agent from this version of serf`)
	for _, a := range older {
		a.MustRun(t, "tags", "-delete=port_http")
	}
	release(1, 0, "Released v1 on 1 of 1 server")
}
