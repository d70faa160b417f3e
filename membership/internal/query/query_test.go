package query

import (
	"math/rand/v2"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/persist"
	"serf/membership/internal/roster"
	"serf/membership/internal/spread"
	"serf/sim/testutil/membertest"
	"serf/swim"
)

var start = membertest.Start

type detector struct{ Detector }

func (detector) ExpeditePushPulls(int) {}

// newService returns the Service of the member self, which knows n1.
func newService(t *testing.T) (*Service, *membertest.Network) {
	e := env.New("self", membertest.Addr(1), start, rand.New(rand.NewPCG(1, 2)), nil)
	table := roster.New(&env.Settings{MembersMax: 100}, &e, nil)
	n := new(membertest.Network)
	gossip := spread.New(&env.Settings{MessageMax: 1400, PacketBytesMax: 1400, MaxQueueDepth: 1000}, &e, n, &table)
	table.OnJoin(0, &swim.Info{Name: "n1", Addr: membertest.Addr(2)})
	cfg, recorder := &env.Settings{Queries: eventbus.DefaultQuery()}, persist.New(&e, false)
	cfg.Queries.Name, cfg.Queries.Source = e.Name(), e.Addr()
	qs, err := New(cfg, &e, detector{}, &table, &gossip, nil, &recorder)
	if err != nil {
		t.Fatal(err)
	}
	return qs, n
}

func TestVoteNeedsMajorityForOtherAddress(t *testing.T) {
	vote := func(i byte) []byte {
		return eventbus.AppendVote(nil, &eventbus.Member{Name: "self", Addr: membertest.Addr(i)})
	}
	unknown := eventbus.AppendVote(nil, nil)
	for _, tt := range []struct {
		what    string
		answers [][]byte
		lost    bool
	}{
		{"silence", nil, false},
		{"one against", [][]byte{vote(2)}, false},
		{"two against", [][]byte{vote(2), vote(2)}, true},
		{"a tie", [][]byte{vote(1), vote(2)}, false},
		{"two to one against", [][]byte{vote(1), vote(2), vote(2)}, true},
		{"two to one for", [][]byte{vote(1), vote(1), vote(2)}, false},
		{"ignorance", [][]byte{unknown, unknown, unknown}, false},
		{"one against, two ignorant", [][]byte{vote(2), unknown, unknown}, false},
		{"garbage", [][]byte{{}, {6}, {5, 0xc0}, {6, 0xc1}}, false},
		{"two against, and garbage", [][]byte{vote(2), vote(2), {}, {6}}, true},
	} {
		var v votes
		for _, payload := range tt.answers {
			v.add(payload, membertest.Addr(1))
		}
		if v.lost() != tt.lost {
			t.Errorf("%s: lost %v, want %v", tt.what, v.lost(), tt.lost)
		}
	}
}

func TestResponsesToClaimantsAreLimited(t *testing.T) {
	qs, n := newService(t)
	for i := range 100 {
		m := eventbus.QueryMessage{LTime: uint64(100 + i), ID: 1, Addr: []byte{192, 0, 2, 1}, Port: 1, SourceNode: []byte("n1"),
			Timeout: time.Second, Name: []byte(eventbus.QueryConflict), Payload: []byte("n1")}
		qs.OnMessage(start, eventbus.AppendQuery(nil, &m))
	}
	qs.gossip.Flush(start.Add(time.Second))
	if len(n.Packets) != nonMemberVotesMax {
		t.Errorf("%d responses to a non-member, want %d", len(n.Packets), nonMemberVotesMax)
	}
}

// Other members need some minutes to notice that no agent is left at the other address. Only after
// that do lost votes show that they can reach one.
func TestVotesAreLostToSilentClaimantAfterMinutes(t *testing.T) {
	qs, _ := newService(t)
	lostAfter := func(now time.Time, pause time.Duration) time.Duration {
		for begin := now; now.Sub(begin) < time.Hour; now = now.Add(pause) {
			qs.conflict.claimant = membertest.Addr(9)
			qs.onVoteResult(now, &votes{answers: 3, others: 3})
			if qs.conflict.nameLost {
				return now.Sub(begin)
			}
			qs.FireVote(now)
		}
		return 0
	}
	if got := lostAfter(start, 3*time.Minute); got != 0 {
		t.Errorf("rare conflicts: the name was lost after %v", got)
	}
	if got := lostAfter(start.Add(2*time.Hour), voteInterval); got != silentVotesTime {
		t.Errorf("the name was lost after %v, want %v", got, silentVotesTime)
	}
}
