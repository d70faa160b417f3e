//go:build unix && real

package main

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestLastMetricsReachStatsd stops an agent before the first interval ends. An agent waits only
// 250 ms for its sinks, so this is not one of the fast tests.
func TestLastMetricsReachStatsd(t *testing.T) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	file := filepath.Join(t.TempDir(), "c.json")
	if err := os.WriteFile(file, []byte(`{"statsd_addr": "`+server.LocalAddr().String()+`"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	a := startAgent(program{}, "n1", "-config-file="+file)
	defer a.stop()
	a.awaitOutput(t, banner)
	a.stop()
	a.checkExit(t, 1)
	if err := server.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 1<<16)
	for { // the first interval may have ended before the member joined
		n, _, err := server.ReadFrom(buf)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(buf[:n]), "serf-agent.serf.member.join:1.000000|c\n") {
			return
		}
	}
}
