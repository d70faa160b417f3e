package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"serf/swim/internal/wire"
)

// exchanges is the role that keeps the open streams that this node started.
type exchanges struct {
	*shared
	open map[Exchange]exchange
	last Exchange
}

// exchange is an open stream that this node started.
type exchange struct {
	kind     exchangeKind
	step     exchangeStep
	to       netip.AddrPort
	name     string // of the expected member; may be empty
	sequence uint32 // of a ping
	start    int64  // of a path test
}

// exchangeKind is the purpose of an exchange.
type exchangeKind uint8

const (
	exchangeJoin exchangeKind = iota + 1
	exchangePushPull
	exchangePing
	exchangeUser
	exchangeUserRequest
	exchangePathTest
)

// exchangeStep is the present stream of a push/pull; see syncer.identify. Other exchanges have one.
type exchangeStep uint8

const (
	stepFinal exchangeStep = iota
	stepIdentify
	stepInspect
)

// StreamFailure says why a dialled stream failed, and what that proves about the peer.
type StreamFailure uint8

const (
	// FailureLocal means that the cause is unknown or on this host, such as missing file
	// descriptors. It proves nothing.
	FailureLocal StreamFailure = iota
	// FailureRefused means that the host of the peer refused the connection: the host is up, and no
	// agent listens.
	FailureRefused
	// FailureTimeout means that nothing responded, or that the network cannot reach the host.
	FailureTimeout
	// FailureNoReply means that the connection was accepted, but the reply is missing. The agent
	// may be stalled.
	FailureNoReply
)

// StreamError tells HandleFailure why a dialled stream failed. All other errors count as
// FailureLocal.
type StreamError struct {
	Failure StreamFailure
	Err     error
}

// Error returns the text of Err.
func (e *StreamError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *StreamError) Unwrap() error { return e.Err }

// isRefused reports whether err means that no agent listens on a host that is up.
func isRefused(err error) bool {
	e, ok := errors.AsType[*StreamError](err)
	return ok && e.Failure == FailureRefused
}

// add registers a new exchange, unless Config.ExchangesMax are open.
func (xs *exchanges) add(e exchange) (Exchange, bool) {
	if xs.isFull() {
		return 0, false
	}
	x := xs.newNumber()
	put(&xs.open, x, e)
	return x, true
}

func (xs *exchanges) isFull() bool { return len(xs.open) >= xs.cfg.ExchangesMax }

func (xs *exchanges) newNumber() Exchange {
	xs.last += 2
	return xs.last
}

// update stores the next step of an open exchange, or of one that take has returned.
func (xs *exchanges) update(x Exchange, e exchange) { xs.open[x] = e }

// cancel closes a stream, unless it has ended.
func (xs *exchanges) cancel(x Exchange) {
	if _, open := xs.open[x]; open {
		delete(xs.open, x)
		xs.env.Out.Add(EffectClose).Exchange = x
	}
}

// take removes an exchange and returns it.
func (xs *exchanges) take(x Exchange) (exchange, bool) {
	e, ok := xs.open[x]
	if !ok {
		xs.env.Stats.UnexpectedExchange++
	}
	delete(xs.open, x)
	return e, ok
}

// mayDial returns why an exchange must not be started, or nil.
func (xs *exchanges) mayDial(to netip.AddrPort, name string) error {
	switch {
	case xs.env.IsLeaving():
		return ErrLeaving
	case !to.Addr().IsValid():
		return ErrAddress
	case xs.cfg.RequireNodeNames && name == "":
		return ErrNameRequired
	case xs.isFull():
		return ErrBusy
	}
	return nil
}

// SendUser sends payload to an address in a separate packet. It fails with ErrTooLarge if payload
// does not fit into a datagram. The network may accept much less.
func (n *Node) SendUser(now time.Time, to netip.AddrPort, payload []byte) error {
	if len(payload)+1 > PacketBytesLimit {
		return fmt.Errorf("swim: user message: %w (%d >= %d bytes)",
			ErrTooLarge, len(payload), PacketBytesLimit)
	}
	n.beginInput(now)
	e := n.env.Out.Packet(n.cfg.ports().Complete(to))
	e.Batch.Body = append(append(e.Batch.Body, byte(TypeUser)), payload...)
	e.EndMessage()
	n.env.Stats.UserSent++
	n.endInput()
	return nil
}

