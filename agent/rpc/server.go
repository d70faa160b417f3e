package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/auth"
	"serf/agent/internal/control"
	"serf/agent/journal"
)

// ServerConfig configures NewServer. The zero value is ready for use.
type ServerConfig struct {
	// AuthKey is the token that clients must send; empty means none.
	AuthKey string
	// AuthOptional also accepts clients that send no token. A wrong token is still rejected.
	AuthOptional bool
	// AuthRequired rejects clients without a token even if there are only Tokens and no AuthKey.
	AuthRequired bool
	// Anonymous is the role of clients that are admitted without a token; None means Operator.
	Anonymous auth.Role
	// OtherUsers is the highest role of clients without a token, except processes of root and of
	// the agent's user on this host. Only Linux reveals the user. None means that they may do
	// everything except read and change keys; on other systems, that limits only other hosts.
	OtherUsers auth.Role
	// Tokens are further tokens, each with a role. AuthKey has the role operator. Connected clients
	// follow changes of the file. If a subscription is no longer allowed, its connection ends.
	Tokens *auth.Tokens
	// Limiter delays clients with wrong tokens; nil means one of its own.
	Limiter *auth.Limiter
	// UIDs are the users that may connect through a Unix socket, in addition to the check of its
	// mode. Empty means all.
	UIDs []int
	// Build is the program version that Stats reports; empty means none.
	Build string
	// Log receives the log lines of the server; nil discards them.
	Log *journal.Journal
	// Left, if set, is called after the reply to each leave was sent and its connection closed,
	// with the result of the leave. It may call Close. A Close that began while the leave was in
	// progress waits for it.
	Left func(err error)
	// Doctor executes the command doctor; nil means that it is not supported.
	Doctor Doctor
	// OnRefusal is called before members-strict fails because the view is doubtful, usually
	// handler.Handlers.NoteRefusal. Calls may be concurrent. It may be nil.
	OnRefusal func()
	// RelayRun executes the command relay-run, which "serf run" uses; nil means that it is not
	// supported. It is called concurrently.
	// mayDrain reports that the client may change tags, which can also drain a service.
	RelayRun func(ctx context.Context, member string, request []byte, mayDrain bool) []byte
	// TakeRenderReport executes the command report-render, with which "serf render" reports whether
	// its file is current; nil means that it is not supported. All calls of one client have the same
	// context, which ends with its connection. It is called concurrently.
	TakeRenderReport func(connection context.Context, from RenderClient, r RenderReport) error
	// Values executes the commands for shared values; nil means that they are not supported.
	Values Values
	// LockOut executes the commands expect-key and switch-key; nil means that they are not supported.
	LockOut LockOut
	// OnGarbage, if set, is called after each request of more than 128 KiB, like
	// [agent.Config.OnGarbage].
	OnGarbage func(bytes int)
	// ConnsMax limits the connections; 0 means 512.
	ConnsMax int
	// StreamsMax limits the streams of one connection; 0 means 64.
	StreamsMax int
	// QueriesMax limits the running queries of one connection; 0 means 1024, which is also the
	// limit of the agent.
	QueriesMax int
	// EventsMax limits the events that are buffered for each stream. Above it, the oldest are
	// dropped and counted. 0 means 4096, because events that waited for an earlier one arrive
	// together.
	EventsMax int
	// LinesMax limits the log lines that are buffered for each monitor. Further lines are dropped
	// and counted. 0 means 512.
	LinesMax int
	// LoginTimeout limits TLS, handshake and auth together; 0 means 10 s.
	LoginTimeout time.Duration
	// RequestTimeout limits the time from the first to the last byte of a request; 0 means 30 s.
	RequestTimeout time.Duration
	// WriteTimeout is how long a client may take to read 32 KiB of a reply, or one record; 0 means
	// 5 s.
	WriteTimeout time.Duration
}

const (
	acceptBackoffMin = 5 * time.Millisecond
	acceptBackoffMax = time.Second
)

// Server executes the requests of clients.
type Server struct {
	backend  Backend
	cfg      ServerConfig
	gate     control.Gate
	load     *control.Load
	budget   *budget
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup // Serve and conns; Add under mu while open
	counters counters
	commands atomic.Uint64 // that were read

	seesUsers atomic.Bool // the kernel reveals the users of local TCP clients

	mu        sync.Mutex // guards the fields below
	closed    bool       // set by Close, after which nothing is added to running
	listeners map[net.Listener]struct{}
	conns     map[*conn]struct{}
	accepted  uint64
	rejecting int // connections in reject
}

// Counts returns how many connections were accepted and how many commands were read since the
// start.
func (s *Server) Counts() (accepted, commands uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.accepted, s.commands.Load()
}

// Clients returns the number of connected clients.
func (s *Server) Clients() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// EachErrorCounter calls yield for each counter of rejected or dropped clients, requests and
// records.
func (s *Server) EachErrorCounter(yield func(name string, n uint64)) { s.counters.each(yield) }

