package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"

	"serf/agent/internal/control"
)

// checkBrowser protects the agent from web pages of other origins, which can send requests to
// 127.0.0.1 through the browser of a user of this host.
//
// With DNS rebinding, the host name of such a page resolves to this agent later. The browser then
// treats both as one origin, so only known host names are accepted. Requests with a token are safe,
// because the page does not have the token.
func (s *Server) checkBrowser(r *http.Request, grant control.Grant) error {
	host := hostOf(r.Host)
	if (!isOnSocket(r) || !isLocal(r)) && grant.Name == "" && !s.isKnownHost(host) {
		return fail(http.StatusForbidden, "forbidden_host",
			"This agent rejects the host name %q. If it is yours, add it to http_hosts.", host)
	}
	if err := s.origins.Check(r); err != nil {
		return fail(http.StatusForbidden, "forbidden_origin", "cross-origin requests are not allowed")
	}
	return nil
}

// hostOf returns the host of a Host header, in lower case and without its port.
func hostOf(header string) string {
	host, _, err := net.SplitHostPort(header)
	if err != nil {
		host = strings.TrimSuffix(strings.TrimPrefix(header, "["), "]")
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// privateDomains cannot be registered, so a page on the internet cannot have such a host name.
var privateDomains = []string{".localhost", ".internal", ".svc", ".svc.cluster.local"}

func (s *Server) isKnownHost(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") {
		return true
	}
	if slices.ContainsFunc(privateDomains, func(d string) bool { return strings.HasSuffix(host, d) }) {
		return true
	}
	if isOwnHostname(host) {
		return true
	}
	return slices.ContainsFunc(s.cfg.Hosts, func(known string) bool {
		if _, rest, isURL := strings.Cut(known, "://"); isURL {
			known, _, _ = strings.Cut(rest, "/")
		}
		known = hostOf(known) // a port is no part of the comparison
		if domain, isPattern := strings.CutPrefix(known, "*"); isPattern {
			return strings.HasSuffix(host, domain)
		}
		return host == known
	})
}

func isOwnHostname(host string) bool {
	own, err := os.Hostname()
	return err == nil && strings.EqualFold(own, host)
}
