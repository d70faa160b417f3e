package agent

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"time"

	"serf/agent/internal/diag"
	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
)

// An exchange is a request and its response on one stream. The state machine starts exchanges with
// dial effects, and responds to those of peers. Each stream has a goroutine that encodes, encrypts
// and transfers the messages.

// exchangeResult is a request, a response or an error that a stream passes to the event loop.
type exchangeResult struct {
	exchange swim.Exchange
	from     netip.AddrPort
	state    *swim.State     // of a push/pull; nil for other messages
	body     []byte          // another message; empty if the request was sent and needs no response
	err      error           // why a dialed exchange failed
	outcome  diag.Outcome    // of a dialed exchange
	reply    chan<- response // for the response to a request; with a buffer of one
}

// response is the response to a request. If the channel is closed instead, there is none.
type response struct {
	state   *swim.State
	body    []byte
	message *membership.ApplicationMessage // the application must process it first
}

// report passes r to the event loop. It returns false if the event loop has stopped.
func (a *Agent) report(r exchangeResult) bool {
	select {
	case a.exchanges <- r:
		return true
	case <-a.stopped:
		return false
	}
}

func (l *loop) onExchangeResult(now time.Time, r exchangeResult) {
	if r.reply != nil {
		l.onRequest(now, r)
		return
	}
	l.evidence.NoteStream(now, r.from, r.outcome)
	cancel, ok := l.dialed[r.exchange]
	if !ok {
		return // closed by the state machine
	}
	delete(l.dialed, r.exchange)
	cancel()
	var err error
	switch {
	case r.err != nil:
		l.cluster.HandleFailure(now, r.exchange, r.err)
	case r.state != nil:
		err = l.cluster.HandleState(now, r.exchange, r.state)
	default:
		err = l.cluster.HandleReply(now, r.exchange, r.body)
	}
	if err != nil {
		l.agent.onBadMessage(r.from, err)
	}
}

// onRequest passes a request to the state machine, which responds immediately or not at all.
func (l *loop) onRequest(now time.Time, r exchangeResult) {
	l.accepted[r.exchange] = r.reply
	var err error
	if r.state != nil {
		err = l.cluster.HandleState(now, r.exchange, r.state)
	} else {
		err = l.cluster.HandleStream(now, r.exchange, r.from, r.body)
	}
	if err != nil {
		l.agent.onBadMessage(r.from, err)
	}
	l.drain()
	l.closeExchange(r.exchange)
}

// onResponse passes a response to the stream of its request.
func (l *loop) onResponse(e *swim.Effect) {
	reply, ok := l.accepted[e.Exchange]
	if !ok {
		return
	}
	delete(l.accepted, e.Exchange)
	reply <- response{state: e.State, body: append([]byte(nil), e.Body...)}
}

// closeExchange closes the stream of x if it is still open.
func (l *loop) closeExchange(x swim.Exchange) {
	if reply, ok := l.accepted[x]; ok {
		delete(l.accepted, x)
		close(reply)
	}
	if cancel, ok := l.dialed[x]; ok {
		delete(l.dialed, x)
		cancel()
	}
}

// dial is a copy of a dial effect, whose bytes are valid only until the next input.
type dial struct {
	exchange  swim.Exchange
	to        netip.AddrPort
	state     *swim.State
	body      []byte
	wantReply bool
	deadline  time.Time
}

// cause returns err, or a timeout if a stream that began at start was canceled after almost all of
// its time. The state machine cancels a check at its deadline, often just before the stream notices
// the timeout.
func (d *dial) cause(err error, start time.Time) error {
	canceled := errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed)
	if canceled && time.Until(d.deadline) < d.deadline.Sub(start)/8 {
		return context.DeadlineExceeded
	}
	return err
}

