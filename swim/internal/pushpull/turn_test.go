package pushpull_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/pushpull"
	"serf/swim/internal/stream"
	"serf/swim/internal/table"
)

// turns drives a Syncer as swim.Node does.
type turns struct {
	*parttest.Parts
	*pushpull.Syncer
	t     *testing.T
	ended map[effect.Exchange]error // without a transfer
}

func newTurns(t *testing.T) turns { return newTurnsOf(t, 3) }

func newTurnsOf(t *testing.T, members uint32) turns {
	p, sy := newSyncer(members)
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
	s.Wait(3 * streamTimeout) // the longest join
	s.reply(errDead, dead)
	s.reply(errHung, silent, hangs)
	s.want("after one transfer", list(hangsToo), nil)
	later, last := s.join(10), s.join(11)
	s.reply(nil, later, last)
	s.Take(effect.Dial)
	s.Wait(streamTimeout)
	s.reply(errHung, hangsToo)
	s.want("after two transfers", list(later), list(good))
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
	testutil.Want(t, "open exchanges", s.Streams.Len(), 1)
	for _, x := range list(rejoin, seed) {
		if err, ended := s.ended[x]; !ended || err != nil {
			t.Errorf("exchange %d: ended %v, error %v", x, ended, err)
		}
	}
}

func TestWaitingPushPullStaysUnlessItsMemberIsBack(t *testing.T) {
	rejoin := func(s turns) effect.Exchange { return s.Rejoin(parttest.Info(1).Addr, "m1") }
	for _, tt := range []struct {
		what  string
		start func(turns) effect.Exchange
		err   error // of the transfer before it
	}{
		{"failed transfer", rejoin, errHung},
		{"suspect", func(s turns) effect.Exchange { s.Table.SetStatus(1, table.Suspect, 1); return rejoin(s) }, nil},
		{"other address", func(s turns) effect.Exchange { s.Table.Remove(1); return rejoin(s) }, nil},
		{"periodic", func(s turns) effect.Exchange { s.Start(parttest.Info(1)); return s.Take(effect.Dial)[0].Exchange }, nil},
	} {
		s := newTurns(t)
		first := s.JoinSeed(parttest.Info(8).Addr, "")
		s.reply(nil, first)
		s.Take(effect.Dial)
		x := tt.start(s)
		s.reply(nil, x)
		s.Take(effect.Dial)
		s.reply(tt.err, first)
		s.want(tt.what, list(x), nil)
	}
}

func TestOnlyAWaitingPushPullOfTheSameKindIsRepeated(t *testing.T) {
	s, old := newTurns(t), parttest.Info(1)
	old.Versions = table.Versions{1, 2, 2} // it gets no ping
	s.reply(nil, s.JoinSeed(parttest.Info(8).Addr, ""))
	s.reply(nil, s.Rejoin(old.Addr, old.Name))
	s.Start(old)
	s.Start(old)
	testutil.Want(t, "open exchanges", s.Streams.Len(), 3)
}

func TestWaitingPushPullThatHasEndedGetsNoTurn(t *testing.T) {
	s := newTurns(t)
	first, ended := s.JoinSeed(parttest.Info(7).Addr, ""), s.JoinSeed(parttest.Info(8).Addr, "")
	last := s.Rejoin(parttest.Info(9).Addr, "m9")
	s.reply(nil, first, ended, last)
	s.reply(errDead, ended)
	s.Take(effect.Dial)
	s.reply(nil, first)
	dials := s.Take(effect.Dial)
	if len(dials) != 1 || dials[0].Exchange != last || len(dials[0].State.Members) != 3 {
		t.Errorf("got %+v, want the whole state for the exchange %d", dials, last)
	}
}

func TestUnpingedJoinGetsTheTurnWithItsAck(t *testing.T) {
	for _, tt := range []struct {
		what   string
		before func(s turns, first effect.Exchange) // between the ping and its ack
		offset uint32                               // of the sequence number
		waits  bool
	}{
		{"acked", func(turns, effect.Exchange) {}, 0, true},
		{"ack of another ping", func(turns, effect.Exchange) {}, 1, false},
		{"ack after its end", func(s turns, first effect.Exchange) { s.reply(nil, first); s.join(6) }, 0, false},
	} {
		s := newTurns(t)
		first, second := s.join(7), s.join(8)
		s.join(9)
		testutil.Want(t, "pings in packets", strings.Count(s.Did(), "ping to m7"), 1)
		tt.before(s, first)
		testutil.Want(t, tt.what+": ack is used", s.OnAck(s.Sequence+tt.offset), tt.offset == 0)
		s.Take(effect.Dial)
		s.reply(nil, second)
		if tt.waits {
			s.want(tt.what, nil, nil)
			s.reply(nil, first)
		}
		s.want(tt.what, list(second), nil)
	}
}

