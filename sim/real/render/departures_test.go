//go:build real

package render

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// withTemplate replaces the template. Its text must have one line.
func withTemplate(t *testing.T, text string) func(*exec.Cmd) {
	path := filepath.Join(t.TempDir(), "template")
	testutil.WriteFile(t, path, text+"\n")
	return withFlags("-template=" + path)
}

const serversAndMembers = `{{range service "http"}}{{.Node}} {{end}}|{{range members}} {{.Node}}{{if .Failed}}!{{end}}{{end}}`

// All applications keep running, so a check would keep each server.
func TestDeparturesDuringTheAgentsDowntimeReachTheFile(t *testing.T) {
	t.Parallel()
	for name, hasSnapshot := range map[string]bool{"with a snapshot": true, "without a snapshot": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := process.NewCluster(t)
			webs := c.Start(5, process.Ours, portTag, "-profile=local")
			for _, web := range webs {
				serve(t, web)
			}
			flags := []string{"-node=lb", "-profile=local", "-retry-join=" + webs[0].Bind}
			if hasSnapshot {
				flags = append(flags, "-snapshot="+filepath.Join(t.TempDir(), "snapshot"))
			}
			local := c.Start(1, process.Ours, flags...)[0]
			r := startRenderer(t, local.RPC, t.TempDir(), "/", withTemplate(t, serversAndMembers))
			r.awaitList("n1 n2 n3 n4 n5 | lb n1 n2 n3 n4 n5")

			local.Kill()
			webs[2].Kill()
			webs[3].Kill()
			webs[4].MustRun(t, "leave")
			r.await("the failures", func() bool {
				failed := webs[0].MustRun(t, "members", "-status=failed")
				return strings.Contains(failed, "n3") && strings.Contains(failed, "n4")
			})
			webs[0].MustRun(t, "force-leave", "-prune", "n4")
			webs[0].MustRun(t, "force-leave", "-prune", "n5")
			local.MustStart(t)
			r.awaitList("n1 n2 n3 | lb n1 n2 n3!")
		})
	}
}

const oldKey, newKey = "MDEyMzQ1Njc4OWFiY2RlZg==", "ZmVkY2JhOTg3NjU0MzIxMA=="

// startEncryptedSite starts five servers and a load balancer, and waits until that lists them.
func startEncryptedSite(t *testing.T) (webs []*process.Agent, local *process.Agent, r *renderer) {
	c := process.NewCluster(t)
	webs = c.Start(5, process.Ours, portTag, "-encrypt="+oldKey)
	for _, web := range webs {
		serve(t, web)
	}
	local = c.Start(1, process.Ours, "-node=lb", "-encrypt="+oldKey, "-retry-join="+webs[0].Bind)[0]
	r = startRenderer(t, local.RPC, t.TempDir(), "/", withTemplate(t, serversAndMembers))
	r.awaitList("n1 n2 n3 n4 n5 | lb n1 n2 n3 n4 n5")
	return webs, local, r
}

// lockOut switches the trusted agents to newKey.
func lockOut(t *testing.T, trusted []*process.Agent, excluded ...string) {
	for _, a := range trusted {
		expect := a.Command(t.Context(), "keys", "-expect=-")
		expect.Stdin = strings.NewReader(newKey)
		testutil.Require(t, expect.Run())
	}
	flags := []string{"-switch"}
	for _, name := range excluded {
		flags = append(flags, "-without="+name)
	}
	// The status is 1 without keyring files, because a restart would undo the switch.
	if r := trusted[0].Run(t, "keys", flags...); !strings.Contains(r.Stdout, "the switch is complete") {
		t.Fatalf("got %+v", r)
	}
}

func TestLoadBalancerThatMissedALockOutDropsItsServers(t *testing.T) {
	t.Parallel()
	webs, local, r := startEncryptedSite(t)
	local.Kill()
	lockOut(t, webs[:2], "lb", "n3", "n4", "n5")
	local.MustStart(t, "-encrypt="+newKey)
	r.awaitList("n1 n2 | lb n1 n2")
}

func TestLockOutRemovesMostServersAndSparesTheOthers(t *testing.T) {
	t.Parallel()
	webs, local, r := startEncryptedSite(t)
	lockOut(t, []*process.Agent{webs[0], webs[1], local}, "n3", "n4", "n5")
	r.awaitList("n1 n2 | lb n1 n2")
	r.awaitLog("is not listed: the member was locked out")

	// Trusted servers stay, although their agents go soon after the switch.
	webs[0].Kill()
	webs[1].Kill()
	r.await("both verdicts", func() bool {
		return strings.Count(r.log.String(), "is listed: the member has failed; the server's check is passing") >= 2
	})
	lists := r.reloads()
	if last := lists[len(lists)-1]; !strings.HasPrefix(last, "n1 n2 |") {
		t.Errorf("got the list %q, want n1 and n2", last)
	}
}

func TestServersFollowTheClusterInSpiteOfBadValues(t *testing.T) {
	t.Parallel()
	webs := process.NewCluster(t).Start(3, process.Ours, portTag)
	set := func(flags ...string) {
		// The status is 2 without snapshots, because a restart of all agents would lose the change.
		if result := webs[1].Run(t, "values", flags...); !strings.Contains(result.Stdout, "have the change") {
			t.Fatalf("got %+v", result)
		}
	}
	set("-set=host=db1", "-set=port=1")
	template := withTemplate(t, `{{range service "http"}}{{.Node}} {{end}}{{value "host" "old"}}:{{value "port"}}`)
	// In the arguments of startRenderer, -reload follows -out.
	rejectTypos := func(cmd *exec.Cmd) {
		for i, arg := range cmd.Args {
			if out, isOut := strings.CutPrefix(arg, "-out="); isOut {
				cmd.Args[i+1] = strings.Replace(cmd.Args[i+1], "-reload=", "-reload=! grep -q typo '"+out+"' && ", 1)
			}
		}
	}
	r := startRenderer(t, webs[0].RPC, t.TempDir(), "none", template, rejectTypos)
	r.awaitList("n1 n2 n3 db1:1")
	set("-set=host=db2,db3", "-set=port=2")
	r.awaitLog(`the template cannot use host="db2,db3", port="2"`)
	set("-set=host=typo")
	r.awaitLog(`the reload failed with host="typo", port="2"`)
	webs[2].MustRun(t, "tags", "-delete=port_http")
	r.awaitList("n1 n2 db1:1")
	set("-set=host=db2")
	r.awaitList("n1 n2 db2:2")
	for _, list := range r.reloads() {
		if !strings.HasSuffix(list, " db1:1") && !strings.HasSuffix(list, " db2:2") {
			t.Errorf("the program has loaded %q", list)
		}
	}
}
