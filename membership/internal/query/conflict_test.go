package query_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/sim/testutil"
)

func vote(host int) []byte {
	return eventbus.AppendVote(nil, &eventbus.Member{Name: "m0", Addr: parttest.Addr(host)})
}

func TestVoteStartsOnlyForTheLocalName(t *testing.T) {
	for _, tt := range []struct {
		what   string
		before func(scene)
		member int

		counters, effects string
	}{
		{"local name", func(scene) {}, 0, "Conflicts ConflictVotes", "log swim"},
		{"other name", func(scene) {}, 1, "Conflicts", "log swim"},
		{"disabled", func(s scene) { s.Settings.EnableNameConflictResolution = false }, 0, "Conflicts", "log swim"},
		{"leaving", func(s scene) { s.Env.SetState(env.Leaving) }, 0, "Conflicts", "log swim"},
		{"busy", func(scene) {}, 0, "Conflicts", "log swim, log dropped"},
		{"during a vote", func(s scene) { s.claim(0, 9, false) }, 0, "Conflicts", "log swim"},
		{"soon after a vote", func(s scene) { s.claim(0, 9, false); s.run(20 * time.Second) }, 0, "Conflicts", "log swim"},
		{"long after a vote", func(s scene) { s.claim(0, 9, false); s.run(time.Minute) }, 0, "Conflicts ConflictVotes", "log swim"},
		{"name is lost", func(s scene) {
			s.claim(0, 9, false)
			s.respond(vote(9), vote(9))
			s.qs.OnClaimantAck(s.Now, parttest.Addr(9))
			s.run(time.Minute)
		}, 0, "Conflicts", "log swim"},
	} {
		s := newScene(t, 3)
		tt.before(s)
		s.Forget()
		s.claim(tt.member, 9, tt.what == "busy")
		testutil.Want(t, tt.what+": counters", s.Counted(), tt.counters)
		testutil.Want(t, tt.what+": effects", s.Did(), tt.effects)
	}
}

func TestLostVoteNeedsAnAckOfTheClaimant(t *testing.T) {
	for host, want := range map[int]struct {
		lost              bool
		counters, effects string
	}{
		9: {lost: true, counters: "ConflictsLost", effects: "ping m0@9, log vote, name lost"},
		8: {effects: "ping m0@9, log vote, expedite 8"},
	} {
		s := newScene(t, 4)
		s.claim(0, 9, false)
		s.Forget()
		s.qs.OnClaimantAck(s.Now, parttest.Addr(9)) // too early
		s.respond(vote(9), vote(0), vote(9))
		s.qs.OnClaimantAck(s.Now, parttest.Addr(host))
		s.run(time.Second)
		what := fmt.Sprint("ack of ", host)
		testutil.Want(t, what+": counters", s.Counted(), want.counters)
		testutil.Want(t, what+": effects", s.Did(), want.effects)
		testutil.Want(t, what+": Votes", s.Notice.Votes, 3)
		testutil.Want(t, what+": VotesFor", s.Notice.VotesFor, 1)
		testutil.Want(t, what+": Lost", s.Notice.Lost, want.lost)
		testutil.Want(t, what+": Changed", s.Env.Changed(), want.lost)
	}
}

func TestOwnAddressEndsTheVoteWithoutAResult(t *testing.T) {
	for phase, effects := range map[string]string{"counting": "", "pinging": "ping m0@9"} {
		s := newScene(t, 3)
		s.claim(0, 9, false)
		s.Forget()
		if phase == "counting" {
			s.qs.NoteOwnAddr(parttest.Addr(9))
		}
		s.respond(vote(9), vote(9))
		if phase == "pinging" {
			s.qs.NoteOwnAddr(parttest.Addr(9))
		}
		s.qs.OnClaimantAck(s.Now, parttest.Addr(9))
		s.run(time.Second)
		testutil.Want(t, phase+": effects", s.Did(), effects)

		// A real conflict does not wait for voteInterval.
		s.Forget()
		s.claim(0, 8, false)
		testutil.Want(t, phase+": counters", s.Counted(), "Conflicts ConflictVotes")
	}
}

func TestSilentClaimantWinsAfterFiveMinutesOfVotes(t *testing.T) {
	for _, tt := range []struct {
		what     string
		interval time.Duration
		hosts    []int // of the claimants, in turn; 0 loses its vote
		lostAt   []time.Duration
	}{
		{"steady", time.Minute, []int{9}, []time.Duration{6 * time.Minute}},
		{"rare", 3 * time.Minute, []int{9}, nil},
		{"changing claimants", time.Minute, []int{9, 8}, nil},
		{"one vote is won", 35 * time.Second, []int{9, 9, 9, 9, 0}, nil},
	} {
		s := newScene(t, 3)
		for i := 0; i < 12 && len(s.Times("name lost")) == 0; i++ {
			host := tt.hosts[i%len(tt.hosts)]
			s.claim(0, max(host, 8), false)
			s.respond(vote(host), vote(host))
			s.run(tt.interval)
		}
		testutil.WantList(t, tt.what, s.Times("name lost"), tt.lostAt...)
	}
}

func TestOnlyAClaimantGetsVotesAtAnotherAddress(t *testing.T) {
	s := newScene(t, 3)
	for _, tt := range []struct {
		from, disputed string
		host           int
		want           string
	}{
		{"m1", "m1", 9, "packet @9"}, {"m1", "m1", 1, "packet @1"}, {"m2", "m1", 9, "log dropped"},
		{"m7", "m7", 9, "log dropped"}, {"m0", "m0", 9, ""}, {"", "m1", 2, "packet @2"}, {"", "m1", 9, "log dropped"},
	} {
		s.receive(tt.from, tt.host, eventbus.QueryConflict, []byte(tt.disputed))
		testutil.Want(t, fmt.Sprint(tt), s.Did(), tt.want)
	}
	s.receive("m1", 9, eventbus.QueryListKeys, nil)
	testutil.Want(t, "other query of the claimant", s.Did(), "log key query, log key refused, log dropped")
}

func TestResponsesToNonMembersAreLimitedInEachInterval(t *testing.T) {
	s := newScene(t, 3)
	for range 3 {
		for range 20 {
			s.receive("x", 9, eventbus.QueryConflict, []byte("m1")) // does not claim the name
			s.receive("m1", 9, eventbus.QueryConflict, []byte("m1"))
		}
		testutil.Want(t, "responses", strings.Count(s.Did(), "packet @9"), 8)
		s.Wait(30 * time.Second)
	}
}
