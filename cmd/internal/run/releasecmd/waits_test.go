package releasecmd

import (
	"testing"
	"testing/synctest"
	"time"

	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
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
		w.noteBusy("e", release.Result{Detail: "a is taking its turn"})
		questions := map[string]string{"x": "its reply", "y": "its disk"}
		after(0, questions)
		after(5*time.Second, map[string]string{"x": "its reply"})
		w.noteReply("b", &wire.Reply{State: wire.StateChecking, Detail: "status 503"})
		w.end("d")
		w.noteStart("d")
		w.noteStart("e")
		after(5*time.Second, questions,
			"x: after 10 s, still waiting for its reply", "a, c: after 10 s, still waiting for their script",
			"e: after 10 s, still waiting for its turn: a is taking its turn")
		w.endTurns()
		after(5*time.Second, questions,
			"b: after 10 s, still waiting for its check to pass: status 503", "d: after 10 s, still waiting for its reply")
		after(55*time.Second, questions,
			"y: after 60 s, still waiting for its disk", "x: after 70 s, still waiting for its reply",
			"a, c: after 70 s, still waiting for their script")
	})
}

func TestRepeatedNoteNamesTheScriptsThatMayHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWaits(0)
		server := func(status, version string) wire.Member {
			return wire.Member{Status: status, Tags: map[string]string{"down_http": "80", "deploying_http": "release", "release_http": version}}
		}
		list := map[string]wire.Member{
			"hung": server("alive", "unfinished"), "checking": server("alive", "unfinished"),
			"draining": server("alive", "v1"), "failed": server("failed", "unfinished"),
			"keeps turn": {Status: "alive", Tags: map[string]string{"down_http": "80", "release_http": "unfinished"}},
		}
		after := func(d time.Duration, want ...string) {
			t.Helper()
			time.Sleep(d)
			w.setMembers(time.Now(), list, "http")
			w.notes(time.Now(), map[string]string{"silent": "its reply"})
			testutil.WantEqual(t, "the stalled servers", w.takeStalled(), want)
		}
		w.noteBusy("waiting", release.Result{Detail: "hung is taking its turn"})
		w.noteReply("script", &wire.Reply{State: wire.StateRunning})
		w.noteReply("revert", &wire.Reply{State: wire.StateChecking, Reverts: true})
		w.noteReply("checking", &wire.Reply{State: wire.StateChecking})
		after(0)
		after(longWait)
		list["just begun"] = server("alive", "unfinished")
		after(waitInterval, "hung", "revert", "script")
		after(time.Second)
		w.endTurns()
		after(waitInterval, "revert", "script")
	})
}
