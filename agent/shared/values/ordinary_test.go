package values_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"serf/agent"
	"serf/sim/testutil"
)

func withoutSnapshot(c *agent.Config) { c.SnapshotPath = "" }

// A script sets a value, and then tells all hosts to act on it.
func TestAllHostsHaveTheValueWhenTheWriteReturns(t *testing.T) {
	testutil.Slow(t)
	withSite(t, 60, func(s *site) {
		s.set(0, "first")
		s.Pass(time.Minute)
		s.Lose(0.02)
		stale := 0
		for i := range 20 {
			text := fmt.Sprint(i)
			s.set(i, text)
			for _, h := range s.hosts {
				if all, _, _ := h.Read(s.t.Context()); all["x"].Value != text {
					stale++
				}
			}
			s.Pass(5 * time.Second)
		}
		testutil.Want(s.t, "stale reads after 20 writes", stale, 0)
	}, withoutDisks)
}

// Three servers have snapshots, and the containers around them have none.
func TestFewDisksConfirmAWrite(t *testing.T) {
	testutil.Slow(t)
	withSite(t, 3, func(s *site) {
		for i := 3; i < 60; i++ {
			s.start(i, withoutSnapshot)
		}
		s.Pass(15 * time.Second)
		unconfirmed := 0
		for i := range 20 {
			if !s.set(3+i, fmt.Sprint(i)).Confirmed {
				unconfirmed++
			}
		}
		testutil.Want(s.t, "unconfirmed writes of 20", unconfirmed, 0)
	})
}

// The programs embed a member, and have never asked for values.
func TestProgramsThatUseNoValuesHaveNoPartInThem(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.start(1, withoutSnapshot, func(c *agent.Config) { c.OnStart = nil })
		r := s.set(0, "on")
		testutil.Want(s.t, "confirmed", r.Confirmed, true)
		testutil.WantList(s.t, "unsupported", r.Unsupported, "n1")
		s.start(2, func(c *agent.Config) { c.OnStart = nil })
		s.set(0, "off")
		s.Pass(time.Minute)
		if _, err := os.Stat(s.snapshot(2) + suffix); err == nil {
			s.t.Error("the program has a file with the values")
		}
	})
}

// The agents with values are among programs without them. One is cut off for a moment.
func TestMissedWriteIsRepairedAmongOtherPrograms(t *testing.T) {
	testutil.Slow(t)
	withSite(t, 2, func(s *site) {
		s.start(2)
		for i := 3; i < 40; i++ {
			s.start(i, withoutSnapshot, func(c *agent.Config) { c.OnStart = nil })
		}
		s.set(0, "first")
		var total time.Duration
		for i := range 10 {
			s.Pass(time.Minute)
			text := fmt.Sprint(i)
			s.Isolate(2)
			s.set(0, text)
			s.Isolate()
			began := time.Now()
			for all, _, _ := s.hosts[2].Read(s.t.Context()); all["x"].Value != text; all, _, _ = s.hosts[2].Read(s.t.Context()) {
				s.Pass(time.Second)
			}
			total += time.Since(began)
		}
		if total/10 > time.Minute {
			s.t.Errorf("the mean delay is %v, want at most a minute", total/10)
		}
	})
}
