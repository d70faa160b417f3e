package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"serf/swim/internal/stream"
	"serf/swim/internal/wire"
)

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
	return n.sendUserStream(now, stream.User, to, payload)
}

// SendUserRequest is like SendUserStream, but the EventExchange reports when the application of the
// receiver has replied. If it closes the stream without a reply, the driver reports an error.
func (n *Node) SendUserRequest(now time.Time, to netip.AddrPort, payload []byte) (Exchange, error) {
	return n.sendUserStream(now, stream.UserRequest, to, payload)
}

// AppendUserReply appends the reply to a SendUserRequest that was successful.
func AppendUserReply(dst []byte) []byte { return AppendAck(dst, &Ack{}) }

func (n *Node) sendUserStream(now time.Time, kind stream.Kind, to netip.AddrPort, payload []byte) (Exchange, error) {
	if len(payload) > UserBytesMax {
		return 0, fmt.Errorf("swim: user message: %w (%d > %d bytes)",
			ErrTooLarge, len(payload), UserBytesMax)
	}
	to = n.cfg.ports().Complete(to)
	x, ok := n.streams.Add(stream.Request{Kind: kind, To: to})
	if !ok {
		return 0, fmt.Errorf("swim: user message: %w", ErrBusy)
	}
	n.beginInput(now)
	e := n.streams.Dial(x, to)
	e.WantReply = kind == stream.UserRequest
	e.Body = AppendUserStream(e.Body, payload)
	n.env.Stats.UserSent++
	n.endInput()
	return x, nil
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
		return n.pings.OnStreamPing(x, b)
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
	e, ok := n.streams.Take(x)
	if !ok {
		return nil
	}
	ack, err := n.streams.DecodeReply(e, b)
	if len(b) > 0 {
		n.noteTraffic()
	}
	n.complete(x, e, &ack, err)
	return err
}

// HandleFailure ends a dialled or accepted exchange that failed. For a dialled one, cause should be
// a StreamError, so that crashed members are detected early.
func (n *Node) HandleFailure(now time.Time, x Exchange, cause error) {
	n.beginInput(now)
	n.env.Stats.StreamFailures++
	if stream.IsRefused(cause) {
		n.noteTraffic()
	}
	if !x.IsAccepted() {
		if e, ok := n.streams.Take(x); ok {
			n.complete(x, e, new(Ack), cause)
		}
	}
	n.endInput()
}

// complete reports the result of an exchange, unless it has another step.
func (n *Node) complete(x Exchange, e stream.Request, ack *Ack, err error) {
	if n.sync.Proceed(x, e, err) {
		return
	}
	if err == nil && e.Step != stream.Final {
		err = ErrLeaving
	}
	switch e.Kind {
	case stream.Join, stream.User, stream.UserRequest:
		if err != nil && e.Kind == stream.Join {
			n.env.Stats.PushPullFailures++
		}
		done := n.env.Out.Payload(EventExchange, ack.Payload)
		done.Exchange, done.From, done.FromName, done.Err = x, e.To, e.Name, err
	case stream.PushPull:
		if err != nil && !errors.Is(err, ErrLeaving) { // a leave only cancels it
			n.env.Stats.PushPullFailures++
			known, _ := n.Lookup(e.Name)
			n.env.Out.Event(Event{Kind: EventPushPullFailed, Info: known.Info, From: wire.Unmap(e.To), Err: err})
		}
	case stream.Ping:
		if !n.pings.OnStreamResult(e.Sequence, err) {
			n.probes.OnStreamResult(e.Sequence, ack, err)
		}
	case stream.PathTest:
		n.env.Out.Event(Event{Kind: EventExchange, Exchange: x, From: e.To, RTT: time.Duration(n.env.Now() - e.Start), Err: err})
	}
}
