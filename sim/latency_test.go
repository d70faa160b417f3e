package sim

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// quickLAN has latencies as in one data centre.
var quickLAN = Network{LatencyMin: 100 * time.Microsecond, LatencyMax: 600 * time.Microsecond}

// withoutPushPulls returns an established cluster that spreads messages by gossip only.
func withoutPushPulls(t *testing.T, hosts int) *World {
	t.Helper()
	cfg := membership.DefaultLAN()
	cfg.Swim.PushPullInterval = 0
	w := newWorld(t, Options{Seed: 5, Hosts: hosts, Direct: true, Shared: true, Cluster: &cfg, Network: quickLAN})
	testutil.Require(t, w.Populate())
	w.Run(20 * time.Second)
	return w
}

// spread holds the times at which hosts received user events.
type spread struct {
	sent  map[string]time.Duration
	hosts map[string]int           // number of hosts by event
	last  map[string]time.Duration // from sending an event until the last host received it
}

// observeEvents records the arrival of the events that are sent with spread.send.
func observeEvents(w *World) spread {
	s := spread{make(map[string]time.Duration), make(map[string]int), make(map[string]time.Duration)}
	w.Observe = func(_ int, e *membership.Effect) {
		if e.Kind == membership.EffectEvent && e.Event.Type == eventbus.User {
			s.hosts[e.Event.Name]++
			s.last[e.Event.Name] = w.Now() - s.sent[e.Event.Name]
		}
	}
	return s
}

func (s *spread) send(t *testing.T, w *World, host int, name string, payload []byte) {
	s.sent[name] = w.Now()
	testutil.Require(t, w.Event(host, name, payload))
}

// sendEvents sends n events from different hosts at the given interval, and waits two seconds.
func sendEvents(t *testing.T, w *World, n int, interval time.Duration, before func(i int)) spread {
	s := observeEvents(w)
	for i := range n {
		if before != nil {
			before(i)
		}
		s.send(t, w, i%w.Hosts(), fmt.Sprint("event at ", w.Now()), []byte("payload"))
		w.Run(interval)
	}
	w.Run(2 * time.Second)
	return s
}

// delay returns the time within which the given share of events reached all n hosts.
func (s *spread) delay(n int, share float64) time.Duration {
	var list []time.Duration
	for name := range s.sent {
		if s.hosts[name] == n {
			list = append(list, s.last[name])
		} else {
			list = append(list, time.Hour)
		}
	}
	slices.Sort(list)
	return list[int(share*float64(len(list)-1))]
}

func TestEventsReachAllMembersWithinMilliseconds(t *testing.T) {
	testutil.Long(t)
	for _, c := range []struct {
		hosts    int
		interval time.Duration
		loss     float64
		share    float64 // of the events
	}{
		{60, time.Second, 0, 1},
		{60, time.Second, 0.05, 0.9},
		{60, time.Second, 0.2, 0.5},
		{60, 100 * time.Millisecond, 0, 1},
		{4, time.Second, 0, 1},
		{500, time.Second, 0, 1},
	} {
		w := withoutPushPulls(t, c.hosts)
		w.Network.Loss = c.loss
		s := sendEvents(t, w, 30, c.interval, nil)
		if got := s.delay(c.hosts, c.share); got > 10*time.Millisecond {
			t.Errorf("%d hosts, an event every %v, loss %v: %v %% of the events reach all hosts within %v, want at most 10 ms",
				c.hosts, c.interval, c.loss, 100*c.share, got)
		}
	}
}

func TestEventsReachMembersAfterAnOutage(t *testing.T) {
	w := withoutPushPulls(t, 60)
	s := sendEvents(t, w, 100, time.Second, func(i int) {
		for k := range 6 { // not the sender
			w.Suspend((i+9*k+5)%60, 300*time.Millisecond)
		}
	})
	missed := 0
	for _, hosts := range s.hosts {
		missed += 60 - hosts
	}
	if missed > 6 {
		t.Errorf("%d of 600 suspended hosts miss an event, want at most 1 %%", missed)
	}
}

