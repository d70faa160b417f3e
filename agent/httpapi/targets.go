package httpapi

import (
	"io"
	"maps"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"serf/agent"
	"serf/agent/shared/servicetag"
	"serf/eventbus"
)

// targetsWait is how long after its start an agent responds with an error if no join address
// responds, and it has no earlier members. It is then probably the first member of a cluster.
const targetsWait = 5 * time.Minute

// targets lists the members as targets for the http_sd and file_sd of Prometheus, with one group
// for each. Failed members and services that are down are included, because their alerts would
// otherwise disappear. Instead of a doubtful list it sends an error, so that Prometheus keeps its
// previous one.
func (s *Server) targets(w http.ResponseWriter, r *http.Request) error {
	early := time.Since(s.started) < targetsWait
	if err := s.cfg.Ready(); err != nil && early {
		return notReady(err)
	}
	port, err := targetPort(r)
	if err != nil {
		return err
	}
	query := r.URL.Query()
	filter, err := parseMemberFilter(query, 0)
	if err != nil {
		return err
	}
	now, found, err := s.selectMembers(r.Context(), filter)
	if err != nil {
		return err
	}
	withLeft := query.Has("status")
	targets := slices.DeleteFunc(slices.Clone(found.entries), func(e *entry) bool {
		return (e.member.Status == eventbus.StatusLeft && !withLeft) || port(e.member) == 0
	})
	isFirst := now.Quality == agent.ViewJoining && len(now.Missing) == 0 && !early
	if doubt := now.doubt(len(targets)); doubt != nil && !isFirst {
		return notReady(doubt)
	}
	var text []byte
	return s.sendList(w, r, "", "", len(targets), func(out io.Writer, i int) {
		m := targets[i].member
		text = netip.AddrPortFrom(m.Addr.Addr().WithZone(""), port(m)).AppendTo(append(text[:0], `{"targets":["`...))
		text = append(append(append(text, `"],"labels":`...), targets[i].targetLabels()...), '}')
		_, _ = out.Write(text)
	})
}

// targetPort returns a function that returns the port of a member's target, or 0 if it has none.
func targetPort(r *http.Request) (func(*eventbus.Member) uint16, error) {
	query := r.URL.Query()
	port, service := query.Get("port"), query.Get("service")
	switch {
	case port != "" && service != "", port == "" && service == "":
		return nil, badRequest("want port=NUMBER, or service=NAME for the port in the tag port_NAME")
	case port != "":
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return nil, badRequest("invalid port %q: want 1 to 65535", port)
		}
		return func(*eventbus.Member) uint16 { return uint16(n) }, nil
	}
	return func(m *eventbus.Member) uint16 {
		s := servicetag.Tags(m.Tags).Service(service)
		if s.State == servicetag.Drained {
			return 0 // it must cause no alert
		}
		return s.Port
	}, nil
}

var notLabel = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`[^a-zA-Z0-9_]`)
})

func labelsOf(m *eventbus.Member, self bool) map[string]string {
	host := m.Addr.Addr().String()
	labels := map[string]string{
		"__meta_serf_name": m.Name, "__meta_serf_status": m.Status.String(), "__meta_serf_address": host,
		"__meta_serf_port": strconv.Itoa(int(m.Addr.Port())), "__meta_serf_self": strconv.FormatBool(self),
	}
	for _, key := range slices.Sorted(maps.Keys(m.Tags)) {
		label := "__meta_serf_tag_" + notLabel().ReplaceAllString(key, "_")
		if _, taken := labels[label]; !taken {
			labels[label] = m.Tags[key]
		}
	}
	for label, value := range labels { // one invalid value makes Prometheus reject the whole list
		labels[label] = strings.ToValidUTF8(value, "\ufffd")
	}
	return labels
}
