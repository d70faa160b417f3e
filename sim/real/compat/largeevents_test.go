//go:build real && linux

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

// largePayload does not fit into a packet.
var largePayload = strings.Repeat("0123456789", 900)

// startForLargeEvents starts a cluster with an agent of each program. Each agent appends the
// payload of an event to a file with the name of the agent and the event in the returned folder.
func startForLargeEvents(t *testing.T, programs ...string) (c *process.Cluster, dir string) {
	testutil.NeedPrograms(t, process.Theirs)
	c, dir = process.NewCluster(t), t.TempDir()
	config := filepath.Join(dir, "config.json")
	testutil.Require(t, os.WriteFile(config, []byte(`{"user_event_size_limit": 9216}`), 0o600))
	for _, program := range programs {
		// The profile has a push/pull every 15 s.
		c.Add(program, "-profile=local", "-config-file="+config,
			fmt.Sprintf(`-event-handler=user=cat >>'%s'/"$SERF_SELF_NAME-$SERF_USER_EVENT"`, dir))
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	return c, dir
}

// awaitLargeEvent waits until the handler of a has got the payload of an event exactly once.
func awaitLargeEvent(t *testing.T, dir string, a *process.Agent, event string) {
	t.Helper()
	process.Eventually(t, a.Path+" runs its handler for "+event, func() error {
		got, err := os.ReadFile(filepath.Join(dir, a.Node+"-"+event))
		if err == nil && string(got) != largePayload+"\n" {
			return fmt.Errorf("got %d bytes, want the payload and a newline", len(got))
		}
		return err
	})
}

// complaintAboutAMessage matches the log lines for a message that a member does not understand.
var complaintAboutAMessage = regexp.MustCompile(`(?im)^.*\[(WARN|ERR)\].*(message|intent|decod|malformed|too large).*$`)

func TestLargeEventsCrossAMixedCluster(t *testing.T) {
	t.Parallel()
	c, dir := startForLargeEvents(t, process.Ours, process.Ours, released, process.Theirs)
	c.Agents[0].MustRun(t, "event", "ours", largePayload)
	c.Agents[2].MustRun(t, "event", "released", largePayload)
	c.Agents[3].MustRun(t, "event", "theirs", largePayload)
	for _, a := range c.Agents {
		awaitLargeEvent(t, dir, a, "ours")
		awaitLargeEvent(t, dir, a, "released")
		awaitLargeEvent(t, dir, a, "theirs")
	}
	for _, a := range c.Agents {
		testutil.Want(t, a.Path+" logs", complaintAboutAMessage.FindString(a.Log()), "")
	}
}

// HashiCorp Serf does not download an offered event, so the leave must hand it over.
func TestLargeEventArrivesBeforeALeaveAmongOtherPrograms(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]string{"last release": released, "HashiCorp Serf": process.Theirs} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, dir := startForLargeEvents(t, process.Ours, program)
			c.Agents[0].MustRun(t, "event", "last", largePayload)
			c.Agents[0].MustRun(t, "leave")
			awaitLargeEvent(t, dir, c.Agents[1], "last")
			c.Agents[1].AwaitLog(t, "EventMemberLeave: "+c.Agents[0].Node)
		})
	}
}