// SendUserStream sends payload over a stream. An EventExchange reports when everything was written.
// It fails with ErrTooLarge above UserBytesMax, and with ErrBusy if too many streams are open.
func (n *Node) SendUserStream(now time.Time, to netip.AddrPort, payload []byte) (Exchange, error) {
	return n.sendUserStream(now, exchangeUser, to, payload)
}

// SendUserRequest is like SendUserStream, but the EventExchange reports when the application of the
// receiver has replied. If it closes the stream without a reply, the driver reports an error.
func (n *Node) SendUserRequest(now time.Time, to netip.AddrPort, payload []byte) (Exchange, error) {
	return n.sendUserStream(now, exchangeUserRequest, to, payload)
}

// AppendUserReply appends the reply to a SendUserRequest that was successful.
func AppendUserReply(dst []byte) []byte { return AppendAck(dst, &Ack{}) }

func (n *Node) sendUserStream(now time.Time, kind exchangeKind, to netip.AddrPort, payload []byte) (Exchange, error) {
	if len(payload) > UserBytesMax {
		return 0, fmt.Errorf("swim: user message: %w (%d > %d bytes)",
			ErrTooLarge, len(payload), UserBytesMax)
	}
	to = n.cfg.ports().Complete(to)
	x, ok := n.exchanges.add(exchange{kind: kind, to: to})
	if !ok {
		return 0, fmt.Errorf("swim: user message: %w", ErrBusy)
	}
	n.beginInput(now)
	e := n.exchanges.dial(x, to)
	e.WantReply = kind == exchangeUserRequest
	e.Body = AppendUserStream(e.Body, payload)
	n.env.Stats.UserSent++
	n.endInput()
	return x, nil
}

// dial adds the effect that opens a stream. The caller adds the request.
func (xs *exchanges) dial(x Exchange, to netip.AddrPort) *Effect {
	e := xs.env.Out.Add(EffectDial)
	e.Exchange, e.To, e.WantReply = x, wire.Unmap(to), true
	e.Deadline = xs.env.Time(xs.env.Now() + int64(xs.cfg.StreamTimeout))
	return e
}

// HandleStream handles the message of an accepted stream, starting with its type byte, unless it is
// a push/pull. Pings are acked and user messages are delivered. All others close the stream, and
// the error says why.
func (n *Node) HandleStream(now time.Time, x Exchange, from netip.AddrPort, b []byte) error {
	n.beginInput(now)
	n.noteTraffic()
	err := n.onStream(x, from, b)
	n.endInput()
	return err
}

func (n *Node) onStream(x Exchange, from netip.AddrPort, b []byte) error {
	var err error
	switch {
	case len(b) == 0:
		err = n.env.Malformed(fmt.Errorf("swim: stream: %w", ErrEmpty))
	case MessageType(b[0]) == TypePing:
		return n.pings.onStreamPing(x, b)
	case MessageType(b[0]) == TypeUser:
		err = n.onStreamUser(x, from, b)
	default:
		n.env.Stats.UnknownType++
		err = fmt.Errorf("swim: stream: %w (%d)", ErrUnknownType, b[0])
	}
	n.env.Out.Add(EffectClose).Exchange = x
	return err
}

func (n *Node) onStreamUser(x Exchange, from netip.AddrPort, b []byte) error {
	payload, err := DecodeUserStream(b)
	if err != nil {
		return n.env.Malformed(err)
	}
	n.env.Stats.StreamsServed++
	if len(payload) > 0 {
		n.onUser(from, payload).Exchange = x
	}
	return nil
}