// onDial starts an exchange in its own goroutine.
func (l *loop) onDial(e *swim.Effect) {
	if len(l.dialed) >= dialsMax {
		l.agent.stats.errors.dialsRejected.Add(1)
		l.rejectedDials = append(l.rejectedDials, e.Exchange)
		return
	}
	d := dial{
		exchange:  e.Exchange,
		to:        e.To,
		state:     e.State,
		body:      append([]byte(nil), e.Body...),
		wantReply: e.WantReply,
		deadline:  e.Deadline,
	}
	ctx, cancel := context.WithCancel(l.agent.ctx)
	l.dialed[d.exchange] = cancel
	l.agent.wg.Go(func() { l.agent.report(l.agent.dial(ctx, d)) })
}

// dial connects, sends the request and reads the response.
func (a *Agent) dial(ctx context.Context, d dial) exchangeResult {
	result := exchangeResult{exchange: d.exchange, from: d.to}
	planned := time.Now()
	buf := a.messageBuffer()
	defer a.reuseBuffer(buf)
	state := a.state.Request(ctx, d.state, a.View(), d.to, buf)
	start := time.Now()
	d.deadline = d.deadline.Add(start.Sub(planned)) // the peer needs all of it for its own state
	dialCtx, cancel := context.WithDeadline(ctx, d.deadline)
	defer cancel()
	conn, err := a.transport.Dial(dialCtx, d.to)
	if err != nil {
		result.err = &swim.StreamError{Failure: dialFailure(err), Err: err}
		result.outcome = diag.DialFailure(d.cause(err, start)).Outcome
		return result
	}
	defer conn.Close()
	defer closeWith(ctx, conn)()
	_ = conn.SetDeadline(d.deadline)
	wire := a.labels.current.Load() // the reply is authenticated with the label of the request
	if err := a.sendStateOr(conn, wire.SentLabel(), state, d.body, true); err != nil {
		result.err = &swim.StreamError{Failure: swim.FailureNoReply, Err: err}
		return result
	}
	if !d.wantReply {
		return result
	}
	scanner := envelope.NewScanner(*wire, a.Keyring(), false)
	if a.state != nil && state != nil && state.Join {
		scanner.TrustLength() // avoids garbage, like reuseBuffer
	}
	in, err := a.receive(conn, scanner, nil)
	defer in.release(a)
	result.state, result.body = in.state, in.message
	result.outcome = diag.Replied
	if err != nil {
		result.err = &swim.StreamError{Failure: swim.FailureNoReply, Err: err}
		result.outcome = diag.StreamFailure(d.cause(err, start)).Outcome
	} else if isErrorMessage(in.message) {
		result.outcome = diag.DecodeReply(in.message).Outcome
	}
	a.checkCipher(d.to, in.message)
	a.checkAdvertised(conn, in.state, true)
	return result
}

// dialFailure returns what an error of Dial proves about the peer.
func dialFailure(err error) swim.StreamFailure {
	switch {
	case transport.Refused(err):
		return swim.FailureRefused
	case transport.Unreachable(err):
		return swim.FailureTimeout
	}
	return swim.FailureLocal
}

func isErrorMessage(m []byte) bool { return len(m) > 0 && swim.MessageType(m[0]) == swim.TypeError }

// checkCipher logs a hint if reply is the error that HashiCorp Serf sends for an unknown cipher.
func (a *Agent) checkCipher(peer netip.AddrPort, reply []byte) {
	if a.envelope.Cipher == envelope.AESGCM || !isErrorMessage(reply) {
		return
	}
	if !strings.Contains(string(reply), "encryption version") {
		return
	}
	name := peer.String()
	for _, m := range a.Members() {
		if m.Addr == peer {
			name = journal.QuoteUnprintable(m.Name) + " " + name
		}
	}
	a.log.PrintfLimitedFor(name, "cipher", journal.Err, "memberlist",
		"%s does not support cipher %v; upgrade it or set encrypt_cipher to %v on this agent",
		name, a.envelope.Cipher, envelope.AESGCM)
}
