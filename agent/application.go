package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
	"serf/swim"
)

// Limits of messages and state in bytes.
const (
	// StateBytesMax is the maximum length of the state that [State].Local returns: 8 MiB.
	StateBytesMax = membership.ApplicationStateMax
	// MessageBytesMax is the maximum length of a message for [Agent.Send]: 1 MiB.
	MessageBytesMax = eventbus.MessageBytesMax
	// BroadcastBytesMax is the maximum length of a message for [Agent.Broadcast]: 1 KiB.
	BroadcastBytesMax = eventbus.BroadcastBytesMax
)

const (
	// callsMax is the maximum number of calls that wait for the application.
	callsMax = 1024
	// callBytesMax is the maximum total length of their messages and states. The state of one
	// member always fits.
	callBytesMax = 2 * StateBytesMax
	// directMax is the maximum number of messages from Send that wait for the application. Each
	// occupies a stream, and push/pulls need streams, too.
	directMax = 32
	// localTimeout is how long a push/pull waits for the local state. Without it, the push/pull
	// still synchronizes the members.
	localTimeout = time.Second
	// stateInterval is the minimum time between push/pulls with the state that this agent starts,
	// except for joins. A new member repeats push/pulls within seconds to find all members, and
	// encoding and merging a large state each time would be slow.
	stateInterval = 10 * time.Second
	// closeTimeout is how long Shutdown waits for a running call.
	closeTimeout = 3 * time.Second
)

// State is state that the application shares with its instances on other members. Members exchange
// it when one joins the other, and regularly with a random member: every 30 s with [Default]. This
// also merges the states of both sides after a partition. Changes that must arrive earlier can be
// sent with [Agent.Broadcast] in addition. If a new member joins only members without a State, it
// searches for one with a State, which takes some seconds.
//
// Merging must give the same result in any order and however often it is repeated, for example by
// keeping the latest version of each entry.
//
// The agent calls these methods and [Config.OnMessage] one at a time, in a separate goroutine, and
// possibly before [Start] returns. While one of them is running, members still detect failures and
// exchange their member lists, but not the state. A panic is logged and reported to
// [Config.OnStateError].
type State interface {
	// Local returns the encoded local state, at most [StateBytesMax] bytes, within a second. The
	// slice must not be modified later. join reports whether one of the two members joins the
	// other.
	Local(join bool) []byte
	// Merge adds the state of another member to the local state. from is the name of that member.
	// Merge may keep and modify the slice.
	Merge(from string, state []byte, join bool)
}

// Message is a message of another member's application. The receiver may keep and modify it.
type Message struct {
	From    string // name of the member
	Payload []byte
	// Broadcast reports that it was sent to all members.
	Broadcast bool
}

// Send sends payload to the application of one member, at most [MessageBytesMax] bytes. It returns
// when [Config.OnMessage] has returned there, after 10 s at most.
//
// Errors are [ErrTooLarge], [ErrUnknownMember], [ErrNoReceiver], [ErrBusy] if 32 messages already
// wait for that application, and errors of the network. After a timeout, the message may still
// arrive.
func (a *Agent) Send(ctx context.Context, member string, payload []byte) error {
	payload = bytes.Clone(payload)
	_, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		return l.cluster.Send(now, tok, member, payload)
	}})
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF):
		err = ErrNoReceiver
	case errors.Is(err, swim.ErrRemote) && strings.HasSuffix(err.Error(), busyText):
		err = ErrBusy
	}
	return fmt.Errorf("failed to send to %s: %w", journal.QuoteUnprintable(member), err)
}

// Broadcast sends payload to the applications of all other members by gossip, at most
// [BroadcastBytesMax] bytes. It returns when the message is queued.
//
// Messages arrive at most once and in any order. With up to 20 messages per second in the whole
// cluster, most arrive within 0.1 s. With more, some arrive seconds later. The limit is about 40
// long or 150 short messages per second; above it, Broadcast returns [ErrQueueFull]. With many
// members or much packet loss, some members may miss a message. Use [Agent.Send] for messages that
// are longer or must arrive.
//
// The limit is lower in a cluster of more than 64 members that includes HashiCorp Serf or earlier
// releases. Broadcast then returns [ErrQueueFull] before their gossip is overloaded.
//
// Unlike [Agent.UserEvent], a message is not visible to subscribers, event handlers and HashiCorp
// Serf. In logs and metrics, it counts as a query.
func (a *Agent) Broadcast(ctx context.Context, payload []byte) error {
	payload = bytes.Clone(payload)
	_, err := a.do(ctx, command{run: func(l *loop, now time.Time) error {
		return l.cluster.Broadcast(now, payload)
	}})
	return err
}

// application calls the functions that the embedding program has configured, one at a time. The
// goroutine that calls them runs only while there are calls.
type application struct {
	state        State
	onMessage    func(Message)
	onStateError func(error)
	log          *journal.Journal
	direct       chan struct{} // holds a token per message whose sender waits

	messagesDropped, statesDropped atomic.Uint64

	mu     sync.Mutex
	queue  []call
	bytes  int           // of all calls in queue
	sent   time.Time     // start of the last push/pull with the state
	idle   chan struct{} // closed when the goroutine ends; nil if there is none
	closed bool
}

// call is a call of the application.
type call struct {
	ctx   context.Context
	name  string // in the log
	bytes int
	do    func()
	done  chan error // receives the result; with a buffer of one
}

