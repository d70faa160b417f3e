package stream_test

import (
	"errors"
	"strings"
	"testing"

	"serf/sim/testutil"
	"serf/swim/internal/effect"
	"serf/swim/internal/parttest"
	"serf/swim/internal/stream"
	"serf/swim/internal/wire"
)

func TestRemoteErrorIsQuoted(t *testing.T) {
	for text, want := range map[string]string{
		"encryption not configured": "encryption not configured",
		"x\n[INFO] serf: \x1b[2J":   `"x\n[INFO] serf: \x1b[2J"`,
		strings.Repeat("y", 1000):   strings.Repeat("y", 256),
	} {
		if got := stream.Quote(text); got != want {
			t.Errorf("%q is shown as %s, want %s", text, got, want)
		}
	}
}

func TestOpenStreamsAreBounded(t *testing.T) {
	p := parttest.New(1)
	var last effect.Exchange
	for count := testutil.LoopLimit(t, 100_000); !p.Streams.IsFull(); count() {
		testutil.Want(t, "reason not to dial", p.Streams.MayDial(parttest.Info(1).Addr, ""), nil)
		last, _ = p.Streams.Add(stream.Request{Kind: stream.User})
		testutil.Want(t, "is accepted", last.IsAccepted(), false)
	}
	_, ok := p.Streams.Add(stream.Request{})
	testutil.Want(t, "added beyond the limit", ok, false)
	testutil.Want(t, "reason not to dial", p.Streams.MayDial(parttest.Info(1).Addr, ""), stream.ErrBusy)

	p.Streams.Cancel(last)
	p.Streams.Cancel(last)
	testutil.Want(t, "streams that are closed", len(p.Take(effect.Close)), 1)
	_, ok = p.Streams.Take(last)
	testutil.Want(t, "a cancelled stream is open", ok, false)
	testutil.Want(t, "UnexpectedExchange", p.Env.Stats.UnexpectedExchange, 1)
}

func TestReplyMustMatchItsRequest(t *testing.T) {
	ack := wire.AppendAck(nil, &wire.Ack{Sequence: 7})
	for name, c := range map[string]struct {
		request stream.Request
		reply   []byte
		err     error
	}{
		"the ack":                {stream.Request{Kind: stream.Ping, Sequence: 7}, ack, nil},
		"another ack":            {stream.Request{Kind: stream.Ping, Sequence: 8}, ack, stream.ErrReply},
		"no ack":                 {stream.Request{Kind: stream.Ping}, nil, stream.ErrReply},
		"an ack that identifies": {stream.Request{Kind: stream.Join, Step: stream.Identify, Sequence: 7}, ack, nil},
		"an ack for a state":     {stream.Request{Kind: stream.Join, Sequence: 7}, ack, stream.ErrReply},
		"an error":               {stream.Request{Kind: stream.Join}, wire.AppendErrorMessage(nil, "no"), stream.ErrRemote},
		"none is expected":       {stream.Request{Kind: stream.User}, nil, nil},
	} {
		if _, err := parttest.New(1).Streams.DecodeReply(c.request, c.reply); !errors.Is(err, c.err) {
			t.Errorf("%s: got %v, want %v", name, err, c.err)
		}
	}
}
