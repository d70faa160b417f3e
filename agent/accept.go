package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
)

// acceptStreams serves the streams of peers until the transport is closed. Non-members can open a
// limited number of streams, so that members can always connect.
func (a *Agent) acceptStreams() {
	if n, ok := a.transport.(*transport.Net); ok {
		n.SetTrusted(a.isMemberAt)
	}
	for {
		conn, err := a.transport.Accept()
		if err != nil {
			return
		}
		from := transport.RemoteAddr(conn)
		if a.isMemberAt(from.Addr()) {
			a.wg.Go(func() { a.serve(conn, nil) })
			continue
		}
		if a.streams.nonMembers.Load() >= a.streams.nonMembersMax {
			a.stats.errors.nonMemberStreams.Add(1)
			a.log.PrintfLimitedFor(from.Addr().String(), "non-member streams", journal.Warn, "memberlist",
				"closed stream: too many from non-members (%d) from=%v", a.streams.nonMembersMax, from)
			_ = conn.Close()
			continue
		}
		a.streams.nonMembers.Add(1)
		a.wg.Go(func() {
			defer a.streams.nonMembers.Add(-1)
			a.serve(conn, a.newNonMember(conn))
		})
	}
}

// serve reads one request, sends the response and closes conn. peer is nil for members.
func (a *Agent) serve(conn net.Conn, peer *nonMember) {
	defer conn.Close()
	defer closeWith(a.ctx, conn)()
	from := transport.RemoteAddr(conn)
	_ = conn.SetDeadline(time.Now().Add(a.streams.timeout))
	a.log.Printf(journal.Debug, "memberlist", "Stream connection from=%v", from)
	scanner := envelope.NewScanner(*a.labels.current.Load(), a.Keyring(), true)
	in, err := a.receive(conn, scanner, peer)
	defer in.release(a)
	if err != nil {
		a.onBadRequest(conn, scanner, err)
		return
	}
	if a.streams.replays.seen(scanner.Tag()) {
		a.stats.errors.streamsReplayed.Add(1)
		a.log.PrintfLimitedFor(from.Addr().String(), "stream replay", journal.Warn, "memberlist",
			"rejected replayed stream from=%v", from)
		return
	}
	if in.state != nil {
		defer a.streams.pushPulls.Add(-1)
		if a.streams.pushPulls.Add(1) > pushPullsMax {
			a.stats.errors.pushPullsRejected.Add(1)
			a.log.PrintfLimitedFor(from.Addr().String(), "push/pulls", journal.Err, "memberlist",
				"too many pending push/pull requests, refused from=%v", from)
			return
		}
	}
	a.checkAdvertised(conn, in.state, false)
	if !a.runs.serve(conn, scanner.Label(), in.message) {
		a.respond(conn, scanner.Label(), &in)
	}
}

// respond passes the request to the event loop and sends the response, if any. label is that of
// the request.
func (a *Agent) respond(conn net.Conn, label string, in *inboundStream) {
	from := transport.RemoteAddr(conn)
	reply := make(chan response, 1)
	x := swim.Accepted(a.streams.accepted.Add(1))
	wantsState := membership.StateRequest(in.state)
	request, ping := diag.DecodeRequest(in.message), in.message
	if !a.report(exchangeResult{exchange: x, from: from, state: in.state, body: in.message, reply: reply}) {
		return
	}
	// The event loop responds to or closes each request that it has received, even when it stops.
	r, ok := <-reply
	in.releaseMessage(a)
	if !ok {
		return
	}
	if r.message != nil {
		in.release(a) // push/pulls need the budget while the application is busy
		ctx, cancel := context.WithTimeout(a.ctx, a.streams.timeout)
		r.body = a.calls.Reply(ctx, r.message)
		cancel()
	}
	if request != diag.NoRequest {
		r.body = a.reportTo(from, request, ping)
	}
	buf := a.messageBuffer()
	defer a.reuseBuffer(buf)
	r.state = a.state.Respond(a.ctx, r.state, wantsState, buf)
	_ = conn.SetDeadline(time.Now().Add(a.streams.timeout))
	if err := a.sendStateOr(conn, label, r.state, r.body, false); err != nil && a.ctx.Err() == nil {
		a.stats.errors.streamsFailed.Add(1)
		a.log.PrintfLimitedFor(from.Addr().String(), "reply", journal.Err, "memberlist",
			"failed to send reply: %v to=%v", err, from)
	}
}

// onBadRequest counts and logs a request that could not be read. If the protocol requires it, the
// peer gets an error message.
func (a *Agent) onBadRequest(conn net.Conn, s *envelope.Scanner, err error) {
	from := transport.RemoteAddr(conn)
	timeout, isNet := errors.AsType[net.Error](err)
	switch {
	case a.ctx.Err() != nil, errors.Is(err, io.EOF):
		return
	case errors.Is(err, errNonMember):
		a.stats.errors.nonMemberStreams.Add(1)
		a.log.PrintfLimitedFor(from.Addr().String(), "non-member", journal.Warn, "memberlist",
			"closed stream: %v from=%v", err, from)
		return
	case errors.Is(err, errBudget):
		a.onBadStream("stream budget", from, err)
		return
	case isNet && timeout.Timeout():
		a.stats.errors.streamsIdle.Add(1)
		a.log.PrintfLimitedFor(from.Addr().String(), "stream idle", journal.Warn, "memberlist",
			"closed stream: no complete message within %v from=%v", a.streams.timeout, from)
		return
	}
	a.onBadStream("stream", from, err)
	text, ok := s.ReplyError()
	if errors.Is(err, envelope.ErrLabel) {
		// Without a label the stream is closed silently, as by HashiCorp Serf.
		text, ok = diag.LabelRejected, a.labels.current.Load().Label != ""
	}
	if ok {
		_ = a.send(conn, s.Label(), swim.AppendErrorMessage(nil, text), false)
	}
}
