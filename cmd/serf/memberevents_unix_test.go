//go:build unix

package main

import (
	"os"
	"testing"

	"serf/sim/testutil"
)

func TestHandlerAndStreamSeeAJoinWithTagsAndAPrune(t *testing.T) {
	t.Parallel()
	hosts := t.TempDir()
	handler := `member-join,member-leave,member-failed=cd ` + hosts + `; cut -f 1 | while read -r name; do
		if [ "$SERF_EVENT" = member-join ]; then touch "$name"; else rm -f "$name"; fi; done`
	n1, n2 := startAgent(program{}, "n1", slowProbes, "-event-handler="+handler), startAgent(program{}, "n2")
	first, second := n1.awaitOutput(t, banner), n2.awaitOutput(t, banner)
	monitor := start(program{}, "monitor", "-rpc-addr="+first[2], "-format=json")
	t.Cleanup(func() {
		for _, c := range []*runningCommand{monitor, n1, n2} {
			c.stop()
			<-c.exited
		}
	})
	monitor.awaitOutput(t, "EventMemberJoin: n1") // it has subscribed to the events before the log
	serf := func(addr string, args ...string) {
		out, _, status := runOn(addr, false, args...)
		testutil.Want(t, out, status, 0)
	}
	isListed := func() bool {
		_, err := os.Stat(hosts + "/n2")
		return err == nil
	}

	serf(second[2], "join", first[1])
	serf(second[2], "tags", "-set", "app=1")
	monitor.awaitOutput(t, `"member-join".*"n2"`)
	testutil.Eventually(t, "the handler has added n2", isListed)

	n2.stop()
	n1.awaitOutput(t, "EventMemberFailed: n2")
	serf(first[2], "force-leave", "-prune", "n2")
	// A member-leave lies between these only if the prune follows within a second. In package
	// handler, TestHandlerAndStreamSeeTheLeaveOfAPrune checks that in virtual time.
	monitor.awaitOutput(t, `(?s)"member-failed".*"member-reap"`)
	testutil.Eventually(t, "the handler has removed n2", func() bool { return !isListed() })
}