func newApplication(cfg *Config) *application {
	return &application{
		state: cfg.State, onMessage: cfg.OnMessage, onStateError: cfg.OnStateError, log: cfg.Log,
		direct: make(chan struct{}, directMax),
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
	c := call{ctx: ctx, name: name, bytes: bytes, do: do, done: make(chan error, 1)}
	p.queue = append(p.queue, c)
	p.bytes += bytes
	if p.idle == nil {
		p.idle = make(chan struct{})
		go p.run(p.idle)
	}
	return c.done
}

// run makes calls until there are none.
func (p *application) run(idle chan struct{}) {
	defer close(idle)
	for {
		p.mu.Lock()
		if len(p.queue) == 0 {
			p.queue, p.idle = nil, nil
			p.mu.Unlock()
			return
		}
		c := p.queue[0]
		p.queue[0] = call{}
		p.queue = p.queue[1:]
		p.bytes -= c.bytes
		p.mu.Unlock()
		c.done <- p.call(c)
	}
}

// call runs c. It returns an error if ctx has ended or the application panics.
func (p *application) call(c call) (err error) {
	if c.ctx.Err() != nil {
		return c.ctx.Err()
	}
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("agent: panic in %s: %v", c.name, cause)
			p.log.Printf(journal.Err, "agent", "%v\n%s", err, debug.Stack())
			p.stateError(err)
		}
	}()
	c.do()
	return nil
}

// stateError reports err to the application, in the goroutine of its calls.
func (p *application) stateError(err error) {
	if p.onStateError != nil {
		p.onStateError(err)
	}
}

// local returns the local state for a push/pull, or nil if there is none. It does not wait longer
// than localTimeout.
func (p *application) local(join bool) []byte {
	ctx, cancel := context.WithTimeout(context.Background(), localTimeout)
	defer cancel()
	state := make(chan []byte, 1)
	done := p.add(ctx, "State.Local", 0, func() {
		s := p.state.Local(join)
		if len(s) > StateBytesMax {
			err := fmt.Errorf("%w (%d > %d bytes)", ErrStateTooLarge, len(s), StateBytesMax)
			p.log.PrintfLimited("state too large", journal.Err, "agent", "%v", err)
			p.stateError(err)
			s = nil
		}
		state <- s
	})
	if done == nil {
		return nil
	}
	select {
	case s := <-state:
		return s
	case err := <-done:
		if err == nil {
			return <-state
		}
	case <-ctx.Done():
		p.log.PrintfLimited("state timeout", journal.Warn, "agent",
			"push/pull without the state of the application, which has been busy for %v", localTimeout)
	}
	return nil
}

// merge passes the state of another member to the application.
func (p *application) merge(s *membership.ApplicationState) {
	if p.state == nil {
		return
	}
	do := func() { p.state.Merge(s.From, s.State, s.Join) }
	if p.add(context.Background(), "State.Merge", len(s.State), do) == nil {
		p.statesDropped.Add(1) // a later push/pull has it, too
	}
}

// receive queues a message for the application. It is skipped if ctx ends first.
func (p *application) receive(ctx context.Context, m *membership.ApplicationMessage) <-chan error {
	done := p.add(ctx, "Config.OnMessage", len(m.Payload), func() {
		p.onMessage(Message{From: m.From, Payload: m.Payload, Broadcast: m.Exchange == 0})
	})
	if done == nil {
		p.messagesDropped.Add(1)
	}
	return done
}

// Errors that the sender of a direct message receives.
const (
	busyText   = "application is busy"
	failedText = "application failed to process the message"
)

// reply waits until the application has processed a direct message. It returns the reply for the
// sender.
func (p *application) reply(ctx context.Context, m *membership.ApplicationMessage) []byte {
	select {
	case p.direct <- struct{}{}:
		defer func() { <-p.direct }()
	default:
		p.messagesDropped.Add(1)
		return swim.AppendErrorMessage(nil, busyText)
	}
	done := p.receive(ctx, m)
	if done == nil {
		return swim.AppendErrorMessage(nil, busyText)
	}
	select {
	case err := <-done:
		if err == nil {
			return swim.AppendUserReply(nil)
		}
		if ctx.Err() == nil {
			return swim.AppendErrorMessage(nil, failedText)
		}
	case <-ctx.Done():
	}
	return swim.AppendErrorMessage(nil, busyText)
}

// flush waits until the application has processed everything that it has received so far.
func (p *application) flush(ctx context.Context) {
	done := p.add(ctx, "", 0, func() {})
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// close drops all calls that have not started, and waits for the running one.
func (p *application) close() {
	p.mu.Lock()
	p.closed = true
	for _, c := range p.queue {
		c.done <- ErrClosed
	}
	p.queue = nil
	idle := p.idle
	p.mu.Unlock()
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

// request adds the state of the application to the request of a push/pull, unless it was exchanged
// shortly before. s is nil for other requests.
func (p *application) request(name string, s *swim.State) *swim.State {
	if s == nil || p.state == nil || !p.isDue(s.Join) {
		return s
	}
	return membership.WithApplicationState(s, name, p.local(s.Join))
}

func (p *application) isDue(join bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !join && !p.sent.IsZero() && time.Since(p.sent) < stateInterval {
		return false
	}
	p.sent = time.Now()
	return true
}

// respond adds the state of the application to the response s.
func (p *application) respond(name string, s *swim.State) *swim.State {
	if s == nil || p.state == nil {
		return s
	}
	return membership.WithApplicationState(s, name, p.local(s.Join))
}

// onMessage passes a message to the application. A message over a stream is passed on by the
// goroutine of the stream, which then replies.
func (l *loop) onMessage(m *membership.ApplicationMessage) {
	app := l.agent.application
	reply, open := l.accepted[m.Exchange]
	switch {
	case app.onMessage == nil:
	case m.Exchange == 0:
		app.receive(context.Background(), m)
	case open:
		delete(l.accepted, m.Exchange)
		reply <- response{message: m}
	}
}
