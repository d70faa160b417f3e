//go:build unix

package daemon

import (
	"net"
	"path/filepath"
	"slices"
	"testing"

	"serf/cmd/internal/daemon/config"
	"serf/sim/testutil"
)

func TestFailedSyslogSetupNamesItsCause(t *testing.T) {
	dir := testutil.ShortTempDir(t)
	missing, stale := filepath.Join(dir, "missing"), filepath.Join(dir, "stale")
	daemon, err := net.ListenPacket("unixgram", stale)
	testutil.Require(t, err)
	testutil.Require(t, daemon.Close()) // the socket's file stays
	for _, tt := range []struct {
		paths []string
		hint  string
	}{
		{[]string{missing, dir}, "start a syslog daemon, or remove 'enable_syslog' (-syslog): there is no socket at " + missing + ", " + dir},
		{[]string{missing, stale}, "check the syslog daemon and its socket: dial unixgram " + stale + ": connect: connection refused"},
	} {
		a := agentProcess{command: Command{SyslogPaths: tt.paths}, config: config.Config{EnableSyslog: true}}
		got := startProblems(a.dialSyslog())
		if len(got) != 1 || got[0].reason != "Syslog setup failed: Unix syslog delivery error" ||
			!slices.Equal(got[0].hints, []string{tt.hint}) {
			t.Errorf("%q: got %q", tt.paths, got)
		}
	}
}