func TestFrequentEventsSharePackets(t *testing.T) {
	w := withoutPushPulls(t, 60)
	before := w.Counts().Packets
	sendEvents(t, w, 200, 20*time.Millisecond, nil)
	if got := (w.Counts().Packets - before) / 60 / 200; got > 4 {
		t.Errorf("each member sends %d packets per event, want at most 4", got)
	}
}

func TestConsecutiveQueriesTakeMilliseconds(t *testing.T) {
	const queries = 60
	for _, named := range []bool{true, false} {
		w := withoutPushPulls(t, 60)
		w.Respond = func(int, string) []byte { return []byte("response") }
		p := membership.QueryParams{Name: "status", Ack: true}
		handled := map[int]int{}
		for i := range 60 {
			handled[i] = queries
		}
		if named {
			p.Nodes = []string{w.Name(7)}
			handled = map[int]int{7: queries}
		}
		got, ended := map[int]int{}, 0
		query := func() { testutil.Require(t, w.Query(3, p)) }
		w.Observe = func(host int, e *membership.Effect) {
			switch {
			case e.Kind == membership.EffectEvent && e.Event.Type == eventbus.Query:
				got[host]++
			case e.Kind == membership.EffectDone && host == 3:
				ended++
				if ended < queries {
					w.At(0, query)
				}
			}
		}
		query()
		each := 2 * time.Millisecond
		if !named {
			each = 50 * time.Millisecond // members forward 20 small packets a second
		}
		w.Run(queries * each)
		if ended != queries {
			t.Errorf("named %v: %d of %d queries have ended after %v for each", named, ended, queries, each)
		}
		w.Run(2 * time.Second)
		if fmt.Sprint(got) != fmt.Sprint(handled) {
			t.Errorf("named %v: queries handled by host: %v, want %v", named, got, handled)
		}
	}
}

func TestEndlessSeriesOfQueriesLeavesRoomForOthers(t *testing.T) {
	testutil.Long(t)
	w := withoutPushPulls(t, 20)
	w.Respond = func(int, string) []byte { return []byte("response") }
	series := func() { testutil.Require(t, w.Query(3, membership.QueryParams{Name: "series"})) }
	ended, received := 0, 0
	w.Observe = func(host int, e *membership.Effect) {
		switch {
		case e.Kind == membership.EffectEvent && e.Event.Type == eventbus.Query && e.Event.Name == "other":
			received++
		case e.Kind == membership.EffectDone && host == 3:
			ended++
			w.At(0, series)
		}
	}
	series()
	for i := range 10 {
		w.Run(time.Second)
		testutil.Require(t, w.Query(10+i, membership.QueryParams{Name: "other"}))
	}
	w.Run(time.Second)
	if received != 10*20 || ended < 200 { // forwarding limits a series to about 20 a second
		t.Errorf("%d of 200 other queries were received during a series of %d, want all during at least 200", received, ended)
	}
}

func TestLeaveReachesAllMembersWithinASecond(t *testing.T) {
	for _, loss := range []float64{0, 0.2} {
		w := withoutPushPulls(t, 60)
		w.Network.Loss = loss
		for i := range 5 {
			start, left := w.Now(), 0
			w.Observe = func(_ int, e *membership.Effect) {
				if e.Kind != membership.EffectNotice || e.Notice.Kind != membership.NoticeMember ||
					e.Notice.Member.Name != w.Name(i) {
					return
				}
				if e.Notice.Type != eventbus.MemberLeave {
					t.Errorf("loss %v: host %d received %v instead of a leave", loss, i, e.Notice.Type)
				}
				if w.Now()-start <= time.Second {
					left++
				}
			}
			testutil.Require(t, w.LeaveThen(i, func(*membership.Done) { w.At(0, func() { w.Crash(i) }) }))
			w.Run(10 * time.Second)
			if want := 60 - i; (left < want && loss == 0) || left < want-2 {
				t.Errorf("loss %v: %d of %d members received the leave of host %d within a second", loss, left, want, i)
			}
		}
	}
}
