package httpapi

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"serf/agent/auth"
	"serf/agent/internal/control"
	"serf/agent/journal"
	"serf/agent/rpc"
)

// authenticate returns the rights of a request. The responses to wrong tokens are delayed.
func (s *Server) authenticate(r *http.Request) (control.Grant, error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") { // other schemes are meant for a proxy
		return control.Anonymous(s.anonymous(r)), nil
	}
	from := rpc.Origin(connOf(r).RemoteAddr())
	grant, err := s.gate.Admit(r.Context(), from, token, func() {
		s.counters.wrongTokens.Add(1)
		s.cfg.Log.PrintfLimitedFor(from, "http token", journal.Warn, component, "Client %s presented an invalid token", r.RemoteAddr)
	})
	switch {
	case errors.Is(err, auth.ErrTooManyGuesses):
		return grant, fail(http.StatusTooManyRequests, "too_many", "%v", err).retryIn(5 * time.Second)
	case errors.Is(err, control.ErrWrongToken):
		return grant, fail(http.StatusUnauthorized, "unauthorized", "%v", err)
	}
	return grant, err
}

// anonymous returns the role of a request without a token.
func (s *Server) anonymous(r *http.Request) auth.Role {
	roles := s.cfg.Anonymous
	switch {
	case !isLocal(r):
		return roles.Remote
	case !isOnSocket(r):
		return roles.Local
	case isOwner(connOf(r)) && portOf(r.Host) == "": // with a port, the owner is only a tunnel
		return roles.Socket
	}
	return min(roles.Local, roles.Socket)
}

// forbiddenRole returns the error for a request that may not do op.
func forbiddenRole(r *http.Request, grant control.Grant, op control.Operation) *problem {
	if grant.Name != "" {
		p := fail(http.StatusForbidden, "forbidden_role", "this request requires the role %v; the token %q has the role %v",
			op.Role(), grant.Name, grant.Role())
		p.Hint = "see auth_tokens_file"
		return p
	}
	p := fail(http.StatusUnauthorized, "unauthorized", "this request requires a token with the role %v", op.Role())
	p.Hint = "see auth_tokens_file and http_anonymous"
	if sign := proxySign(r); sign != "" && isFromThisHost(r) {
		p.Hint += "; this client does not count as local, because " + sign + " suggests a proxy"
	}
	return p
}

// isLocal reports whether the client is a program on this host that does not act for others.
func isLocal(r *http.Request) bool { return isFromThisHost(r) && proxySign(r) == "" }

func isOnSocket(r *http.Request) bool { return !ipOf(connOf(r).RemoteAddr()).IsValid() }

func isFromThisHost(r *http.Request) bool {
	return isOnSocket(r) || ipOf(connOf(r).RemoteAddr()).IsLoopback()
}

// ipOf returns the IP address of one end of a connection. It is invalid for Unix sockets.
func ipOf(end net.Addr) netip.Addr {
	ap, _ := netip.ParseAddrPort(end.String())
	return ap.Addr().Unmap().WithZone("")
}

// isOwner reports whether the client of a Unix socket is root or the agent's user. If the system
// does not tell, the mode of the socket must keep all others out.
func isOwner(conn net.Conn) bool {
	if p, ok := conn.RemoteAddr().(interface{ UID() (int, bool) }); ok {
		if uid, known := p.UID(); known {
			return control.IsOwner(uid)
		}
	}
	info, err := os.Stat(conn.LocalAddr().String())
	return err == nil && info.Mode().Perm()&0o022 == 0
}

// proxyHeaders are the beginnings of headers that proxies add, in the form of package http.
var proxyHeaders = []string{
	"Forwarded", "Via", "X-Forwarded", "X-Real-Ip", "X-Client-Ip", "X-Cluster-Client-Ip", "Client-Ip", "True-Client-Ip",
	"X-Original", "X-Remote-", "X-Scheme", "X-Envoy-", "X-Varnish", "X-Amzn-Trace-Id", "Cf-", "Cdn-Loop", "Fastly-", "Fly-",
	"L5d-", "Tailscale-",
}

// proxySign returns the part of a request from this host that suggests a proxy, or "". It only
// catches mistakes: proxies need not reveal themselves, and their clients choose the Host.
func proxySign(r *http.Request) string {
	for name := range r.Header {
		for _, start := range proxyHeaders {
			if strings.HasPrefix(name, start) {
				return "the header " + name
			}
		}
	}
	scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case scheme != "" && !strings.EqualFold(scheme, "Bearer"):
		return "an Authorization header other than Bearer"
	case !r.ProtoAtLeast(1, 1): // the default of nginx
		return "HTTP/1.0"
	case !isOnSocket(r) && !ipOf(connOf(r).LocalAddr()).IsLoopback(): // mesh sidecars
		return "a connection to an address other than loopback"
	case !hasLocalHost(r): // HAProxy passes on the Host of its client
		return "a Host other than localhost"
	}
	return ""
}

// hasLocalHost reports whether the Host of a request is what a program on this host sends. Through
// a tunnel such as ssh -L, it has another port than the listener.
func hasLocalHost(r *http.Request) bool {
	host, port := hostOf(r.Host), portOf(r.Host)
	ip, _ := netip.ParseAddr(host)
	switch {
	case ip.IsLoopback(), ip.IsUnspecified(), host == "localhost", strings.HasSuffix(host, ".localhost"):
		return true
	case isOnSocket(r): // clients use a placeholder, such as unix
		return port == "" && !strings.ContainsAny(host, ".:")
	}
	// Other hosts know this name too, and reach a proxy under it.
	want := portOf(connOf(r).LocalAddr().String())
	omitsDefaultPort := port == "" && (want == "80" || want == "443")
	return isOwnHostname(host) && (port == want || omitsDefaultPort)
}

// portOf returns the port of an address or a Host header, or "".
func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}

// isPrivate reports whether a request has not crossed the network as plain text, as far as the
// agent can tell.
func isPrivate(r *http.Request) bool {
	if r.TLS != nil || isLocal(r) {
		return true
	}
	return isFromThisHost(r) && (r.Header.Get("X-Forwarded-Proto") == "https" ||
		strings.Contains(r.Header.Get("Forwarded"), "proto=https"))
}
