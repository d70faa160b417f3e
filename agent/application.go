package agent

import (
	"bytes"
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
)

// Limits of messages in bytes.
const (
	// MessageBytesMax is the maximum length of a message for [Agent.Send]: 1 MiB.
	MessageBytesMax = eventbus.MessageBytesMax
	// BroadcastBytesMax is the maximum length of a message for [Agent.Publish], [Agent.Broadcast]
	// and [Agent.SendDatagram]: 1 KiB. A message must also fit into one packet, so the limit can be
	// lower with small packets, or if the label or the name of the sender has more than 64 bytes.
	BroadcastBytesMax = eventbus.BroadcastBytesMax
)

const (
	// callsMax is the maximum number of calls that wait for the application.
	callsMax = 1024
	// callBytesMax is the maximum total length of their messages and states. The state of one
	// member always fits.
	callBytesMax = 2 * StateBytesMax
	// bulkMax is the maximum number of packets with messages that wait for the application. Further
	// updates wait at their senders.
	bulkMax = 256
	// bulkWaitMax is the expected wait of a message above which no further packet is accepted. The
	// sender then sees that the application is slow.
	bulkWaitMax = time.Second
	// bulkTurn is how long their messages are passed on while other calls wait.
	bulkTurn = 10 * time.Millisecond
	// directMax is the maximum number of messages from Send that wait for the application. Each
	// occupies a stream, and push/pulls need streams, too.
	directMax = 32
	// closeTimeout is how long Shutdown waits for a running call.
	closeTimeout = 3 * time.Second
)

// Message is a message of another member's application. The receiver may keep and modify it.
type Message struct {
	From    string // name of the member
	Payload []byte
	// Broadcast reports that it was sent to all members.
	Broadcast bool
}

// application calls the functions that the embedding program has configured, one at a time. The
// goroutine that calls them runs only while there are calls.
type application struct {
	onMessage    func(Message)
	onMissed     func(from string)
	onStateError func(error)
	onProbe      func(member string, rtt time.Duration)
	log          *journal.Journal
	direct       chan struct{} // holds a token per message whose sender waits

	messagesDropped, statesDropped atomic.Uint64

	mu        sync.Mutex
	queue     []call
	bytes     int           // of all calls in queue
	bulk      []series      // take turns with the calls in queue, so that they do not delay joins
	bulkCalls int           // number of calls in bulk
	bulkCall  time.Duration // smoothed duration of one of them
	turn      time.Time     // since then, only calls from bulk were made
	isBulk    bool          // of the latest call
	since     time.Time     // start of the running call, or zero
	idle      chan struct{} // closed when the goroutine ends; nil if there is none
	closed    bool
}

// call is a call of the application.
type call struct {
	ctx   context.Context
	name  string // in the log
	bytes int
	do    func()
	done  chan error // receives the result; with a buffer of one, or nil
}

// series is a number of short calls, such as those for the messages of one packet.
type series struct {
	name    string // in the log
	next, n int
	do      func(i int)
}

func newApplication(cfg *Config) *application {
	return &application{
		onMessage: cfg.OnMessage, onMissed: cfg.OnMissed, onStateError: cfg.OnStateError, onProbe: cfg.OnProbe,
		log: cfg.Log, direct: make(chan struct{}, directMax),
	}
}

// add queues a call. It returns nil if too many calls are waiting. Otherwise, the channel receives
// nil after the call, or an error if the call panics or is skipped. It is skipped if ctx ends
// first.
func (p *application) add(ctx context.Context, name string, bytes int, do func()) <-chan error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.queue) >= callsMax || p.bytes+bytes > callBytesMax {
		return nil
	}
	return p.push(call{ctx: ctx, name: name, bytes: bytes, do: do})
}

// addBeyondLimits queues a call even if too many are waiting. The caller must limit such calls.
func (p *application) addBeyondLimits(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.push(call{ctx: context.Background(), name: "the application", do: do})
	}
}

// push queues c and returns its field done. The caller holds p.mu.
func (p *application) push(c call) <-chan error {
	c.done = make(chan error, 1)
	p.queue = append(p.queue, c)
	p.bytes += c.bytes
	p.start()
	return c.done
}

// addBulk queues n short calls, at least one. It returns false if too many are waiting.
func (p *application) addBulk(name string, n int, do func(i int)) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.bulk) >= bulkMax || time.Duration(p.bulkCalls)*p.bulkCall > bulkWaitMax {
		return false
	}
	p.bulkCalls += n
	p.bulk = append(p.bulk, series{name: name, n: n, do: do})
	p.start()
	return true
}

