package verdict

import (
	"fmt"
	"strings"
	"testing"

	"serf/agent"
	"serf/membership"
	"serf/sim/testutil"
)

// viewOf returns a view with one member for each text, which is a status followed by tags.
func viewOf(texts ...string) agent.RatedView {
	statuses := map[string]agent.Status{"alive": agent.StatusAlive, "left": agent.StatusLeft, "failed": agent.StatusFailed}
	view := &membership.View{State: membership.StateAlive}
	for i, text := range texts {
		fields := strings.Fields(text)
		m := &agent.Member{Name: fmt.Sprint("n", i), Status: statuses[fields[0]], Tags: make(map[string]string)}
		for _, tag := range fields[1:] {
			key, value, _ := strings.Cut(tag, "=")
			m.Tags[key] = value
		}
		view.Members = append(view.Members, m)
	}
	return agent.RatedView{View: view, Quality: agent.ViewJoined}
}

const up, installing = "alive port_http=80 release_http=", "alive port_http=80 release_http=unfinished installing_http=v2"

func TestVerdictNamesTheReleaseInProgress(t *testing.T) {
	for want, members := range map[string][]string{
		"All 3 members are alive, and http v2 is being released: 1 of 3 servers has it.": {up + "v2", installing, up + "v1", "left port_http=80"},
		"Both members are alive, and http v2 is being released: 0 of 2 servers have it.": {installing, installing},
		"Both members are alive, and http v2 is being released: 0 of 1 server has it.":   {"alive", installing},
		"Both members are alive, and http v2 is not committed: 1 of 2 servers has it.":   {up + "v2 uncommitted_http=installed", up + "v1"},
		"Both members are alive.": {up + "v2 uncommitted_http=3", "alive port_http=80 uncommitted_http=installed"},
		"This agent is the only member of the cluster. No alive member offers http.": {"alive", "left port_http=80"},
	} {
		testutil.Want(t, "text", Of(viewOf(members...)).Text, want)
	}
}

func TestOnlyAServiceWithoutOtherServersIsAbandoned(t *testing.T) {
	for other, want := range map[string]bool{
		"alive": true, "alive port_db=1": true, "left down_http=80": true,
		"alive port_http=80": false, "alive down_http=80": false, "failed port_http=80": false,
	} {
		services := Services(viewOf("left port_http=80", other).Members)
		testutil.Want(t, other, len(services) == 1 && services[0].IsAbandoned(), want)
	}
}

func TestUndoIsReportedOnlyWithoutAFailedServer(t *testing.T) {
	const undone, failed = up + "v1 undone_http=v2", up + "v1 failed_http=v2"
	for _, tt := range []struct {
		members        []string
		failed, undone int
	}{
		{[]string{undone, undone, failed}, 1, 0},
		{[]string{undone, undone, up + "v1"}, 0, 1},
		{[]string{up + "v1", "failed port_http=80 release_http=v1 failed_http=v2"}, 1, 0},
		{[]string{"alive port_http=80 failed_http=3"}, 0, 0}, // a tag of the user
	} {
		s := Services(viewOf(tt.members...).Members)[0]
		testutil.Want(t, fmt.Sprint(tt.members), [2]int{len(s.Failed), len(s.Undone)}, [2]int{tt.failed, tt.undone})
	}
}
