package swim_test

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"serf/swim"
	"serf/transport"
	"serf/transport/envelope"
)

// driver connects a node to sockets and to the clock. It omits three things that a real program
// needs, and that package agent has:
//
//   - A graceful leave. The other members report a driver that stops as failed. To avoid that, call
//     node.Leave in a function that you pass to input. Then wait some seconds for EventLeft before
//     you call stop.
//   - Repeated joins. A failed Join is not repeated, and the two sides of a long partition stay
//     apart. Call node.JoinSeed in the same way from time to time, for each seed that is not
//     alive: no entry of node.View().Members has its address in Info.Addr and the Status Alive.
//   - Encryption. Any host that reaches the port can join, and can forge messages. Pass a keyring
//     instead of nil to SealPacket, SealStream, OpenPacket and NewScanner. Also pass
//     envelope.NewNonceCounter to NewSealer, with a seed from crypto/rand. If a joiner has a wrong
//     key or none, its Join fails only with EOF. The log of the contacted member has the reason.
//
// The driver logs every rejected packet and stream, so a peer can fill the log. It dials from the
// local address that the system selects, which need not be the bound one. For example, a rejected
// stream of a driver that is bound to 127.0.0.2 is logged as coming from 127.0.0.1.
type driver struct {
	sockets *transport.Net
	onEvent func(*swim.Event) // must neither block nor call input

	mu      sync.Mutex // for the fields below
	node    *swim.Node
	sealer  *envelope.Sealer
	timer   *time.Timer
	stopped bool
}

// startDriver starts a node on a free port of the loopback interface, which other hosts cannot
// reach. For a cluster of several hosts, bind to an address of the host.
func startDriver(cfg swim.Config, onEvent func(*swim.Event)) *driver {
	sockets := must(transport.Listen(transport.Config{Bind: netip.MustParseAddrPort("127.0.0.1:0")}))
	cfg.Advertise = sockets.LocalAddr()
	d := &driver{sockets: sockets, onEvent: onEvent, sealer: envelope.NewSealer(envelope.Config{}, nil)}
	d.node = must(swim.New(cfg, time.Now(), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))))
	tick := func() { d.input(func(now time.Time) error { d.node.HandleDeadline(now); return nil }) }
	d.timer = time.AfterFunc(time.Hour, tick)
	tick() // takes the first effects, and sets the timer
	go d.readPackets()
	go d.acceptStreams()
	return d
}

func (d *driver) stop() {
	d.input(func(time.Time) error { d.stopped = true; return d.sockets.Close() })
}

// input calls f, carries out the effects and sets the timer. It returns the reply to a request.
func (d *driver) input(f func(now time.Time) error) (reply []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stopped {
		return nil
	}
	if err := f(time.Now()); err != nil {
		log.Print(err)
	}
	for e := d.node.NextEffect(); e != nil; e = d.node.NextEffect() {
		switch e.Kind {
		case swim.EffectPacket:
			if err := d.sendPacket(e); err != nil { // the protocol copes with lost packets
				log.Printf("packet to %v: %v", e.To, err)
			}
		case swim.EffectDial:
			go d.dial(*e, d.seal(streamMessage(e), true))
		case swim.EffectReply:
			reply = d.seal(streamMessage(e), false)
		case swim.EffectClose: // an accepted stream ends now, and a dialled one at its deadline
		case swim.EffectEvent:
			d.onEvent(e.Event)
			if e.Event.Kind == swim.EventUser && e.Event.Exchange.IsAccepted() {
				reply = d.seal(swim.AppendUserReply(nil), false) // SendUserRequest waits for this
			}
		}
	}
	if at, _ := d.node.NextDeadline(); !at.IsZero() {
		d.timer.Reset(time.Until(at))
	}
	return reply
}

func (d *driver) sendPacket(e *swim.Effect) error {
	data, err := d.sealer.SealPacket(nil, nil, e.Batch.Body, e.Batch.Sizes, e.Checksum)
	if err == nil {
		_, err = d.sockets.WriteBatch([]transport.Outgoing{{To: e.To, Data: data}})
	}
	return err
}

// streamMessage returns the message that e writes to a stream.
func streamMessage(e *swim.Effect) []byte {
	if e.State != nil {
		return swim.AppendState(nil, e.State)
	}
	return e.Body
}

// seal returns the bytes to write to a stream. After an error, such as a message that is too large,
// it returns nil, and the peer gets nothing.
func (d *driver) seal(message []byte, isDialled bool) []byte {
	data, err := d.sealer.SealStream(nil, nil, message, isDialled)
	if err != nil {
		log.Printf("stream: %v", err)
	}
	return data
}

