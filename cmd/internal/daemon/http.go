package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"serf/agent"
	"serf/agent/auth"
	"serf/agent/httpapi"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/cmd/internal/daemon/handler"
	"serf/membership"
)

// httpPort is the port of an HTTP address without one.
const httpPort = 7380

// prepareHTTP sets a.web from the configuration and the files that it names.
func (a *agentProcess) prepareHTTP() error {
	if a.config.HTTPAddr == "" {
		return nil
	}
	a.web.listen = rpc.ListenOptions{Addr: withPort(a.config.HTTPAddr, httpPort), SocketMode: a.resolved.HTTPSocketMode}
	files := rpc.TLSFiles{Cert: a.config.HTTPTLSCert, Key: a.config.HTTPTLSKey, CA: a.config.HTTPTLSClientCA}
	settings, err := a.serverTLS("agent.http", files)
	a.web.listen.TLS = settings
	return errors.Join(err, a.web.listen.Check())
}

// withPort adds port to a host without one.
func withPort(addr string, port int) string {
	network, address, err := rpc.ParseAddress(addr)
	if err != nil || network != "tcp" || address == addr {
		return addr
	}
	host, _, _ := net.SplitHostPort(address) // ParseAddress has added the port of RPC
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// web is the HTTP server of the process with its settings.
type web struct {
	listen rpc.ListenOptions
	// server is nil if HTTP is disabled. RPC clients read it while the agent starts.
	server atomic.Pointer[httpapi.Server]
	addr   net.Addr
}

// serveHTTP opens the HTTP listener and starts the server, if it is configured.
func (a *agentProcess) serveHTTP() error {
	if a.config.HTTPAddr == "" {
		return nil
	}
	settings := a.web.listen.TLS
	a.web.listen.TLS = nil // the server adds it, so that its limits apply first
	listener, err := rpc.Listen(a.web.listen)
	if err != nil {
		return err
	}
	a.web.addr = listener.Addr()
	anonymous := a.anonymousRoles()
	server := httpapi.New(httpapi.Config{
		Agent: a.agent, Backend: httpBackend{rpcBackend{rpc.ForAgent(a.agent), a}},
		Version: a.command.Version, Ready: a.readiness(), Doctor: a.doctor, Verdict: a.doctor.Verdict, Log: a.log,
		EachErrorCounter: a.eachErrorCounter, Collect: a.collectMetrics,
		Tokens: a.tokens, Limiter: &a.limiter, OperatorToken: a.fixedToken(), Anonymous: anonymous,
		Hosts: a.config.HTTPHosts, Values: a.values,
		Handlers:  func() []httpapi.HandlerStatus { return handlerStatuses(a.handlers.Status()) },
		OnRefusal: a.handlers.NoteRefusal,
	})
	a.web.server.Store(server)
	scheme, roles := "http", fmt.Sprintf("local=%v, remote=%v", anonymous.Local, anonymous.Remote)
	if settings != nil {
		scheme = "https"
	}
	if a.web.addr.Network() == "unix" {
		scheme, roles = "unix", fmt.Sprintf("owner=%v, %s", anonymous.Socket, roles)
	}
	a.log.Printf(journal.Info, "agent.http", "Listening on %s://%v (without a token: %s)", scheme, a.web.addr, roles)
	a.wg.Go(func() {
		if err := server.Serve(listener, settings); err != nil {
			a.log.Printf(journal.Err, "agent.http", "Stopped listening until the agent restarts: %v", err)
		}
	})
	return nil
}

// handlerStatuses omits the scripts, which can contain secrets.
func handlerStatuses(all []handler.Status) (list []httpapi.HandlerStatus) {
	for _, s := range all {
		list = append(list, httpapi.HandlerStatus{
			Filters: s.Filters, Runs: s.Runs, Failed: s.Failed, FailedInRow: s.FailedInRow, LastError: s.LastError,
			LastFailure: s.LastFailure, RunningSince: s.RunningSince, Queued: s.Queued,
		})
	}
	return list
}

// httpBackend stops the agent after a leave.
type httpBackend struct{ rpcBackend }

// Leave leaves the cluster, and stops the agent a moment later, so that the response arrives.
func (b httpBackend) Leave(ctx context.Context) error {
	err := b.rpcBackend.Leave(ctx)
	time.AfterFunc(leaveResponseTime, func() { b.process.onLeft(err) })
	return err
}

// Stats returns the same groups as the RPC command stats.
func (b httpBackend) Stats() map[string]map[string]string { return b.process.server.Stats() }

// leaveResponseTime is how long the response to a leave may take before the agent stops.
const leaveResponseTime = 200 * time.Millisecond

// anonymousRoles returns the roles of HTTP clients without a token. They cannot do what RPC clients
// without a token cannot do, unless that is configured.
func (a *agentProcess) anonymousRoles() httpapi.Anonymous {
	switch role := a.resolved.HTTPAnonymous; {
	case a.config.HTTPAnonymous != "":
		return httpapi.Anonymous{Socket: role, Local: role, Remote: role}
	case a.resolved.RPCAnonymous == auth.None:
		return httpapi.Anonymous{Socket: auth.Metrics, Local: auth.Metrics, Remote: auth.Metrics}
	}
	return httpapi.Anonymous{Socket: a.resolved.RPCAnonymous, Local: auth.Read, Remote: auth.Metrics}
}

// readyAfter is how long an agent waits for its first join before it is ready alone, unless it was
// rejected: the first member of a new cluster would otherwise wait forever.
const readyAfter = 30 * time.Second

// readiness returns a function that returns nil if the agent is part of its cluster. The function
// can be called concurrently.
func (a *agentProcess) readiness() func() error {
	started := time.Now()
	seeds := slices.Concat(a.config.StartJoin, a.config.RetryJoin)
	for i, seed := range seeds {
		if strings.HasPrefix(seed, "exec:") {
			// Arguments can contain secrets, and clients of /readyz need no token.
			seeds[i], _, _ = strings.Cut(seed, " ")
		}
		if name, _, found := strings.Cut(seeds[i], "="); found {
			// Settings for a cloud, and a variable before a program, can contain secrets, too.
			seeds[i] = name + "=..."
		}
	}
	return func() error {
		view := a.agent.RatedView()
		switch joining := view.Quality == agent.ViewJoining; {
		case view.State != membership.StateAlive:
			return errors.New("leaving the cluster")
		case joining && time.Since(started) >= readyAfter:
			return nil
		case joining && len(seeds) > 0:
			return fmt.Errorf("joining: no response from %s yet", journal.QuoteUnprintable(strings.Join(seeds, ", ")))
		}
		return view.Doubt(1)
	}
}

// eachErrorCounter calls yield for each error counter of event handlers and RPC.
func (a *agentProcess) eachErrorCounter(yield func(name string, n uint64)) {
	a.handlers.EachErrorCounter(yield)
	a.server.EachErrorCounter(yield)
}

// collectMetrics adds the metrics of event handlers, checks, runs, RPC, DNS and discovery.
func (a *agentProcess) collectMetrics(e *httpapi.Exposition) {
	runs := a.handlers.Runs()
	e.Counter("serf_handler_runs_total", "Event handler runs. Filters after the first 64 are counted as _others.")
	sorted := slices.Sorted(maps.Keys(runs))
	for _, filters := range sorted {
		e.Count(runs[filters].Number, "handler", filters)
	}
	e.Counter("serf_handler_run_seconds_total", "Total duration of event handler runs.")
	for _, filters := range sorted {
		e.Sample(runs[filters].Duration.Seconds(), "handler", filters)
	}
	e.Gauge("serf_handler_events_queued", "Events waiting for event handlers.").Sample(float64(a.handlers.Queued()))
	a.collectCheckMetrics(e)
	a.collectRunMetrics(e)
	collectValueMetrics(e, a.values.Status())
	collectReleaseMetrics(e, a.releases.Statuses())
	a.rendered.collectMetrics(e)
	e.Gauge("serf_rpc_clients", "Connected RPC clients.").Sample(float64(a.server.Clients()))
	accepted, commands := a.server.Counts()
	e.Counter("serf_rpc_connections_total", "RPC connections accepted.").Count(accepted)
	e.Counter("serf_rpc_commands_total", "RPC commands received.").Count(commands)
	if a.dns != nil {
		e.Counter("serf_dns_queries_total", "DNS queries answered.")
		a.dns.EachResponseCode(func(code string, n uint64) { e.Count(n, "rcode", code) })
	}
	if a.discovery != nil {
		e.Counter("serf_discovery_joins_total", "Members joined through multicast DNS.").Count(a.discovery.Stats().Joined)
	}
}
