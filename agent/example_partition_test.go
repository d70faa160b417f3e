package agent_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent"
	"serf/agent/agenttest"
)

// silencers runs the application of Example_state on five members. They need no network, and the
// clock is virtual. A tenth of all packets are lost.
type silencers struct {
	*agenttest.World
	t       *testing.T
	members [5]*Silences
}

func withSilencers(t *testing.T, test func(w *silencers)) {
	synctest.Test(t, func(t *testing.T) {
		w := &silencers{World: agenttest.Cluster(t, 0), t: t}
		w.Lose(0.1)
		w.start(0)
		for i := 1; i < len(w.members); i++ {
			w.start(i, w.Addr(0))
		}
		test(w)
	})
}

// start starts member i without any silences. If it is running, it crashes first.
func (w *silencers) start(i int, seeds ...string) {
	if w.members[i] != nil {
		w.members[i].agent.Shutdown()
	}
	s, err := NewSilences(w.t.Context(), w.Config(i), seeds)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { s.agent.Shutdown() })
	w.members[i] = s
}

// mute sets a silence on member i.
func (w *silencers) mute(i int, alert string, d time.Duration) {
	w.t.Helper()
	if err := w.members[i].Set(w.t.Context(), alert, time.Now().Add(d)); err != nil {
		w.t.Error(err)
	}
}

// want checks on which members an alert is muted: "xx..." stands for the first two.
func (w *silencers) want(alert, want string) {
	w.t.Helper()
	got := []byte(".....")
	for i, s := range w.members {
		if s.Muted(alert) {
			got[i] = 'x'
		}
	}
	if string(got) != want {
		w.t.Errorf("%.20s is muted on %s, want %s", alert, got, want)
	}
}

func TestSilencesAreMergedAfterPartition(t *testing.T) {
	withSilencers(t, func(w *silencers) {
		w.mute(4, "high load", time.Hour)
		w.Pass(2 * time.Second)
		w.want("high load", "xxxxx")

		w.Isolate(0, 1)
		w.Pass(time.Minute)
		w.mute(0, "disk full", time.Hour)
		w.mute(4, "high load", 0)
		w.Pass(2 * time.Second)
		w.start(0, w.Addr(1))
		w.start(4, w.Addr(3))
		w.want("disk full", "xx...")
		w.want("high load", "xx...")

		w.Isolate() // the partition ends
		w.Pass(5 * time.Minute)
		w.want("disk full", "xxxxx")
		w.want("high load", ".....")
	})
}

func TestSilencesArriveDuringRestarts(t *testing.T) {
	withSilencers(t, func(w *silencers) {
		const changes = 3000 // in 3 s
		for i := range changes {
			if i%1000 == 500 {
				w.start(2+i/1000, w.Addr(0))
			}
			w.mute(i%2, fmt.Sprint("alert ", i), time.Hour)
			w.mute(0, "flapping", time.Duration(i%2)*time.Hour)
			w.Pass(time.Millisecond)
		}
		w.Pass(2 * time.Second)
		w.want("flapping", "xxxxx")
		for i := range changes {
			w.want(fmt.Sprint("alert ", i), "xxxxx")
		}
	})
}

func TestSilenceWithALongNameArrivesWithTheState(t *testing.T) {
	withSilencers(t, func(w *silencers) {
		long := strings.Repeat("x", agent.BroadcastBytesMax)
		if err := w.members[0].Set(w.t.Context(), long, time.Now().Add(time.Hour)); !errors.Is(err, agent.ErrTooLarge) {
			w.t.Errorf("got %v, want %v", err, agent.ErrTooLarge)
		}
		w.Pass(5 * time.Minute)
		w.want(long, "xxxxx")
	})
}
