package agent

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/internal/runlink"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/swim"
	"serf/transport"
)

// This file transfers the requests and replies of "serf run". They change nothing in the state
// machine, so they do not pass through it.

// Runs use at most 64 streams, so that push/pulls continue. Replies may be delayed on half of
// them, so that waiting for scripts does not keep other scripts from starting.
const (
	runDialsMax   = 48
	runAcceptsMax = 16
)

const (
	// runQueueTimeout is how long a request waits for a stream. The command repeats it.
	runQueueTimeout = time.Second
	// A silent address holds a stream until its timeout. For runSilenceTime after that, its
	// requests share runSilentDialsMax streams, so that other members can still be reached.
	runSilentDialsMax = 16
	runSilenceTime    = time.Minute
)

// runFlagMayDrain is runlink.Origin.MayDrain in the flags of the query. It is not in the body,
// because older agents relay that as their clients have written it.
const runFlagMayDrain uint32 = 1 << 3

func init() {
	runlink.NetworkOf = func(a any) runlink.Network { return &a.(*Agent).runs }
}

// runStreams implements runlink.Network.
type runStreams struct {
	agent    *Agent
	reply    atomic.Pointer[func(context.Context, runlink.Request) []byte] // nil: no runs
	dials    chan struct{}                                                 // a token per stream
	accepted atomic.Int64
	silent   silentAddrs
	rejected atomic.Uint64 // requests in either direction for which there was no stream
}

func (r *runStreams) open(a *Agent) {
	r.agent, r.dials, r.silent.dials = a, make(chan struct{}, runDialsMax), make(chan struct{}, runSilentDialsMax)
}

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
	return time.Since(s.since[addr]) < runSilenceTime
}

func (s *silentAddrs) note(addr netip.AddrPort, isSilent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isSilent {
		delete(s.since, addr)
		return
	}
	if s.since == nil {
		s.since = make(map[netip.AddrPort]time.Time)
	}
	maps.DeleteFunc(s.since, func(_ netip.AddrPort, t time.Time) bool { return time.Since(t) >= runSilenceTime })
	s.since[addr] = time.Now()
}

// takeToken waits for room in tokens, and reports whether it has added one.
func takeToken(ctx context.Context, tokens chan<- struct{}) bool {
	ctx, cancel := context.WithTimeout(ctx, runQueueTimeout)
	defer cancel()
	select {
	case tokens <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// reject counts and logs a request for which there is no stream.
func (r *runStreams) reject(direction string, limit int) {
	r.rejected.Add(1)
	r.agent.log.PrintfLimited("run streams "+direction, journal.Warn, "agent",
		"Too many %s requests of serf run, rejecting one (limit: %d)", direction, limit)
}

// Serve implements runlink.Network.
func (r *runStreams) Serve(reply func(context.Context, runlink.Request) []byte) {
	r.reply.Store(&reply)
}

// Record implements runlink.Network.
func (r *runStreams) Record(name, id string) {
	r.agent.events.publish(Event{Type: eventbus.RunSent, Name: name, Payload: []byte(id)})
}

// Exchange implements runlink.Network. The timeout of the query is how long the member may delay
// its reply.
func (r *runStreams) Exchange(ctx context.Context, to netip.AddrPort, body []byte) ([]byte, error) {
	a := r.agent
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(a.ctx, cancel)()
	m, err := ask(ctx, a, func(l *loop, _ time.Time) (eventbus.QueryMessage, error) { return l.cluster.RunQuery(), nil })
	if err != nil {
		return nil, err
	}
	m.Payload = body
	if runlink.MayDrain(ctx) {
		m.Flags |= runFlagMayDrain
	}
	// A host may be unable to reach its own advertised address.
	if reply := r.reply.Load(); reply != nil && to == a.View().Local.Addr {
		return (*reply)(ctx, runRequest(&m, to, a.streams.timeout/2)), nil
	}
	if r.silent.contains(to) {
		if !takeToken(ctx, r.silent.dials) {
			return nil, os.ErrDeadlineExceeded // as its last stream
		}
		defer func() { <-r.silent.dials }()
	}
	if !takeToken(ctx, r.dials) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		r.reject("outgoing", runDialsMax)
		return nil, runlink.ErrOverloaded
	}
	defer func() { <-r.dials }()
	if len(r.dials) <= runDialsMax/2 {
		m.Timeout = a.streams.timeout / 2
	}
	deadline := time.Now().Add(a.streams.timeout)
	result := a.dial(ctx, dial{to: to, body: swim.AppendUserStream(nil, eventbus.AppendQuery(nil, &m)), wantReply: true, deadline: deadline})
	r.silent.note(to, result.err != nil && !time.Now().Before(deadline))
	if result.err != nil {
		return nil, result.err
	}
	return decodeRunReply(result.body)
}

func runRequest(m *eventbus.QueryMessage, from netip.AddrPort, hold time.Duration) runlink.Request {
	origin := runlink.Origin{
		Name: string(m.SourceNode), Addr: from.Addr().Unmap(), LTime: m.LTime, MayDrain: m.Flags&runFlagMayDrain != 0,
	}
	return runlink.Request{Origin: origin, Hold: hold, Body: m.Payload}
}

// decodeRunReply returns the payload of an ack, or the error of an error message.
func decodeRunReply(b []byte) ([]byte, error) {
	if text, err := swim.DecodeErrorMessage(b); err == nil {
		return nil, fmt.Errorf("%w: %.256s", swim.ErrRemote, text)
	}
	ack, err := swim.DecodeAck(b)
	return ack.Payload, err
}

// serve replies to message if it is the request of a run, and reports whether it was one. label is
// that of the request.
func (r *runStreams) serve(conn net.Conn, label string, message []byte) bool {
	reply := r.reply.Load()
	if reply == nil || len(message) == 0 || swim.MessageType(message[0]) != swim.TypeUser {
		return false
	}
	payload, err := swim.DecodeUserStream(message)
	m, isRun := eventbus.DecodeRunQuery(payload)
	if err != nil || !isRun {
		return false
	}
	a := r.agent
	open := r.accepted.Add(1)
	defer r.accepted.Add(-1)
	hold := min(m.Timeout, a.streams.timeout/2)
	if open > runAcceptsMax/2 {
		hold = 0
	}
	response := swim.AppendErrorMessage(nil, "too many requests of serf run")
	if open <= runAcceptsMax {
		body := (*reply)(a.ctx, runRequest(&m, transport.RemoteAddr(conn), hold))
		response = swim.AppendAck(nil, &swim.Ack{Payload: body})
	} else {
		r.reject("incoming", runAcceptsMax)
	}
	_ = conn.SetDeadline(time.Now().Add(a.streams.timeout))
	_ = a.send(conn, label, response, false) // the command repeats a request without a reply
	return true
}
