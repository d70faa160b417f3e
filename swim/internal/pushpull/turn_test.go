package pushpull_test

import (
	"errors"
	"slices"
	"testing"

	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/stream"
)

// turns drives a Syncer as swim.Node does.
type turns struct {
	*parttest.Parts
	*pushpull.Syncer
	t     *testing.T
	ended map[effect.Exchange]error // without a transfer
}

func newTurns(t *testing.T) turns {
	p, sy := newSyncer(3)
	p.Streams = stream.NewDialer(stream.Config{ExchangesMax: 256, StreamTimeout: streamTimeout}, &p.Env)
	return turns{p, sy, t, make(map[effect.Exchange]error)}
}

// reply ends the present stream of each exchange with err.
func (s turns) reply(err error, exchanges ...effect.Exchange) {
	for _, x := range exchanges {
		if e, _ := s.Streams.Take(x); !s.Proceed(x, e, err) {
			s.PassTurn(x, err, func(x effect.Exchange, _ stream.Request, err error) { s.ended[x] = err })
		}
	}
}

// want checks which exchanges have dialled since the last call.
func (s turns) want(when string, transfers, pings []effect.Exchange) {
	s.t.Helper()
	var gotTransfers, gotPings []effect.Exchange
	for _, d := range s.Take(effect.Dial) {
		if d.State != nil {
			gotTransfers = append(gotTransfers, d.Exchange)
		} else {
			gotPings = append(gotPings, d.Exchange)
		}
	}
	if !slices.Equal(gotTransfers, transfers) || !slices.Equal(gotPings, pings) {
		s.t.Fatalf("%s: transfers %v and pings %v, want %v and %v", when, gotTransfers, gotPings, transfers, pings)
	}
}

func (s turns) join(member uint32) effect.Exchange { return s.Join(parttest.Info(member).Addr, "") }

func list(x ...effect.Exchange) []effect.Exchange { return x }

var (
	errHung = &stream.Error{Failure: stream.FailureNoReply, Err: errors.New("timeout")}
	errDead = &stream.Error{Failure: stream.FailureTimeout, Err: errors.New("timeout")}
)

func TestOneStateIsTransferredAtATime(t *testing.T) {
	s := newTurns(t)
	self, dead, again, first, second := s.Join(s.Env.Addr(), ""), s.join(7), s.join(7), s.join(8), s.join(9)
	s.want("at the start", list(self, dead), list(again, first, second))
	s.reply(nil, self, again, first, second)
	s.want("after the acks", list(first), nil)
	s.reply(nil, first)
	s.want("after the first transfer", list(second), nil)
	s.reply(nil, second)
	s.want("while its address has an unpinged transfer", nil, nil)
	s.reply(errHung, dead)
	s.want("after that", list(again), nil)
	s.reply(nil, again)
	testutil.Want(t, "transferring at the end", s.IsTransferring(), false)
}

func TestPeerThatAcksAndHangsFailsNoOtherJoin(t *testing.T) {
	s := newTurns(t)
	dead, hangs, hangsToo, good, silent := s.join(5), s.join(6), s.join(7), s.join(8), s.join(9)
	s.want("at the start", list(dead), list(hangs, hangsToo, good, silent))
	s.reply(nil, hangs, hangsToo, good)
	s.want("after the acks", list(hangs), nil)
	s.Wait(streamTimeout)
	s.reply(errDead, dead)
	s.reply(errHung, silent, hangs)
	s.want("after one timeout", list(hangsToo), nil)
	later, last := s.join(10), s.join(11)
	s.reply(nil, later, last)
	s.Take(effect.Dial)
	s.Wait(streamTimeout)
	s.reply(errHung, hangsToo)
	s.want("after two timeouts", list(later), list(good))
	s.reply(nil, good, later)
	s.want("after the second ack", list(good), nil)
}

func TestWaitingRejoinEndsIfItsMemberIsBack(t *testing.T) {
	s := newTurns(t)
	at := parttest.Info(1).Addr // of an alive member
	first := s.JoinSeed(parttest.Info(8).Addr, "")
	s.reply(nil, first)
	rejoin, seed, commanded := s.Rejoin(at, "m1"), s.JoinSeed(parttest.Info(2).Addr, ""), s.Join(at, "")
	s.reply(nil, rejoin, seed, commanded)
	s.Take(effect.Dial)
	s.reply(nil, first)
	s.want("after the first transfer", list(commanded), nil)
	for _, x := range list(rejoin, seed) {
		if err, ended := s.ended[x]; !ended || err != nil {
			t.Errorf("exchange %d: ended %v, error %v", x, ended, err)
		}
	}
}

func TestWaitingPushPullsAreBounded(t *testing.T) {
	s := newTurns(t)
	first := s.JoinSeed(parttest.Info(8).Addr, "")
	s.reply(nil, first)
	s.Take(effect.Dial)
	for range 3 {
		s.Start(parttest.Info(1))
		s.reply(nil, s.Take(effect.Dial)[0].Exchange)
	}
	testutil.Want(t, "open after three push/pulls with one member", s.Streams.Len(), 2)

	for range 3 {
		s.reply(nil, s.JoinSeed(parttest.Info(8).Addr, ""))
	}
	testutil.Want(t, "open after three more contacts with one seed", s.Streams.Len(), 3)
	clear(s.ended)

	for i := uint32(9); s.MayStart(parttest.Info(i).Addr, "") == nil; i++ {
		s.reply(nil, s.JoinSeed(parttest.Info(i).Addr, ""))
	}
	testutil.Want(t, "room for other streams", s.Streams.IsFull(), false)

	waiting := s.Streams.Len() - 1
	s.Env.Leave()
	s.reply(nil, first)
	testutil.Want(t, "ended by a leave", len(s.ended), waiting)
	testutil.Want(t, "open after that", s.Streams.Len(), 0)
}

func TestLeaveDuringThePingPreventsTheTransfer(t *testing.T) {
	s := newTurns(t)
	x := s.Rejoin(parttest.Info(1).Addr, "m1")
	s.want("at the start", nil, list(x))
	s.Env.Leave()
	s.reply(nil, x)
	s.want("after the ack", nil, nil)
}

func TestPeriodicPushPullDoesNotAddToAFullQueue(t *testing.T) {
	s := newTurns(t)
	for member := uint32(10); !s.IsFull(); member++ {
		s.reply(nil, s.JoinSeed(parttest.Info(member).Addr, ""))
	}
	s.Take(effect.Dial)
	s.Fire()
	s.want("when it is due", nil, nil)
}
