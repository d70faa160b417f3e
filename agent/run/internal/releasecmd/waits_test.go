package releasecmd

import (
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/internal/release"
	"serf/agent/run/internal/wire"
	"serf/sim/testutil"
)

func TestEachWaitIsNotedByItsOwnAgeAndReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWaits(0)
		after := func(d time.Duration, awaited map[string]string, want ...string) {
			t.Helper()
			time.Sleep(d)
			testutil.WantEqual(t, "the notes", w.notes(time.Now(), awaited), want)
		}
		for _, server := range []string{"a", "b", "c", "d"} {
			w.noteReply(server, &wire.Reply{State: wire.StateRunning})
		}
		w.noteBusy("e", release.Result{Detail: "a has the turn"})
		questions := map[string]string{"x": "its reply", "y": "its disk"}
		after(0, questions)
		after(5*time.Second, map[string]string{"x": "its reply"})
		w.noteReply("b", &wire.Reply{State: wire.StateChecking, Detail: "status 503"})
		w.end("d")
		w.noteStart("d")
		w.noteStart("e")
		after(5*time.Second, questions,
			"x: after 10 s, still waiting for its reply", "a, c: after 10 s, still waiting for its script",
			"e: after 10 s, still waiting for its turn: a has the turn")
		w.endTurns()
		after(5*time.Second, questions,
			"b: after 10 s, still waiting for its check to pass: status 503", "d: after 10 s, still waiting for its reply")
		after(55*time.Second, questions,
			"y: after 60 s, still waiting for its disk", "x: after 70 s, still waiting for its reply",
			"a, c: after 70 s, still waiting for its script")
	})
}
