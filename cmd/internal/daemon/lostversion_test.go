package daemon

import (
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/doctor"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/wire"
	"serf/sim/testutil"
)

func TestNewServerWithoutAnotherIsToldToRelease(t *testing.T) {
	const (
		lost   = "no server knows the wanted version of http"
		down   = ", so this server has not installed any, and is reported as down: status 502"
		remedy = " => release again with serf release -service=http VERSION"
		alone  = " => release again with serf release -service=http -min-up=0 VERSION"
		blamed = "http is reported as down: status 502 => fix the service or its check"
	)
	server := func(name string, status agent.Status, version string) *agent.Member {
		return &agent.Member{Name: name, Status: status, Tags: map[string]string{"port_http": "80", "release_http": version}}
	}
	dead := server("web1", agent.StatusFailed, "v1")
	local := server("new", agent.StatusAlive, "v1")
	empty := check.Status{Name: "http", Reason: "status 502"}
	serving := check.Status{Name: "http", Up: true, PassedAt: time.Now()}
	crashed := check.Status{Name: "http", Reason: "status 502", PassedAt: time.Now()}
	for name, c := range map[string]struct {
		service check.Status
		wanted  string
		others  []*agent.Member
		quality agent.ViewQuality
		want    string
	}{
		"the old server has failed":  {service: empty, others: []*agent.Member{dead}, want: lost + " (web1 last had v1)" + down + alone},
		"the old server was pruned":  {service: empty, want: lost + down + alone},
		"the image has some version": {service: serving, others: []*agent.Member{dead}, want: lost + " (web1 last had v1)" + remedy},
		"the old servers differ": {
			service: empty, want: lost + " (web1 last had v1, web3 last had v2)" + down + alone,
			others: []*agent.Member{
				dead, server("web2", agent.StatusLeft, "v1"), server("web3", agent.StatusLeft, "v2"),
				server("web4", agent.StatusFailed, "unfinished"), server("web5", agent.StatusFailed, "\x1b"),
			},
		},
		"two new servers":              {service: empty, others: []*agent.Member{server("web2", agent.StatusAlive, ""), server("web3", agent.StatusAlive, "")}, want: lost + down + remedy},
		"its own tag was copied":       {service: empty, others: []*agent.Member{local}, want: lost + down + alone},
		"another server is alive":      {service: empty, others: []*agent.Member{dead, server("web2", agent.StatusAlive, "v1")}, want: blamed},
		"the agent has not joined":     {service: empty, quality: agent.ViewJoining, want: blamed},
		"it knows the version":         {service: empty, wanted: "v1", others: []*agent.Member{dead}, want: blamed},
		"a site without releases":      {service: serving},
		"a crash without any releases": {service: crashed, want: blamed},
	} {
		view := agent.RatedView{View: &agent.View{Local: local, Members: c.others}, Quality: c.quality}
		var warnings []string
		for _, f := range serverChecks([]check.Status{c.service}, []wire.ReleaseStatus{{Service: "http", Wanted: c.wanted}}, view) {
			if f.Result != doctor.OK {
				warnings = append(warnings, f.Text+" => "+f.Remedy)
			}
			testutil.Want(t, name+": the finding explains an outage", f.ExplainsOutage, strings.Contains(f.Text, down))
		}
		testutil.Want(t, name, strings.Join(warnings, "\n"), c.want)
	}
}
