package runlink

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/link"
	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/swim"
)

// Runs use a limited number of streams, so that push/pulls continue. Replies may be delayed on half
// of them, so that waiting for scripts does not keep other scripts from starting.
const (
	urgentDialsMax = 32 // in addition to dialsMax
	dialsMax       = 48
	acceptsMax     = 16
)

const (
	// queueTimeout is how long a request waits for a stream. The command repeats it.
	queueTimeout = time.Second
	// A silent address holds a stream until its timeout. For silenceTime after that, its
	// requests share silentDialsMax streams, so that other members can still be reached.
	silentDialsMax = 16
	silenceTime    = time.Minute
)

// flagMayDrain is Origin.MayDrain in the flags of the query. It is not in the body, which the agent
// relays as its client has written it.
const flagMayDrain uint32 = 1 << 3

// Config configures Streams.
type Config struct {
	Link  *link.Link
	Views *views.History
	Log   *journal.Journal
	// NewQuery returns a query from this member with the current Lamport time.
	NewQuery func(context.Context) (eventbus.QueryMessage, error)
	// Publish passes an event to the subscribers.
	Publish func(eventbus.Event)
}

// Streams exchanges requests and replies with single members.
type Streams struct {
	ctx      context.Context
	cfg      Config
	query    string                                                // replaces the name of a run's query, unless it is empty
	command  string                                                // for messages
	reply    atomic.Pointer[func(context.Context, Request) []byte] // nil: no runs
	dials    chan struct{}                                         // a token per stream
	urgent   chan struct{}                                         // dials of urgent requests
	accepted atomic.Int64
	silent   silentAddrs
	rejected atomic.Uint64
}

// NewStreams returns Streams that end with ctx.
func NewStreams(ctx context.Context, cfg Config) *Streams {
	r := &Streams{ctx: ctx, cfg: cfg, command: "serf run", dials: make(chan struct{}, dialsMax), urgent: make(chan struct{}, urgentDialsMax)}
	r.silent.dials = make(chan struct{}, silentDialsMax)
	r.silent.since = make(map[netip.AddrPort]time.Time)
	return r
}

// Rejected returns the number of requests in either direction for which there was no stream.
func (r *Streams) Rejected() uint64 { return r.rejected.Load() }

// silentAddrs remembers the addresses whose last stream has timed out. Each entry has occupied a
// stream for its timeout, which limits their number.
type silentAddrs struct {
	dials chan struct{} // a token per stream to one of them

	mu    sync.Mutex
	since map[netip.AddrPort]time.Time
}

func (s *silentAddrs) contains(addr netip.AddrPort) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.since[addr]) < silenceTime
}

func (s *silentAddrs) note(addr netip.AddrPort, isSilent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isSilent {
		delete(s.since, addr)
		return
	}
	maps.DeleteFunc(s.since, func(_ netip.AddrPort, t time.Time) bool { return time.Since(t) >= silenceTime })
	s.since[addr] = time.Now()
}

