package dns

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"net"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent"
	"serf/agent/internal/control"
	"serf/agent/journal"
)

// component names this package in the log.
const component = "agent.dns"

const (
	connsMax       = 256              // open TCP connections; further clients wait
	sourceConnsMax = 64               // open TCP connections of one source, except this host
	connTimeout    = 10 * time.Second // maximum time to receive a request, and to send a response
	requestMax     = 4096             // length of a request over TCP; usually less than 100 bytes

	// domainBytesMax is lower than the limit of DNS, so that member names fit before the domain.
	domainBytesMax = 200
	// ttlMax limits how long clients may use members that have failed.
	ttlMax = time.Hour
)

// Config describes a Server.
type Config struct {
	// Addr is the address for UDP and TCP, host:port.
	Addr string
	// Domain is the domain of all names, such as serf.internal.
	Domain string
	// TTL is how long clients can cache answers.
	TTL time.Duration
	// RatedView returns the current members, usually [agent.Agent.RatedView]. Answers that may be
	// wrong because of a doubtful view are replaced by SERVFAIL. It is called concurrently.
	RatedView func() agent.RatedView
	// RateLimit is the number of complete UDP responses to each other host in one second. Above it,
	// clients are told to use TCP. 0 means 200.
	RateLimit int
	// Log receives warnings about limits; nil discards them.
	Log *journal.Journal
}

// Check returns all errors in the configuration.
func (c Config) Check() error {
	var errs []error
	if host, port, err := net.SplitHostPort(c.Addr); err != nil {
		errs = append(errs, fmt.Errorf("invalid address: %w", err))
	} else if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		errs = append(errs, fmt.Errorf("invalid address %q: want a port from 0 to 65535", c.Addr))
	} else if _, err := strconv.Atoi(host); err == nil && host != "0" {
		errs = append(errs, fmt.Errorf("invalid host %q: want HOST:PORT, for example 127.0.0.1:%s", host, host))
	} else if _, err := net.ResolveTCPAddr("tcp", c.Addr); err != nil {
		errs = append(errs, fmt.Errorf("invalid address %q: %w", c.Addr, err))
	}
	if domain := strings.TrimSuffix(c.Domain, "."); !isHostName(domain) || len(domain) > domainBytesMax {
		errs = append(errs, fmt.Errorf("invalid domain %q: want a name such as serf.internal, with at most %d characters",
			c.Domain, domainBytesMax))
	}
	if c.TTL < 0 || c.TTL > ttlMax {
		errs = append(errs, fmt.Errorf("invalid TTL %v: want 0s to %v", c.TTL, ttlMax))
	}
	if c.RateLimit < 0 {
		errs = append(errs, fmt.Errorf("invalid rate limit %d: want a positive number", c.RateLimit))
	}
	return errors.Join(errs...)
}

// Server answers requests over UDP and TCP.
type Server struct {
	cfg      Config
	domain   string
	packets  []*packetConn
	listener net.Listener
	wg       sync.WaitGroup

	conns  control.Conns
	load   *control.Load
	closed context.Context
	close  context.CancelFunc
	seed   maphash.Seed // of indexOf

	// mu guards the three fields below.
	mu     sync.Mutex
	serial uint32 // of the zone: the time of its last change; it grows with each new index
	// index is nil if the next request must build it. Requests read it without mu, so it must not
	// be modified after zone has returned it.
	index    *index
	restarts restarts

	queries, malformed, rateLimited, partial atomic.Uint64
	connectionsRefused, connectionsDelayed   atomic.Uint64
	responses                                [16]atomic.Uint64 // by response code
}

// Listen starts a server.
func Listen(cfg Config) (*Server, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	family := ""
	if ap, err := netip.ParseAddrPort(cfg.Addr); err == nil && ap.Addr().Is4() {
		family = "4" // otherwise 0.0.0.0 includes IPv6
	}
	listener, err := net.Listen("tcp"+family, cfg.Addr)
	if err != nil {
		return nil, err
	}
	packets, err := listenPackets(listener.Addr().(*net.TCPAddr))
	if err != nil {
		_ = listener.Close()
		return nil, err
	}
	s := &Server{
		cfg: cfg, domain: lower(strings.TrimSuffix(cfg.Domain, ".")) + ".",
		packets: packets, listener: listener, conns: control.Conns{Max: connsMax, SourceMax: sourceConnsMax},
		load: control.NewLoad(), seed: maphash.MakeSeed(),
	}
	s.conns.OnFull = func() {
		s.connectionsDelayed.Add(1)
		cfg.Log.PrintfLimited("dns full", journal.Warn, component, "Connection limit reached (%d): closing idle connections", connsMax)
	}
	s.closed, s.close = context.WithCancel(context.Background())
	for _, conn := range packets {
		s.wg.Go(func() { s.servePackets(conn) })
	}
	s.wg.Go(s.serveConns)
	s.wg.Go(s.observeRestarts)
	return s, nil
}

// Addr returns the address that the server listens on.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Close stops the server. It can be called with a nil Server.
func (s *Server) Close() {
	if s == nil {
		return
	}
	s.close()
	_ = s.listener.Close()
	closeAll(s.packets)
	s.wg.Wait()
}

// Stats returns the counters for "serf info".
func (s *Server) Stats() map[string]string {
	stats := make(map[string]string)
	for name, n := range map[string]*atomic.Uint64{
		"queries": &s.queries, "malformed": &s.malformed, "rate_limited": &s.rateLimited,
		"connections_refused": &s.connectionsRefused, "connections_delayed": &s.connectionsDelayed,
		"partial_answers": &s.partial,
	} {
		stats[name] = strconv.FormatUint(n.Load(), 10)
	}
	return stats
}

