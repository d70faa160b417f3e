package values_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"serf/agent"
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

func TestFirstValueIsAnEventIfTheWritersClockIsBehind(t *testing.T) {
	withSite(t, 1, func(s *site) {
		s.noUse = true // a handler would compare the tables, and find that there are no values
		s.start(1)
		s.Pass(100 * time.Millisecond)
		testutil.Require(s.t, s.hosts[0].WriteBehind(map[string]string{"x": "on"}, "alice", 500*time.Millisecond))
		s.Pass(time.Minute)
		testutil.WantEqual(s.t, "events", s.summaries(1), []string{`"on" by alice on n0`})
	}, withoutDisks)
}

func TestOldValuesAreNotEventsIfAPeerSendsThem(t *testing.T) {
	for name, c := range map[string]struct {
		send func(*site)
		want []string
	}{
		"with a comparison": {send: func(s *site) {
			_, err := s.hosts[0].Changes(s.t.Context(), valuetable.Query{Strict: true})
			testutil.Require(s.t, err)
		}},
		"with a write": {want: []string{`"new" by bob on n0`}, send: func(s *site) {
			testutil.Require(s.t, s.hosts[0].WriteBehind(map[string]string{"y": "new"}, "bob", 500*time.Millisecond))
		}},
	} {
		withSite(t, 2, func(s *site) {
			s.setAs("alice", "on")
			s.Pass(time.Minute)
			s.noUse = true
			s.start(2, func(c *agent.Config) { c.Seeds, c.Transport = nil, cannotDial{c.Transport} })
			_, err := s.hosts[0].agent.Join(s.t.Context(), []string{s.Addr(2)}, false)
			testutil.Require(s.t, err)
			s.Pass(100 * time.Millisecond)
			testutil.Want(s.t, name+": entries before", len(s.hosts[2].Replica().Table.Entries), 0)
			c.send(s)
			s.Pass(time.Second)
			testutil.Want(s.t, name+": the old value", s.hosts[2].Replica().Table.Entries["x"].Text, "on")
			testutil.WantEqual(s.t, name+": events", s.summaries(2), c.want)
		}, withoutDisks)
	}
}

// n3 begins its comparison without values, gets them from n0, and then passes them on to n2.
func TestOldValuesAreNotEventsIfAnotherNewHostPassesThemOn(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.setAs("alice", "on")
		s.Pass(time.Hour)
		s.noUse = true
		s.start(2, func(c *agent.Config) { c.Seeds, c.Transport = nil, cannotDial{c.Transport} })
		_, err := s.hosts[0].agent.Join(s.t.Context(), []string{s.Addr(2)}, false)
		testutil.Require(s.t, err)
		s.noUse = false
		s.start(3, func(c *agent.Config) {
			c.Seeds, c.Transport = []string{s.Addr(2)}, slowDial{c.Transport, s.Addr(2), 50 * time.Millisecond}
		})
		s.Pass(time.Second)
		testutil.Want(s.t, "the old value", s.hosts[2].Replica().Table.Entries["x"].Text, "on")
		testutil.WantEqual(s.t, "events", s.summaries(2), nil)
	}, withoutDisks)
}

// slowDial is the transport of a host whose streams to slow begin late, as after a lost segment.
type slowDial struct {
	agent.Transport
	slow  string
	delay time.Duration
}

func (d slowDial) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	if to.String() == d.slow {
		time.Sleep(d.delay)
	}
	return d.Transport.Dial(ctx, to)
}

// cannotDial is the transport of a host that accepts streams, but cannot fetch values.
type cannotDial struct{ agent.Transport }

func (cannotDial) Dial(context.Context, netip.AddrPort) (net.Conn, error) {
	return nil, errors.New("blocked by the firewall")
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