func TestLateAckTakesNoTurnAway(t *testing.T) {
	s := newTurns(t)
	first, second, third := s.join(7), s.join(8), s.join(9)
	s.Did()
	s.reply(nil, second, third)
	s.OnAck(s.Sequence)
	s.reply(nil, first)
	s.want("after the end of the first transfer", list(second), nil)
	s.reply(nil, second)
	s.want("after the end of the second", list(third), nil)
}

func TestLoneMemberPingsFirstAfterASilentAddress(t *testing.T) {
	refused := &stream.Error{Failure: stream.FailureRefused, Err: errors.New("refused")}
	for _, tt := range []struct {
		what    string
		members uint32
		err     error
		pings   bool
	}{{"timeout", 1, errDead, true}, {"refusal", 1, refused, false}, {"success", 1, nil, false}, {"not alone", 2, errDead, false}} {
		s := newTurnsOf(t, tt.members)
		s.reply(tt.err, s.join(7))
		s.Take(effect.Dial)
		s.join(7)
		testutil.Want(t, tt.what+": pings", s.Take(effect.Dial)[0].State == nil, tt.pings)
		testutil.Want(t, tt.what+": is joining", s.IsJoining(), !tt.pings && tt.members == 1)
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

	count := testutil.LoopLimit(t, 100_000)
	for i := uint32(9); s.MayStart(parttest.Info(i).Addr, "") == nil; i++ {
		count()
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
	count := testutil.LoopLimit(t, 100_000)
	for member := uint32(10); !s.IsFull(); member++ {
		count()
		s.reply(nil, s.JoinSeed(parttest.Info(member).Addr, ""))
	}
	s.Take(effect.Dial)
	s.Fire()
	s.want("when it is due", nil, nil)
}

func TestWaitingPushPullThatEndsMakesRoom(t *testing.T) {
	s := newTurns(t)
	var last effect.Exchange
	count := testutil.LoopLimit(t, 100_000)
	for member := uint32(10); !s.IsFull(); member++ {
		count()
		last = s.JoinSeed(parttest.Info(member).Addr, "")
		s.reply(nil, last)
	}
	s.reply(errDead, last)
	testutil.Want(t, "error of a further one", s.MayStart(parttest.Info(9).Addr, ""), nil)
}

func TestSlowAckIsValidFromItsArrival(t *testing.T) {
	s := newTurns(t)
	first, second := s.JoinSeed(parttest.Info(7).Addr, ""), s.JoinSeed(parttest.Info(8).Addr, "")
	s.Wait(streamTimeout)
	s.reply(nil, first, second)
	s.Take(effect.Dial)
	s.Wait(streamTimeout)
	s.reply(errHung, first)
	s.want("after the timeout", list(second), nil)
}

func TestOnlyAJoinThatDelaysNoOtherGetsAPingInAPacket(t *testing.T) {
	s := newTurns(t)
	s.join(7)
	s.join(7)
	testutil.Want(t, "same address", s.Did(), "push/pull, stream to m7, stream to m7")
	testutil.Want(t, "ack without a ping is used", s.OnAck(0), false)

	s = newTurns(t)
	s.Schedule.NoteAck(0, 1, s.Table.InfoOf(1), true)
	s.Fire()
	s.join(7)
	testutil.Want(t, "periodic push/pull", s.Did(), "push/pull m1, stream to m1, stream to m7")
}

func TestSuccessEndsThePingsOfALoneMember(t *testing.T) {
	s := newTurnsOf(t, 1)
	for range 2 {
		first := s.join(7)
		s.want("without a failure before", list(first), nil)
		s.reply(errDead, first)
		second := s.join(7)
		s.want("after a failure", nil, list(second))
		s.reply(nil, second, second)
		s.want("after its ack", list(second), nil)
	}
}

func TestLateWaitDoesNotCountAsAnOldAck(t *testing.T) {
	s := newTurns(t)
	first := s.join(7)
	second := s.join(7)
	s.Wait(4 * streamTimeout)
	s.reply(nil, second)
	s.Take(effect.Dial)
	s.reply(nil, first)
	s.want("after the first transfer", list(second), nil)
}