func (d *driver) readPackets() {
	opener := envelope.NewOpener(envelope.Config{})
	for batch := new(transport.Batch); d.sockets.ReadBatch(batch) == nil; {
		for _, p := range batch.Packets {
			messages, err := opener.OpenPacket(nil, p.Data)
			if err != nil { // for example, the sender has another key or label
				log.Printf("packet from %v: %v", p.From, err)
				continue
			}
			for m, ok := messages.Next(); ok; m, ok = messages.Next() {
				d.input(func(now time.Time) error { return d.node.HandlePacket(now, p.From, m) })
			}
			if n := messages.Truncated() + messages.Rejected(); n > 0 {
				log.Printf("packet from %v: %d invalid messages", p.From, n)
			}
		}
	}
}

func (d *driver) acceptStreams() {
	for i := uint64(0); ; i++ {
		conn, err := d.sockets.Accept() // limits the number of streams, and sets a deadline
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			if err := d.receive(conn, swim.Accepted(i)); err != nil {
				log.Printf("stream from %v: %v", conn.RemoteAddr(), err)
			}
		}()
	}
}

// dial runs the exchange of e, and reports its end with one input.
func (d *driver) dial(e swim.Effect, request []byte) {
	ctx, cancel := context.WithDeadline(context.Background(), e.Deadline)
	defer cancel()
	conn, err := d.sockets.Dial(ctx, e.To)
	if err == nil {
		defer conn.Close()
		_, err = conn.Write(request)
	}
	if err == nil && e.WantReply {
		err = d.receive(conn, e.Exchange)
	} else if err == nil {
		d.input(func(now time.Time) error { return d.node.HandleReply(now, e.Exchange, nil) })
	}
	if err != nil {
		cause := &swim.StreamError{Err: err}
		switch {
		case conn != nil:
			cause.Failure = swim.FailureNoReply
		case transport.Refused(err):
			cause.Failure = swim.FailureRefused
		case transport.Unreachable(err):
			cause.Failure = swim.FailureTimeout
		}
		d.input(func(now time.Time) error { d.node.HandleFailure(now, e.Exchange, cause); return nil })
	}
}

// receive passes the message of the stream x to the node, and replies if it is a request.
func (d *driver) receive(conn net.Conn, x swim.Exchange) (err error) {
	scanner, buf := envelope.NewScanner(envelope.Config{}, nil, x.IsAccepted()), make([]byte, 4096)
	for n, done := 0, false; !done; {
		if n, err = conn.Read(buf); err == nil {
			done, err = scanner.Feed(buf[:n])
		}
		if err != nil {
			return err
		}
	}
	var state *swim.State
	message, err := scanner.Message()
	if err == nil && swim.MessageType(message[0]) == swim.TypePushPull {
		state, err = swim.DecodeState(message)
	}
	if err != nil {
		return err
	}
	reply := d.input(func(now time.Time) error {
		switch {
		case state != nil:
			return d.node.HandleState(now, x, state)
		case x.IsAccepted():
			return d.node.HandleStream(now, x, transport.RemoteAddr(conn), message)
		}
		return d.node.HandleReply(now, x, message)
	})
	if reply != nil {
		_, err = conn.Write(reply)
	}
	return err
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// Three nodes join over UDP and TCP. One stops, and the others report it.
func Example_driver() {
	defer time.AfterFunc(3*time.Minute, func() { panic("an event is missing") }).Stop()
	joined, failed := make(chan string, 64), make(chan string, 64)
	var all []*driver
	for _, name := range []string{"a", "b", "c"} {
		cfg := swim.DefaultLAN()
		cfg.Name = name
		d := startDriver(cfg, func(e *swim.Event) {
			if e.Kind == swim.EventJoin {
				joined <- e.Info.Name
			} else if e.Kind == swim.EventLeave && !e.Left {
				failed <- name + ": " + e.Info.Name + " has failed"
			}
		})
		defer d.stop()
		if all = append(all, d); d != all[0] {
			d.input(func(now time.Time) error { _, err := d.node.Join(now, all[0].sockets.LocalAddr(), ""); return err })
		}
	}
	for range 3 * 3 { // each node reports all three
		<-joined
	}
	fmt.Println("all have joined")
	all[2].stop()
	fmt.Println(<-failed)
	fmt.Println(<-failed)
	// Unordered output:
	// all have joined
	// a: c has failed
	// b: c has failed
}
