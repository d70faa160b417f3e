// Package app connects an agent with the program that embeds it. It queues the calls of that
// program, adds its state to push/pulls, and sends its updates. It does not know the event loop or
// the sockets, and never makes them wait for the program.
package app

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/membership"
	"serf/swim"
)

const (
	// callsMax is the maximum number of calls that wait for the application.
	callsMax = 1024
	// callBytesMax is the maximum total length of their messages and states. The state of one
	// member always fits.
	callBytesMax = 2 * membership.ApplicationStateMax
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

// Callbacks are the functions of the embedding program. Each may be nil.
type Callbacks struct {
	Message    func(from string, payload []byte, broadcast bool)
	Missed     func(from string)
	StateError func(error)
	Probe      func(member string, rtt time.Duration)
}

// Calls calls the functions that the embedding program has configured, one at a time. The
// goroutine that calls them runs only while there are calls.
type Calls struct {
	on     Callbacks
	log    *journal.Journal
	direct chan struct{} // holds a token per message whose sender waits

	messagesDropped, statesDropped atomic.Uint64

	// mu guards the fields below. It is never held during a call of the application.
	mu        sync.Mutex
	queue     []call
	bytes     int           // of all calls in queue
	bulk      []series      // take turns with the calls in queue, so that they do not delay joins
	bulkCalls int           // number of calls in bulk
	bulkCall  time.Duration // smoothed duration of one of them

	// Only next sets the following three fields.
	turn   time.Time // since then, only calls from bulk were made
	isBulk bool      // the latest call was from bulk
	since  time.Time // start of the running call; zero while no goroutine makes calls

	// idle is closed when the goroutine ends, and nil if there is none. next clears it under the
	// same lock under which it finds both queues empty, so that no call is left without a
	// goroutine.
	idle   chan struct{}
	closed bool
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

// NewCalls returns an empty queue.
func NewCalls(on Callbacks, log *journal.Journal) *Calls {
	return &Calls{on: on, log: log, direct: make(chan struct{}, directMax)}
}

// Dropped returns the numbers of messages and states for which there was no room.
func (p *Calls) Dropped() (messages, states uint64) {
	return p.messagesDropped.Load(), p.statesDropped.Load()
}

// add queues a call. It returns nil if too many calls are waiting. Otherwise, the channel receives
// nil after the call, or an error if the call panics or is skipped. It is skipped if ctx ends
// first.
func (p *Calls) add(ctx context.Context, name string, bytes int, do func()) <-chan error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.queue) >= callsMax || p.bytes+bytes > callBytesMax {
		return nil
	}
	return p.push(call{ctx: ctx, name: name, bytes: bytes, do: do})
}

// addBeyondLimits queues a call even if too many are waiting. The caller must limit such calls.
func (p *Calls) addBeyondLimits(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.push(call{ctx: context.Background(), name: "the application", do: do})
	}
}

// push queues c and returns its field done. The caller holds p.mu.
func (p *Calls) push(c call) <-chan error {
	c.done = make(chan error, 1)
	p.queue = append(p.queue, c)
	p.bytes += c.bytes
	p.start()
	return c.done
}

// addBulk queues n short calls, at least one. It returns false if too many are waiting.
func (p *Calls) addBulk(name string, n int, do func(i int)) bool {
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
func (p *Calls) start() {
	if p.idle == nil {
		p.idle = make(chan struct{})
		go p.run(p.idle)
	}
}

// run makes calls until there are none.
func (p *Calls) run(idle chan struct{}) {
	defer close(idle)
	for c, ok := p.next(); ok; c, ok = p.next() {
		if err := p.call(c); c.done != nil {
			c.done <- err
		}
	}
}

// next removes the next call. If there is none, the goroutine must end.
func (p *Calls) next() (c call, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// isBulk and since still describe the call that has just ended.
	if p.isBulk && !p.since.IsZero() {
		p.bulkCall += (time.Since(p.since) - p.bulkCall) / 8
	}
	if len(p.queue)+len(p.bulk) == 0 {
		p.queue, p.bulk, p.idle, p.since = nil, nil, nil, time.Time{}
		return c, false
	}
	p.since = time.Now()
	// After each call from queue, bulk gets a new turn of bulkTurn. It continues beyond that only
	// while queue is empty.
	if !p.isBulk {
		p.turn = p.since
	}
	keepsTurn := len(p.bulk) > 0 && p.since.Sub(p.turn) < bulkTurn
	p.isBulk = len(p.queue) == 0 || keepsTurn
	if p.isBulk {
		return p.nextBulk(), true
	}
	c, p.queue[0] = p.queue[0], call{}
	p.queue = p.queue[1:]
	p.bytes -= c.bytes
	return c, true
}

// nextBulk removes the next call of the first series. The caller holds p.mu.
func (p *Calls) nextBulk() call {
	s := p.bulk[0] // a copy, so that the call gets the index from before the increment
	p.bulkCalls--
	p.bulk[0].next++
	if p.bulk[0].next == s.n {
		p.bulk[0] = series{}
		p.bulk = p.bulk[1:]
	}
	return call{ctx: context.Background(), name: s.name, do: func() { s.do(s.next) }}
}

// call runs c. It returns an error if ctx has ended or the application panics.
func (p *Calls) call(c call) error {
	if c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	return p.protect(c.name, c.do)
}

// protect calls do, which is called name in the log. It returns an error if do panics.
func (p *Calls) protect(name string, do func()) (err error) {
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
func (p *Calls) busyFor() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() {
		return 0
	}
	return time.Since(p.since)
}

// stateError reports err to the application, in the goroutine of its calls.
func (p *Calls) stateError(err error) {
	if p.on.StateError != nil {
		p.on.StateError(err)
	}
}

// waitingMessages returns the number of messages in the queues. The caller holds p.mu.
func (p *Calls) waitingMessages() (n int) {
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

// Close drops all calls that have not started, and waits for the running one.
func (p *Calls) Close() {
	p.mu.Lock()
	p.closed = true
	for _, c := range p.queue {
		c.done <- context.Canceled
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

// ReportProbe passes the round-trip time of a probe to the application, unless it is too busy.
func (p *Calls) ReportProbe(e *swim.Event) {
	if p.on.Probe == nil {
		return
	}
	member, rtt := e.Info.Name, e.RTT
	p.addBulk("Config.OnProbe", 1, func(int) { p.on.Probe(member, rtt) })
}
