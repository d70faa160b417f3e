//go:build real

package run

import (
	"fmt"
	"strings"
	"testing"

	"serf/sim/real/process"
)

// withAPI returns the flags for a second service, which is down while the file api.down exists.
func (s *site) withAPI() []string {
	return []string{"-tag=port_api=81", "-check=api=exec:test ! -e " + s.path("api.down")}
}

// addServer adds a server whose service http is down while the file NAME.down exists.
func (s *site) addServer(name string, args ...string) *process.Agent {
	return s.Add(process.Ours, s.signed(append([]string{"-node=" + name, "-tag=role=web", "-tag=port_http=80", "-check-interval=1s",
		"-check=http=exec:test ! -e " + s.path(name+".down")}, args...)...)...)
}

// awaitTags waits until the first agent lists all these tags for a member.
func (s *site) awaitTags(member string, tags ...string) {
	s.t.Helper()
	filters := []string{"-name=" + member}
	for _, tag := range tags {
		filters = append(filters, "-tag="+tag)
	}
	s.await(fmt.Sprint(member, " has ", tags), func() bool { return strings.Contains(s.Agents[0].MustRun(s.t, "members", filters...), member) })
}

func TestRunConcernsOnlyItsService(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Add(process.Ours, s.signed("-node=ci")...)
	s.addServer("web1", s.withAPI()...)
	s.addServer("web2", "-tag=drain_http=disk")
	s.Join(s.Agents...)
	s.AwaitAgreement()
	const deploy = "-service=http -batch=1 -drain=1ms -wait-healthy=1m -healthy-for=0 sh"
	_, _, wait := s.background(args(deploy, "[ $SERF_SELF_NAME = web2 ] || "+untilReleased)...)
	s.awaitStarts("web1 web2")
	s.awaitTags("web1", "down_http=80", "deploying_http=sh", "port_api=81")
	s.write("api.down", "")
	s.awaitTags("web1", "down_api=81")
	s.release()
	wait(0, `ok +web2 .*\nok +web1 .*`, `2 ok in .*`)
	s.awaitTags("web1", "port_http=80", "deploying_http=^$")
	s.wantStarts("web1 web2")

	s.run(0, args("-service=api -tag role=web sh"), `ok +web1 .*`, `1 ok in .*`)
	s.run(0, args("-service=http -tag port_http=80 -dry-run sh"), `2 ready in .*`)
	s.run(1, args("-service=api -node=web2 sh"), `Member "web2" does not match the other filters.`)
	s.run(1, args("-service=db sh"), `No member offers the service "db": none has the tag port_db.`)
}

func TestWorkerWithoutAPortHasAHealthGate(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.Start(1, process.Ours, s.signed("-tag=port_worker=1", "-tag=port_ssh=22", "-check=worker=exec:test ! -e "+s.path("n1.down"))...)
	s.run(0, args("-service=worker -wait-healthy=1m -healthy-for=0 sh"), `1 ok in .*`)
	s.run(2, args("-service=worker -wait-healthy=1s sh", breaks), `unhealthy +n1 .* check worker: .*`)
	s.run(1, args("-service=ssh -wait-healthy=1s sh"), `unsupported +n1 +no check for ssh for -wait-healthy`)
}

// Two of four servers are in maintenance, so half of those that work is one server.
func TestMaintenanceDoesNotEnlargeABatch(t *testing.T) {
	t.Parallel()
	s := newSite(t, process.NewCluster(t))
	s.addServer("web1", "-tag=drain_http=disk")
	s.addServer("web2", "-tag=drain_http=disk")
	s.addServer("web3")
	s.addServer("web4")
	s.Join(s.Agents...)
	s.AwaitAgreement()
	// The script fails if it overlaps with that of another server.
	s.run(0, args("-service=http -batch=50% -drain=1ms sh", "mkdir turn && sleep 1 && rmdir turn"), `4 ok in .*`)
}