// HandleReply handles the reply on a dialled stream, unless it is a push/pull: an ack, an error
// message, or no bytes if none was requested. The error describes an invalid reply. The exchange
// ends in any case.
func (n *Node) HandleReply(now time.Time, x Exchange, b []byte) error {
	n.beginInput(now)
	defer n.endInput()
	e, ok := n.exchanges.take(x)
	if !ok {
		return nil
	}
	ack, err := n.exchanges.decodeReply(e, b)
	if len(b) > 0 {
		n.noteTraffic()
	}
	n.complete(x, e, &ack, err)
	return err
}

// remoteErrorBytesMax is the length to which error texts of peers are truncated.
const remoteErrorBytesMax = 256

// quoteUnprintable truncates the text of a peer, and quotes it if it contains characters that could
// forge log lines or control a terminal.
func quoteUnprintable(text string) string {
	text = text[:min(len(text), remoteErrorBytesMax)]
	if quoted := strconv.Quote(text); len(quoted) != len(text)+2 {
		return quoted
	}
	return text
}

// decodeReply returns the ack in the reply b, if one is expected, or what is wrong with b.
func (xs *exchanges) decodeReply(e exchange, b []byte) (m Ack, err error) {
	wantsState := (e.kind == exchangeJoin || e.kind == exchangePushPull) && e.step != stepIdentify
	switch {
	case e.kind == exchangeUser:
		return m, nil
	case len(b) > 0 && MessageType(b[0]) == TypeError:
		text, err := DecodeErrorMessage(b)
		if err != nil {
			return m, xs.env.Malformed(err)
		}
		return m, fmt.Errorf("%w: %s", ErrRemote, quoteUnprintable(text))
	case wantsState || len(b) == 0:
		return m, fmt.Errorf("swim: %w (%d bytes)", ErrReply, len(b))
	}
	switch m, err = DecodeAck(b); {
	case err != nil:
		return Ack{}, xs.env.Malformed(err)
	case m.Sequence != e.sequence:
		return Ack{}, fmt.Errorf("swim: %w (ack %d, want %d)", ErrReply, m.Sequence, e.sequence)
	}
	return m, nil
}

// HandleFailure ends a dialled or accepted exchange that failed. For a dialled one, cause should be
// a StreamError, so that crashed members are detected early.
func (n *Node) HandleFailure(now time.Time, x Exchange, cause error) {
	n.beginInput(now)
	n.env.Stats.StreamFailures++
	if isRefused(cause) {
		n.noteTraffic()
	}
	if !x.IsAccepted() {
		if e, ok := n.exchanges.take(x); ok {
			n.complete(x, e, new(Ack), cause)
		}
	}
	n.endInput()
}

// complete reports the result of an exchange, unless it has another step.
func (n *Node) complete(x Exchange, e exchange, ack *Ack, err error) {
	if n.sync.proceed(x, e, err) {
		return
	}
	if err == nil && e.step != stepFinal {
		err = ErrLeaving
	}
	switch e.kind {
	case exchangeJoin, exchangeUser, exchangeUserRequest:
		if err != nil && e.kind == exchangeJoin {
			n.env.Stats.PushPullFailures++
		}
		done := n.env.Out.Payload(EventExchange, ack.Payload)
		done.Exchange, done.From, done.FromName, done.Err = x, e.to, e.name, err
	case exchangePushPull:
		if err != nil && !errors.Is(err, ErrLeaving) { // a leave only cancels it
			n.env.Stats.PushPullFailures++
			known, _ := n.Lookup(e.name)
			n.env.Out.Event(Event{Kind: EventPushPullFailed, Info: known.Info, From: wire.Unmap(e.to), Err: err})
		}
	case exchangePing:
		if !n.pings.streamPinged(e.sequence, err) {
			n.probes.onProbeStream(e.sequence, ack, err)
		}
	case exchangePathTest:
		n.env.Out.Event(Event{Kind: EventExchange, Exchange: x, From: e.to, RTT: time.Duration(n.env.Now() - e.start), Err: err})
	}
}