// counted counts a response by its code, and returns it.
func (s *Server) counted(response []byte) []byte {
	s.responses[response[3]&0xf].Add(1) // RFC 1035 §4.1.1
	return response
}

// EachResponseCode calls yield for each response code with the number of its responses.
func (s *Server) EachResponseCode(yield func(code string, n uint64)) {
	names := map[int]string{0: "noerror", 1: "formerr", 2: "servfail", 3: "nxdomain", 5: "refused"}
	other := uint64(0)
	for code := range s.responses {
		if n := s.responses[code].Load(); names[code] != "" {
			yield(names[code], n)
		} else {
			other += n
		}
	}
	yield("other", other)
}

// zone returns the current state of the domain.
func (s *Server) zone() *zone {
	s.mu.Lock()
	defer s.mu.Unlock()
	view, now := s.cfg.RatedView(), time.Now()
	s.observe(now, view) // can clear s.index, and gives addTo its view
	// isDue comes first, because only it accepts a nil index. A doubt can begin or end without a
	// new generation, and decides between SERVFAIL and an answer, so it always causes a new index.
	if s.index.isDue(now, view.Generation) || (s.index.missing == nil) != (view.Quality == agent.ViewJoined) {
		s.index = indexOf(view, s.seed)
		s.restarts.addTo(s.index)
		s.index.builtAt, s.index.took = now, time.Since(now)
		s.serial = max(s.serial+1, uint32(now.Unix()))
	}
	return &zone{
		domain: s.domain, ttl: uint32(s.cfg.TTL / time.Second), serial: s.serial, local: view.Local, index: s.index,
		onPartial: s.notePartial,
	}
}

func (s *Server) notePartial() {
	s.partial.Add(1)
	s.cfg.Log.PrintfLimited("dns partial", journal.Warn, component,
		"Omitted members from an answer: the limit is %d records and 64 KiB", recordsMax)
}

// servePackets answers UDP requests until the server is closed.
func (s *Server) servePackets(conn *packetConn) {
	limits := limiter{sourceMax: cmp.Or(s.cfg.RateLimit, rateLimitDefault)}
	buffer := make([]byte, requestMax)
	for {
		n, source, respond, err := conn.read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			// On Windows, a request that is too large fails the read, and must not delay others.
			if runtime.GOOS != "windows" {
				s.cfg.Log.PrintfLimited("dns read", journal.Err, component, "Failed to read a request: %v", err)
				time.Sleep(retryDelay)
			}
			continue
		}
		s.queries.Add(1)
		v := limits.take(time.Now(), source)
		if v != complete {
			s.rateLimited.Add(1)
			s.cfg.Log.PrintfLimited("dns rate", journal.Warn, component, "Limiting UDP responses to %s: more than "+
				"%d per second (dns_rate_limit), or %d to all hosts", source, limits.sourceMax, responsesMax)
		}
		r, ok := parse(buffer[:n])
		if !ok {
			s.malformed.Add(1)
		}
		switch {
		case !ok || v == none:
			// The request is malformed, or above the limit even for short responses.
		case v == short:
			respond(s.counted(r.truncate()))
		case source == "":
			respond(s.counted(s.zone().respond(r, r.localSize)))
		default:
			respond(s.counted(s.zone().respond(r, r.size)))
		}
	}
}

// serveConns accepts TCP connections until the server is closed.
func (s *Server) serveConns() {
	for {
		conn, err := s.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			s.cfg.Log.PrintfLimited("dns accept", journal.Err, component, "Failed to accept client: %v", err)
			time.Sleep(retryDelay)
			continue
		}
		slot := s.conns.Admit(conn, s.closed.Done())
		if slot != nil && !slot.Excess {
			s.wg.Go(func() { s.serveConn(conn, slot) })
			continue
		}
		_ = conn.Close()
		if slot != nil {
			slot.Release()
		}
		s.connectionsRefused.Add(1)
		s.cfg.Log.PrintfLimited("dns connections", journal.Warn, component,
			"Rejecting client %s: connection limit reached (%d per host)", conn.RemoteAddr(), sourceConnsMax)
	}
}

// retryDelay is the wait after a socket has failed, as when memory or file descriptors run out.
const retryDelay = 100 * time.Millisecond

// serveConn answers the requests of one connection. Each message follows its length in two bytes.
func (s *Server) serveConn(conn net.Conn, slot *control.Slot) {
	defer slot.Release()
	defer conn.Close()
	defer context.AfterFunc(s.closed, func() { _ = conn.Close() })()
	buffer := make([]byte, requestMax)
	for {
		slot.SetIdle(true)
		if conn.SetDeadline(time.Now().Add(connTimeout)) != nil {
			return
		}
		if _, err := io.ReadFull(conn, buffer[:2]); err != nil {
			return
		}
		size := int(binary.BigEndian.Uint16(buffer))
		if size > len(buffer) {
			s.malformed.Add(1)
			return
		}
		if _, err := io.ReadFull(conn, buffer[:size]); err != nil {
			return
		}
		s.queries.Add(1)
		r, ok := parse(buffer[:size])
		if !ok {
			s.malformed.Add(1)
			return
		}
		slot.SetIdle(false)
		response := s.counted(s.respondOverTCP(r))
		if _, err := conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...)); err != nil {
			return
		}
	}
}

// respondOverTCP returns the response to a request. A long one needs a megabyte while it is built,
// so only one is built at a time.
func (s *Server) respondOverTCP(r request) []byte {
	done, err := s.load.Costly(s.closed)
	if err != nil {
		return r.reject(dnsmessage.RCodeServerFailure)
	}
	defer done()
	return s.zone().respond(r, streamBytesMax)
}
