package httpapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/auth"
	"serf/agent/internal/control"
	"serf/agent/internal/verdict"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/membership"
	"serf/transport/envelope"
)

// component names this package in the log.
const component = "agent.http"

// Agent is a running member. *agent.Agent implements it.
type Agent interface {
	Name() string
	View() *membership.View
	RatedView() agent.RatedView
	Changed(ctx context.Context, since *membership.View) (*membership.View, error)
	LastFailure(member string) (agent.Failure, bool)
	Tags() map[string]string
	JoinEach(ctx context.Context, addrs []string, replay bool) (n int, failures []error, err error)
	Keyring() *envelope.Keyring
	Encryption() agent.Encryption
	EachErrorCounter(yield func(name string, n uint64))
	Metrics(ctx context.Context) (agent.Metrics, error)
	CheckHealth(ctx context.Context) error
	Done() <-chan struct{}
}

// Config configures New.
type Config struct {
	Agent Agent
	// Backend executes requests. After its Leave has returned, the process continues long enough to
	// send the response.
	Backend rpc.Backend
	// Handlers returns the state of each event handler; nil means that there are no event handlers.
	Handlers func() []HandlerStatus
	// OnRefusal is called before a strict request fails because the view is doubtful, usually
	// handler.Handlers.NoteRefusal. Calls may be concurrent. It may be nil.
	OnRefusal func()
	// Version is that of the program.
	Version string
	// Doctor finds the causes of trouble.
	Doctor rpc.Doctor
	// Values has the values that all members share; nil means that they are not supported.
	Values rpc.Values
	// Verdict is doctor.Doctor.Verdict. If it is nil, only the member list is judged.
	Verdict func() verdict.Verdict
	// Ready returns nil if the agent has joined its cluster, or has none to join, and otherwise the
	// reason why it is not ready.
	Ready func() error
	// EachErrorCounter calls yield for each error counter of other parts of the process; nil means
	// none.
	EachErrorCounter func(yield func(name string, n uint64))
	// Collect adds metrics that other parts of the process count; nil adds none.
	Collect func(*Exposition)

	// Tokens are the tokens of clients; nil means none.
	Tokens *auth.Tokens
	// OperatorToken has the role operator; empty means none.
	OperatorToken string
	// Limiter delays clients with wrong tokens. Share it with other listeners.
	Limiter *auth.Limiter
	// Anonymous are the roles of clients without a token.
	Anonymous Anonymous
	// Hosts are additional host names that browsers may use, for example serf.example.com or
	// *.example.com.
	Hosts []string
	Log   *journal.Journal
}

// Anonymous are the roles of clients without a token.
type Anonymous struct {
	// Socket is for root and the agent's user on a Unix socket. Other users get the lower one of
	// Socket and Local.
	Socket auth.Role
	Local  auth.Role // clients that connect from and to a loopback address
	Remote auth.Role // all others, and all requests that seem to come through a proxy
}

// Server serves an agent over HTTP.
type Server struct {
	cfg         Config
	http        http.Server
	counters    counters
	requests    [4]atomic.Uint64 // by the first digit of the status: 2xx to 5xx
	origins     *http.CrossOriginProtection
	started     time.Time
	history     *history
	gate        control.Gate
	load        *control.Load
	selections  selections
	coordinates coordinates
	// Each kind of long request has its own places, so that readers cannot keep operators out.
	streams, waits, queries, logs places
	responseBytes                 atomic.Int64 // that all queries have collected
}

// New returns a server. It does nothing until Serve.
func New(cfg Config) *Server {
	if cfg.Verdict == nil {
		cfg.Verdict = func() verdict.Verdict { return verdict.Of(cfg.Agent.RatedView()) }
	}
	s := &Server{
		cfg: cfg, origins: http.NewCrossOriginProtection(), started: time.Now(), history: newHistory(cfg.Agent, cfg.Backend),
		load: control.NewLoad(),
	}
	s.streams = places{make(chan struct{}, streamsMax), "event streams", &s.counters.streamsRefused}
	s.logs = places{make(chan struct{}, logsMax), "log streams", &s.counters.streamsRefused}
	s.waits = places{make(chan struct{}, waitsMax), "waiting requests", &s.counters.waitsRefused}
	s.queries = places{make(chan struct{}, queriesMax), "queries", &s.counters.waitsRefused}
	s.gate = control.Gate{OperatorToken: cfg.OperatorToken, Tokens: cfg.Tokens, Limiter: cmp.Or(cfg.Limiter, new(auth.Limiter))}
	s.http = http.Server{
		Handler:           s.handler(),
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       bodyTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    headerBytesMax - 4096, // the library allows 4 KiB more
		ErrorLog:          discardLog,
		ConnContext:       withConn,
		ConnState:         noteState,
	}
	return s
}

// Serve serves the clients of ln, with TLS if settings is not nil, until Close. Call it only
// once: each call records the events again.
func (s *Server) Serve(ln net.Listener, settings *tls.Config) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go s.history.run(ctx)
	ln = limit(ln, &s.counters, s.cfg.Log)
	if settings != nil {
		ln = tls.NewListener(ln, settings)
	}
	if err := s.http.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close closes the listener and all connections.
func (s *Server) Close() error { return s.http.Close() }

// EachErrorCounter calls yield for each counter of rejected clients and requests.
func (s *Server) EachErrorCounter(yield func(name string, n uint64)) {
	yield("connections_refused", s.counters.connectionsRefused.Load())
	yield("streams_refused", s.counters.streamsRefused.Load())
	yield("waits_refused", s.counters.waitsRefused.Load())
	yield("requests_overloaded", s.counters.overloaded.Load())
	yield("clients_stalled", s.counters.clientsStalled.Load())
	yield("wrong_keys", s.counters.wrongTokens.Load())
	yield("requests_bad", s.counters.requestsBad.Load())
	yield("requests_too_large", s.counters.requestsTooLarge.Load())
}

// Stats returns the group "http" of "serf info".
func (s *Server) Stats() map[string]string {
	stats := make(map[string]string)
	for i := range s.requests {
		if n := s.requests[i].Load(); n > 0 {
			stats[fmt.Sprintf("requests_%dxx", i+2)] = strconv.FormatUint(n, 10)
		}
	}
	s.EachErrorCounter(func(name string, n uint64) {
		if n > 0 {
			stats[name] = strconv.FormatUint(n, 10)
		}
	})
	return stats
}

type connKey struct{}

// withConn stores the connection of a request in its context.
func withConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// connOf returns the connection of a request: a *limitedConn, or a *tls.Conn that contains one.
func connOf(r *http.Request) net.Conn { return r.Context().Value(connKey{}).(net.Conn) }
