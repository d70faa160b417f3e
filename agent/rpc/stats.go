package rpc

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"serf/swim/msgpack"
)

// counters count rejected clients and requests, and dropped records, of all clients of a server.
type counters struct {
	rejected              atomic.Uint64 // clients above the connection limit
	evicted               atomic.Uint64 // unauthenticated clients that were replaced
	uidRejected           atomic.Uint64 // clients whose user may not connect
	tlsFailed             atomic.Uint64 // clients whose TLS handshake failed
	authTimeouts          atomic.Uint64 // clients that did not authenticate in time
	wrongTokens           atomic.Uint64 // wrong authentication tokens
	tooLarge              atomic.Uint64 // requests above the size limit
	bad                   atomic.Uint64 // invalid or incomplete requests
	subscriptionsRejected atomic.Uint64 // streams, monitors and queries above their limits
	overloaded            atomic.Uint64 // requests that have waited too long for others
	stalled               atomic.Uint64 // clients closed because they were too slow
	droppedEvents         atomic.Uint64 // events that slow clients missed
	droppedLines          atomic.Uint64 // log lines that slow clients missed
}

// each calls yield with every counter.
func (t *counters) each(yield func(name string, n uint64)) {
	yield("clients_refused", t.rejected.Load())
	yield("clients_evicted", t.evicted.Load())
	yield("clients_foreign", t.uidRejected.Load())
	yield("tls_failures", t.tlsFailed.Load())
	yield("login_timeouts", t.authTimeouts.Load())
	yield("wrong_keys", t.wrongTokens.Load())
	yield("requests_too_large", t.tooLarge.Load())
	yield("requests_bad", t.bad.Load())
	yield("feeds_refused", t.subscriptionsRejected.Load())
	yield("requests_overloaded", t.overloaded.Load())
	yield("stalled_clients", t.stalled.Load())
	yield("dropped_events", t.droppedEvents.Load())
	yield("dropped_lines", t.droppedLines.Load())
}

// connStats counts the subscriptions and dropped records of one connection.
type connStats struct {
	streams, monitors, queries atomic.Int64 // in progress
	dropped                    atomic.Uint64
}

// String returns the counters that are not zero.
func (l *connStats) String() string {
	var parts []string
	add := func(format string, n int64) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf(format, n))
		}
	}
	add("%d streams", l.streams.Load())
	add("%d monitors", l.monitors.Load())
	add("%d queries", l.queries.Load())
	add("%d records dropped", int64(l.dropped.Load()))
	return strings.Join(parts, ", ")
}

// Stats returns what "serf info" shows: the statistics of the backend and further groups. rpc has
// the counters of the server that are not zero, and rpc_clients a row for each client that has
// subscriptions or missed records. The group view has the quality of the view.
func (s *Server) Stats() map[string]map[string]string {
	own := map[string]string{"protocol": strconv.Itoa(protocolVersion)}
	if s.cfg.Build != "" {
		own["build"] = s.cfg.Build
	}
	var streams, monitors, queries int64
	clients := make(map[string]string)
	s.mu.Lock()
	own["clients"] = strconv.Itoa(len(s.conns))
	for c := range s.conns {
		streams, monitors, queries = streams+c.stats.streams.Load(), monitors+c.stats.monitors.Load(), queries+c.stats.queries.Load()
		if text := c.stats.String(); text != "" {
			clients[fmt.Sprintf("%d %s", c.number, c.peer)] = text
		}
	}
	s.mu.Unlock()
	own["streams"], own["monitors"] = strconv.FormatInt(streams, 10), strconv.FormatInt(monitors, 10)
	own["queries"] = strconv.FormatInt(queries, 10)
	s.counters.each(func(name string, n uint64) {
		if n > 0 {
			own[name] = strconv.FormatUint(n, 10)
		}
	})
	all := make(map[string]map[string]string)
	maps.Copy(all, s.backend.Stats())
	all["rpc"] = own
	if len(clients) > 0 {
		all["rpc_clients"] = clients
	}
	return all
}

// appendStats appends the groups in the order of their names. Monitoring programs request them all
// day, and the library's reflection would add a fifth to the time of a request.
func appendStats(dst []byte, stats statsReply) []byte {
	dst = msgpack.AppendMap(dst, len(stats))
	for _, name := range slices.Sorted(maps.Keys(stats)) {
		dst = appendTextMap(msgpack.AppendStr8String(dst, name), stats[name])
	}
	return dst
}

// readStats decodes a statsReply whose shape was checked.
func readStats(b []byte) (statsReply, error) {
	r := msgpack.NewReader(b)
	return readMap(&r, func(r *msgpack.Reader) (map[string]string, error) { return readMap(r, readText) })
}

func readText(r *msgpack.Reader) (string, error) {
	b, err := r.Bytes()
	return string(b), err
}

func readMap[V any](r *msgpack.Reader, readValue func(*msgpack.Reader) (V, error)) (map[string]V, error) {
	if r.IsNil() {
		return nil, nil
	}
	const reservedMax = 64 // the keys of a long map may all be equal
	n, err := r.Map()
	m := make(map[string]V, min(n, reservedMax))
	for ; n > 0 && err == nil; n-- {
		var key string
		if key, err = readText(r); err == nil {
			m[key], err = readValue(r)
		}
	}
	return m, err
}
