//go:build unix

package dns

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent/journal"
	"serf/sim/testutil"
)

func TestFailedSocketIsLoggedAndRetried(t *testing.T) {
	log := journal.New(journal.Options{})
	s := startWith(t, "127.0.0.1", Config{Log: log, RatedView: trusted(viewOf(0, testMembers...))})
	for _, c := range []struct {
		network, text string
		setDeadline   func(time.Time) error
	}{
		{"tcp", "Failed to accept client", s.listener.(*net.TCPListener).SetDeadline},
		{"udp", "Failed to read a request", s.packets[0].SetDeadline},
	} {
		// The server sets no deadline on these sockets, and treats this error like any other.
		testutil.Require(t, c.setDeadline(time.Unix(1, 0)))
		testutil.Eventually(t, c.text, func() bool {
			return slices.ContainsFunc(log.Tail(), func(l journal.Line) bool { return strings.Contains(l.Text, c.text) })
		})
		testutil.Require(t, c.setDeadline(time.Time{}))
		_, err := lookup(t, c.network, s.Addr().String(), "web1.node."+s.domain)
		testutil.Require(t, err)
	}
}
