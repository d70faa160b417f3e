package roster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/snapshot"
	"serf/sim/testutil"
)

// restarted returns a member that knows m1, and whose snapshot also has m5 as alive, m6 as failed
// since the given time, and m7 as left.
func restarted(members int, failedAgo time.Duration) *parttest.Parts {
	start := parttest.New(1).Now
	p := parttest.New(members, func(c *env.Settings) {
		c.ReconnectTimeout, c.TombstoneTimeout = 24*time.Hour, 24*time.Hour
		c.Recovered = &snapshot.Recovered{
			Alive:  []snapshot.JoinTarget{parttest.Target(0), parttest.Target(5)},
			Failed: []snapshot.JoinTarget{parttest.Target(6)},
			Gone:   []snapshot.JoinTarget{parttest.Target(7)},
			About:  map[string]snapshot.About{"m6": {Since: start.Add(-failedAgo).Unix()}},
		}
	})
	p.BeginWatch()
	return p
}

func remembered(p *parttest.Parts) string {
	var words []string
	for _, m := range p.Table.Memory().Absent().Remembered {
		words = append(words, fmt.Sprint(m.Name, " ", m.Status))
	}
	return strings.Join(words, ", ")
}

func TestIntentsChangeRememberedMembersWithoutEvents(t *testing.T) {
	p := restarted(2, time.Hour)
	testutil.Want(t, "at first", remembered(p), "m5 failed, m6 failed, m7 left")
	p.Table.OnLeaveIntent(0, 4, "m5", false)
	p.Table.OnJoinIntent(0, 3, "m5")
	p.Table.OnLeaveIntent(0, 4, "m6", true)
	p.Table.OnJoinIntent(0, 4, "m7")
	testutil.Want(t, "after intents", remembered(p), "m5 left, m7 failed")
	changes, _ := p.Table.TakeChanges()
	testutil.Want(t, "events", len(changes), 0)
	p.Join(5, 5)
	testutil.Want(t, "after a return", remembered(p), "m7 failed")
}

func TestSuccessorDoesNotReplaceAMemberSeenToFail(t *testing.T) {
	for _, failedAgo := range []time.Duration{time.Hour, -time.Hour} { // the clock was set back
		p := restarted(2, failedAgo)
		p.Join(8, 5)
		p.Join(9, 6)
		testutil.Want(t, fmt.Sprint("failed ", failedAgo, " ago"), remembered(p), "m6 failed, m7 left")
	}
}

func TestExpiredMemberIsContactedInTheFirstHourAndWhileAlone(t *testing.T) {
	for _, tt := range []struct {
		members int
		after   time.Duration
		want    bool
	}{{2, 59 * time.Minute, true}, {2, 61 * time.Minute, false}, {1, 100 * time.Hour, true}} {
		p := restarted(tt.members, 7*24*time.Hour)
		p.Table.Arm(0)
		p.Table.Fire(int64(tt.after), nil)
		testutil.Want(t, fmt.Sprint(tt), p.Table.Memory().IsLost("m6"), tt.want)
	}
}

func TestRememberedMembersExpireFromTheirDeparture(t *testing.T) {
	const all, younger = "m5 failed, m6 failed, m7 left", "m5 failed, m7 left"
	for _, tt := range []struct {
		members          int
		failedAgo, after time.Duration
		want             string
	}{
		{2, 20 * time.Hour, 3 * time.Hour, all},
		{2, 20 * time.Hour, 5 * time.Hour, younger},
		{2, 7 * 24 * time.Hour, time.Minute, younger},
		{2, -time.Hour, 23 * time.Hour, all}, // the clock was set back
		{2, time.Hour, 25 * time.Hour, ""},
	} {
		p := restarted(tt.members, tt.failedAgo)
		p.Table.Arm(0)
		p.Table.Fire(int64(tt.after), nil)
		testutil.Want(t, fmt.Sprint(tt), remembered(p), tt.want)
	}
}

func TestRefutedPruneIsCompletedInEitherOrder(t *testing.T) {
	refute := func(p *parttest.Parts) { p.Table.OnJoinIntent(0, 6, "m1") }
	prune := func(ltime uint64) func(*parttest.Parts) {
		return func(p *parttest.Parts) { p.Table.OnLeaveIntent(0, ltime, "m1", true) }
	}
	wait := func(p *parttest.Parts) { p.Wait(3 * time.Minute) }
	for name, tt := range map[string]struct {
		steps  []func(*parttest.Parts)
		isKept bool
	}{
		"in order":            {[]func(*parttest.Parts){prune(5), refute}, false},
		"overtaken":           {[]func(*parttest.Parts){refute, prune(5)}, false},
		"of a former run":     {[]func(*parttest.Parts){refute, prune(2)}, true},
		"three minutes later": {[]func(*parttest.Parts){refute, prune(5), wait, prune(5)}, true},
	} {
		p := parttest.New(3)
		p.Table.OnJoinIntent(0, 3, "m1")
		for _, step := range tt.steps {
			step(p)
		}
		p.Depart(1, false)
		testutil.Want(t, name, p.Table.Member("m1") != nil, tt.isKept)
	}
}

func TestOvertakenPruneIsRelayedOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		joins       []uint64 // before the prune, which has the time 5
		after       time.Duration
		isHashiCorp bool
		want        int
	}{
		"overtaken":                     {joins: []uint64{3, 6}, want: 1},
		"overtaken twice":               {joins: []uint64{3, 4, 6}, want: 1},
		"in order":                      {joins: []uint64{3}, want: 1},
		"of a former run":               {joins: []uint64{6, 7}},
		"of a host that has come back":  {joins: []uint64{6}},
		"of a seed, which never joined": {joins: []uint64{6}, after: time.Minute, want: 1},
		"as HashiCorp Serf":             {joins: []uint64{3, 6}, isHashiCorp: true},
	} {
		p := parttest.New(3, func(c *env.Settings) { c.HashiCorp = tt.isHashiCorp })
		p.Wait(tt.after)
		for _, ltime := range tt.joins {
			p.Table.OnJoinIntent(p.At(), ltime, "m1")
		}
		relays := 0
		for i := range uint64(4) {
			if relay, _ := p.Table.OnLeaveIntent(p.At(), 5, "m1", true); relay {
				relays++
			}
			p.Table.OnJoinIntent(p.At(), 10+i, "m1")
		}
		testutil.Want(t, name, relays, tt.want)
	}
}