// NewServer returns a server for backend. It does nothing until Serve.
func NewServer(backend Backend, cfg ServerConfig) *Server {
	setDefault(&cfg.Limiter, new(auth.Limiter))
	setDefault(&cfg.ConnsMax, 512)
	setDefault(&cfg.StreamsMax, 64)
	setDefault(&cfg.QueriesMax, 1024)
	setDefault(&cfg.EventsMax, 4096)
	setDefault(&cfg.LinesMax, 512)
	setDefault(&cfg.LoginTimeout, 10*time.Second)
	setDefault(&cfg.RequestTimeout, 30*time.Second)
	setDefault(&cfg.WriteTimeout, 5*time.Second)
	s := &Server{
		backend:   backend,
		cfg:       cfg,
		gate:      control.Gate{OperatorToken: cfg.AuthKey, Tokens: cfg.Tokens, Limiter: cfg.Limiter},
		load:      control.NewLoad(),
		budget:    newBudget(),
		listeners: make(map[net.Listener]struct{}),
		conns:     make(map[*conn]struct{}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// overloaded counts and logs an error of s.load, and returns its text.
func (s *Server) overloaded(err error) string {
	if errors.Is(err, control.ErrOverloaded) {
		s.counters.overloaded.Add(1)
		s.cfg.Log.PrintfLimited("rpc load", journal.Warn, component, "Rejecting a request for members: too many are waiting")
	}
	return err.Error()
}

func setDefault[T comparable](v *T, value T) { *v = cmp.Or(*v, value) }

// Serve accepts clients of ln until Close, then returns nil. It closes ln. After a failed Accept it
// tries again, with backoff; it returns an error only if ln was closed by other code.
func (s *Server) Serve(ln net.Listener) error {
	opened := s.open(ln)
	if !opened {
		return ln.Close()
	}
	defer s.running.Done()
	if revealsUsers(ln.Addr()) {
		s.seesUsers.Store(true)
	}
	backoff := acceptBackoffMin
	for {
		nc, err := ln.Accept()
		switch {
		case err == nil:
			backoff = acceptBackoffMin
			s.admit(nc)
		case s.ctx.Err() != nil:
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		default:
			s.cfg.Log.PrintfLimited("rpc accept", journal.Err, component, "Failed to accept client: %v", err)
			_ = await(s.ctx, nil, backoff) // Accept fails after Close
			backoff = min(2*backoff, acceptBackoffMax)
		}
	}
}

func (s *Server) open(ln net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.listeners[ln] = struct{}{}
	s.running.Add(1)
	return true
}

// admit starts to serve nc. If there are too many connections, it replaces the oldest
// unauthenticated one, so that idle connections cannot keep clients out.
func (s *Server) admit(nc net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		abort(nc)
		return
	case !s.mayConnect(nc.RemoteAddr()):
		abort(nc)
		s.counters.uidRejected.Add(1)
		s.cfg.Log.PrintfLimitedFor(Origin(nc.RemoteAddr()), "rpc foreign", journal.Warn, component, "Rejecting client %s: user not in rpc_socket_uids", nc.RemoteAddr())
		return
	}
	hasRoom := len(s.conns) < s.cfg.ConnsMax
	if !hasRoom {
		hasRoom = s.evict()
	}
	if !hasRoom {
		s.reject(nc)
		s.counters.rejected.Add(1)
		s.cfg.Log.PrintfLimited("rpc full", journal.Warn, component, "Rejecting client %s: connection limit reached (%d)", nc.RemoteAddr(), s.cfg.ConnsMax)
		return
	}
	s.logAccepted(nc)
	s.accepted++
	c := newConn(s, nc, s.accepted)
	s.conns[c] = struct{}{}
	s.running.Add(1)
	go func() {
		c.serve()
		// forget precedes left, which may call Close. That would otherwise wait for this goroutine.
		s.forget(c)
		defer close(c.closed)
		if c.left != nil {
			c.left()
		}
	}()
}

// rejectingMax is the number of clients above the limit that concurrently get the reason.
const rejectingMax = 16

// reject responds to the handshake of a client above the limit with an error, and closes nc. The
// caller holds s.mu.
func (s *Server) reject(nc net.Conn) {
	if s.rejecting == rejectingMax {
		abort(nc)
		return
	}
	s.rejecting++
	s.running.Go(func() {
		defer context.AfterFunc(s.ctx, func() { abort(nc) })()
		_ = nc.SetDeadline(time.Now().Add(lingerTime))
		// Clients ignore a reply that arrives before their request.
		if _, err := nc.Read(make([]byte, 64)); err == nil {
			_, _ = nc.Write(appendReplyHeader(nil, replyHeader{Error: fmt.Sprintf(textTooManyClients, s.cfg.ConnsMax), Seq: firstSeq}))
			linger(nc, nc)
		}
		abort(nc)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.rejecting--
	})
}

// mayConnect reports whether the process at the other end of a Unix socket has one of the
// configured users.
func (s *Server) mayConnect(remote net.Addr) bool {
	p, local := remote.(process)
	if !local || len(s.cfg.UIDs) == 0 {
		return true
	}
	return p.known && slices.Contains(s.cfg.UIDs, p.uid)
}

// evict closes the oldest unauthenticated connection and reports whether there was one. The caller
// holds s.mu.
func (s *Server) evict() bool {
	var oldest *conn
	for c := range s.conns {
		if c.unauthenticated.Load() && (oldest == nil || c.number < oldest.number) {
			oldest = c
		}
	}
	if oldest == nil {
		return false
	}
	s.cfg.Log.PrintfLimited("rpc evict", journal.Warn, component, "Closing unauthenticated client %s: connection limit reached", oldest.peer)
	s.counters.evicted.Add(1)
	oldest.cancel()
	abort(oldest.net)
	delete(s.conns, oldest) // makes room now; its goroutine still calls forget
	return true
}

func (s *Server) forget(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.mu.Unlock()
	s.running.Done()
}

// Close ends all connections and listeners, cancels their requests, and waits until all have ended,
// including calls of ServerConfig.Left. It can be called more than once.
func (s *Server) Close() error {
	s.mu.Lock()
	s.closed = true
	s.cancel()
	for ln := range s.listeners {
		_ = ln.Close()
	}
	clear(s.listeners)
	open := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range open {
		abort(c.net)
	}
	s.running.Wait()
	for _, c := range open {
		<-c.closed
	}
	return nil
}
