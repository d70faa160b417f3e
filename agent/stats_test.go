package agent

import (
	"fmt"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim"
)

// The others have not probed the failed member successfully before.
func TestEarlyFailureReachesNoLimit(t *testing.T) {
	for _, n := range []int{3, 5, 12} {
		withWorld(t, func(t *testing.T, w *world) {
			agents := w.cluster(n)
			w.isolate(n, true)
			w.pass(time.Minute)
			for _, a := range agents[:n-1] {
				if got := countLines(a.log, "limits reached"); got != 0 {
					t.Errorf("%d members: %s logged %d lines about limits", n, a.Name(), got)
				}
			}
		})
	}
}

func TestReachedLimitsAreLoggedOncePerInterval(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.cluster(2)[0]
		w.pass(15 * time.Second)
		outsider := w.endpoint(9)
		flood := func(ltime uint64, events int) {
			for i := range events {
				m := eventbus.UserMessage{LTime: ltime, Name: fmt.Append(nil, "e", i), Payload: make([]byte, 8000)}
				w.packet(outsider, 1, append([]byte{byte(swim.TypeUser)}, eventbus.AppendUser(nil, &m)...))
			}
		}
		full := eventbus.DefaultUser().RememberedBytesMax / 8000
		for i := range full / 100 {
			flood(uint64(20+i), 100)
			w.pass(10 * time.Millisecond)
		}
		for i := range 20 {
			flood(uint64(1000+i), 20) // few enough for the log, which has a line for each
			w.pass(time.Second)
		}
		w.pass(11 * time.Second)
		const line = "[WARN] agent: limits reached: events_forgotten "
		if n := countLines(a.log, line); n < 2 || n > 4 {
			t.Errorf("%d lines about a limit that was reached for 20 s, want one in 10", n)
		}
		if got, _ := strconv.Atoi(a.Stats()["trouble"]["events_forgotten"]); got < 300 || got > 500 {
			t.Errorf("events_forgotten = %d, want about 400", got)
		}
		before := countLines(a.log, line)
		w.pass(time.Minute)
		if n := countLines(a.log, line); n != before {
			t.Errorf("%d more lines although no limit was reached", n-before)
		}
	})
}

func TestMalformedTagsAreLoggedAndCounted(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a, peer := w.cluster(1)[0], w.endpoint(9)
		w.packet(peer, 1, swim.AppendAlive(nil, &swim.AliveMessage{Incarnation: 1, Node: []byte("odd\n"),
			Addr: netip.MustParseAddrPort("10.0.0.9:7946"), Meta: []byte{0xff, 0x85, 0x01}, Versions: []byte{1, 5, 2, 2, 5, 4}}))
		w.pass(100 * time.Millisecond)
		if got := a.Stats()["trouble"]["tags_malformed"]; got != "1" || len(a.Members()) != 2 {
			t.Errorf("tags_malformed = %q with %d members, want 1 with 2", got, len(a.Members()))
		}
		if n := countLines(a.log, `[WARN] serf: ignored message: tags of member "odd\n": `); n != 1 {
			t.Errorf("%d log lines name the member, want 1", n)
		}
	})
}

func TestOnlyRecentForgottenEventsCauseAWarning(t *testing.T) {
	for age, warns := range map[time.Duration]bool{59 * time.Minute: true, 61 * time.Minute: false} {
		withWorld(t, func(t *testing.T, w *world) {
			a, outsider := w.cluster(2)[0], w.endpoint(9)
			w.pass(15 * time.Second)
			send := func(first, last uint64) {
				for ltime := first; ltime <= last; ltime++ {
					m := eventbus.UserMessage{LTime: ltime, Name: []byte("e"), Payload: make([]byte, 9000)}
					w.packet(outsider, 1, eventbus.AppendUser([]byte{byte(swim.TypeUser)}, &m))
					w.pass(time.Millisecond)
				}
			}
			send(1, 200)
			w.pass(age)
			send(201, 1250)
			w.pass(2 * limitLogInterval)
			testutil.Want(t, "events are counted", a.Stats()["trouble"]["events_forgotten"] != "", true)
			testutil.Want(t, fmt.Sprint("log warns after ", age), countLines(a.log, "events_forgotten") > 0, warns)
			testutil.Want(t, fmt.Sprint("doctor warns after ", age), len(a.ReachedLimits().Names) > 0, warns)
		})
	}
}