// start starts the goroutine unless it is running. The caller holds p.mu.
func (p *application) start() {
	if p.idle == nil {
		p.idle = make(chan struct{})
		go p.run(p.idle)
	}
}

// run makes calls until there are none.
func (p *application) run(idle chan struct{}) {
	defer close(idle)
	for c, ok := p.next(); ok; c, ok = p.next() {
		if err := p.call(c); c.done != nil {
			c.done <- err
		}
	}
}

// next removes the next call. If there is none, the goroutine must end.
func (p *application) next() (c call, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isBulk && !p.since.IsZero() {
		p.bulkCall += (time.Since(p.since) - p.bulkCall) / 8
	}
	if len(p.queue)+len(p.bulk) == 0 {
		p.queue, p.bulk, p.idle, p.since = nil, nil, nil, time.Time{}
		return c, false
	}
	if p.since = time.Now(); !p.isBulk {
		p.turn = p.since
	}
	if p.isBulk = len(p.queue) == 0 || len(p.bulk) > 0 && p.since.Sub(p.turn) < bulkTurn; p.isBulk {
		return p.nextBulk(), true
	}
	c, p.queue[0] = p.queue[0], call{}
	p.queue = p.queue[1:]
	p.bytes -= c.bytes
	return c, true
}

// nextBulk removes the next call of the first series. The caller holds p.mu.
func (p *application) nextBulk() call {
	s := p.bulk[0]
	p.bulkCalls--
	if p.bulk[0].next++; p.bulk[0].next == s.n {
		p.bulk[0] = series{}
		p.bulk = p.bulk[1:]
	}
	return call{ctx: context.Background(), name: s.name, do: func() { s.do(s.next) }}
}

// call runs c. It returns an error if ctx has ended or the application panics.
func (p *application) call(c call) error {
	if c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	return p.protect(c.name, c.do)
}

// protect calls do, which is called name in the log. It returns an error if do panics.
func (p *application) protect(name string, do func()) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("agent: panic in %s: %v", name, cause)
			p.log.Printf(journal.Err, "agent", "%v\n%s", err, debug.Stack())
			p.stateError(err)
		}
	}()
	do()
	return nil
}

// busyFor returns how long the running call has taken so far, or 0 if there is none.
func (p *application) busyFor() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() {
		return 0
	}
	return time.Since(p.since)
}

// stateError reports err to the application, in the goroutine of its calls.
func (p *application) stateError(err error) {
	if p.onStateError != nil {
		p.onStateError(err)
	}
}

// onMessageName is the name of the calls that pass on messages.
const onMessageName = "Config.OnMessage"

// receive queues a message for the application. It is skipped if ctx ends first.
func (p *application) receive(ctx context.Context, m *membership.ApplicationMessage) <-chan error {
	done := p.add(ctx, onMessageName, len(m.Payload), func() {
		p.onMessage(Message{From: m.From, Payload: m.Payload, Broadcast: m.Exchange == 0})
	})
	if done == nil {
		p.messagesDropped.Add(1)
	}
	return done
}

// receiveAll queues the messages of one packet, after a call of OnMissed if earlier ones were
// missed. It returns false if there is no room.
func (p *application) receiveAll(from string, missed bool, payloads [][]byte, broadcast bool) bool {
	first := 0
	if missed && p.onMissed != nil {
		first = 1
	}
	return first+len(payloads) == 0 || p.addBulk(onMessageName, first+len(payloads), func(i int) {
		if i < first {
			p.onMissed(from)
			return
		}
		p.onMessage(Message{From: from, Payload: bytes.Clone(payloads[i-first]), Broadcast: broadcast})
	})
}

// waitingMessages returns the number of messages in the queues. The caller holds p.mu.
func (p *application) waitingMessages() (n int) {
	for _, c := range p.queue {
		if c.name == onMessageName {
			n++
		}
	}
	for _, s := range p.bulk {
		if s.name == onMessageName {
			n += s.n - s.next
		}
	}
	return n
}

// close drops all calls that have not started, and waits for the running one.
func (p *application) close() {
	p.mu.Lock()
	p.closed = true
	for _, c := range p.queue {
		c.done <- ErrClosed
	}
	dropped, idle := p.waitingMessages(), p.idle
	p.queue, p.bulk = nil, nil
	p.mu.Unlock()
	if dropped > 0 {
		p.log.Printf(journal.Warn, "agent", "dropped %d received messages at shutdown", dropped)
	}
	if idle == nil {
		return
	}
	timeout := time.NewTimer(closeTimeout)
	defer timeout.Stop()
	select {
	case <-idle:
	case <-timeout.C:
		p.log.Printf(journal.Warn, "agent", "shutdown: the application has been busy for %v", closeTimeout)
	}
}