// takeToken waits for room in tokens, and reports whether it has added one.
func takeToken(ctx context.Context, tokens chan<- struct{}) bool {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	select {
	case tokens <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// reject counts and logs a request for which there is no stream.
func (r *Streams) reject(direction string, limit int) {
	r.rejected.Add(1)
	r.cfg.Log.PrintfLimited(r.command+" streams "+direction, journal.Warn, "agent",
		"Too many %s requests for %s, rejecting one (limit: %d)", direction, r.command, limit)
}

// Serve makes reply answer all further requests. It is called concurrently, outside the event loop.
func (r *Streams) Serve(reply func(context.Context, Request) []byte) { r.reply.Store(&reply) }

// Record adds a run that this agent relays to its events.
func (r *Streams) Record(name, id string) {
	r.cfg.Publish(eventbus.Event{Type: eventbus.RunSent, Name: name, Payload: []byte(id)})
}

// Exchange sends a request to an address over a stream, and returns the reply. The error is io.EOF
// if the peer closes the stream without a reply, as agents without runs do.
func (r *Streams) Exchange(ctx context.Context, to netip.AddrPort, body []byte) ([]byte, error) {
	return r.ExchangeWith(ctx, to, body, Options{})
}

// ExchangeWith is like Exchange, with options.
func (r *Streams) ExchangeWith(ctx context.Context, to netip.AddrPort, body []byte, o Options) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.ctx, cancel)()
	m, err := r.cfg.NewQuery(ctx)
	if err != nil {
		return nil, err
	}
	m.Payload = body
	if r.query != "" {
		m.Name = []byte(r.query)
	}
	if o.MayDrain {
		m.Flags |= flagMayDrain
	}
	// A host may be unable to reach its own advertised address.
	if reply := r.reply.Load(); reply != nil && to == r.cfg.Views.Latest().Local.Addr {
		return (*reply)(ctx, runRequest(&m, to, r.cfg.Link.StreamTimeout()/2)), nil
	}
	dials := r.dials
	if o.IsUrgent {
		dials = r.urgent
	} else if r.silent.contains(to) {
		if !takeToken(ctx, r.silent.dials) {
			return nil, os.ErrDeadlineExceeded // as its last stream
		}
		defer func() { <-r.silent.dials }()
	}
	if !takeToken(ctx, dials) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		r.reject("outgoing", cap(dials))
		return nil, ErrOverloaded
	}
	defer func() { <-dials }()
	if o.IsUrgent || len(dials) <= dialsMax/2 {
		m.Timeout = r.cfg.Link.StreamTimeout() / 2 // how long the member may delay its reply
	}
	deadline := time.Now().Add(r.cfg.Link.StreamTimeout())
	result := r.cfg.Link.Dial(ctx, link.Dial{To: to, Body: swim.AppendUserStream(nil, eventbus.AppendQuery(nil, &m)), WantReply: true, Deadline: deadline})
	if ctx.Err() == nil { // otherwise the peer has not had all its time
		r.silent.note(to, result.Err != nil && !time.Now().Before(deadline))
	}
	if result.Err != nil {
		return nil, result.Err
	}
	return decodeRunReply(result.Body)
}

func runRequest(m *eventbus.QueryMessage, from netip.AddrPort, hold time.Duration) Request {
	origin := Origin{
		Name: string(m.SourceNode), Addr: from.Addr().Unmap(), LTime: m.LTime, MayDrain: m.Flags&flagMayDrain != 0,
	}
	return Request{Origin: origin, Hold: hold, Body: m.Payload}
}

// decodeRunReply returns the payload of an ack, or the error of an error message.
func decodeRunReply(b []byte) ([]byte, error) {
	if text, err := swim.DecodeErrorMessage(b); err == nil {
		return nil, fmt.Errorf("%w: %.256s", swim.ErrRemote, text)
	}
	ack, err := swim.DecodeAck(b)
	return ack.Payload, err
}

// Respond replies to in if it is the request of a run, and reports whether it was one.
func (r *Streams) Respond(in *link.Request) bool {
	reply := r.reply.Load()
	if reply == nil || len(in.Message) == 0 || swim.MessageType(in.Message[0]) != swim.TypeUser {
		return false
	}
	payload, err := swim.DecodeUserStream(in.Message)
	m, isRun := eventbus.DecodeRunQuery(payload)
	if r.query != "" {
		isRun = string(m.Name) == r.query
	}
	if err != nil || !isRun {
		return false
	}
	open := r.accepted.Add(1)
	defer r.accepted.Add(-1)
	hold := min(m.Timeout, r.cfg.Link.StreamTimeout()/2)
	if open > acceptsMax/2 {
		hold = 0
	}
	response := swim.AppendErrorMessage(nil, "too many requests of "+r.command)
	if open <= acceptsMax {
		body := (*reply)(r.ctx, runRequest(&m, in.Peer, hold))
		response = swim.AppendAck(nil, &swim.Ack{Payload: body})
	} else {
		r.reject("incoming", acceptsMax)
	}
	_ = in.TryReply(nil, response) // the command repeats a request without a reply
	return true
}
