package values_test

import (
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/valuetable"
	"serf/sim/testutil"
)

// summaries returns those of the recent changes of values on host i.
func (s *site) summaries(i int) (list []string) {
	for _, e := range s.hosts[i].agent.RecentEvents() {
		if e.Type == eventbus.ValueChanged {
			list = append(list, string(e.Payload))
		}
	}
	return list
}

func (s *site) setAs(user, text string) {
	_, err := s.hosts[0].Store.Write(s.t.Context(), map[string]string{"x": text}, user)
	testutil.Require(s.t, err)
}

func TestOldValuesAreNotEventsAfterARestart(t *testing.T) {
	for _, pause := range []time.Duration{10 * time.Millisecond, time.Hour} {
		withSite(t, 2, func(s *site) {
			s.setAs("alice", "on")
			s.Pass(pause)
			s.crash(1)
			s.start(1)
			s.Pass(10 * time.Second)
			s.wantAll(map[string]string{"x": "on"})
			testutil.WantEqual(s.t, "events after the restart", s.summaries(1), nil)
			s.Pass(time.Minute)
			s.setAs("bob", "off")
			testutil.WantEqual(s.t, "events after a change", s.summaries(1), []string{`"off" by bob on n0`})
		}, withoutDisks)
	}
}

func TestMissedChangeSaysWhenItWasMade(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.setAs("alice", "on")
		s.crash(1)
		s.Pass(time.Minute)
		s.setAs("bob", "off")
		changes, err := s.hosts[0].Changes(s.t.Context(), valuetable.Query{})
		testutil.Require(s.t, err)
		s.Pass(10 * time.Second)
		s.start(1)
		s.Pass(time.Minute)
		madeAt := time.Unix(changes["x"].Time, 0).UTC().Format(time.RFC3339)
		testutil.WantEqual(s.t, "events", s.summaries(1), []string{`"off" by bob on n0 (changed earlier, at ` + madeAt + ")"})
	})
}

func TestMissedFirstValueIsAnEventWithASnapshot(t *testing.T) {
	withSite(t, 3, func(s *site) {
		s.crash(1)
		s.Pass(time.Minute)
		s.setAs("alice", "on")
		s.Pass(10 * time.Second)
		s.start(1)
		s.Pass(time.Minute)
		const want = `"on" by alice on n0 (changed earlier, at `
		if got := s.summaries(1); len(got) != 1 || !strings.HasPrefix(got[0], want) {
			s.t.Errorf("got the events %q, want one that begins with %q", got, want)
		}
	})
}

func TestSummaryMarksATruncatedText(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.setAs("alice", strings.Repeat("é", 81))
		testutil.WantEqual(s.t, "events", s.summaries(1), []string{`"` + strings.Repeat("é", 80) + `"… by alice on n0`})
	})
}
