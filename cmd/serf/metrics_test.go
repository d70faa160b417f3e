package main

import (
	"bufio"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/sim/testutil"
)

// Dashboards that were made for HashiCorp Serf select these metrics by name and kind.
func TestSinkGetsTheTimesAndSizesOfHashiCorpSerf(t *testing.T) {
	missing := strings.Fields(`memberlist.probeNode|ms memberlist.pushPullNode|ms memberlist.tcp.sent|c
		memberlist.size.remote|ms serf.msgs.sent|ms serf.msgs.received|ms serf.coordinate.adjustment-ms|ms
		serf.snapshot.appendLine|ms`)
	sink, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testutil.Require(t, err)
	defer sink.Close()
	config := filepath.Join(t.TempDir(), "c.json")
	testutil.WriteFile(t, config, fmt.Sprintf(`{"statsd_addr": %q}`, sink.LocalAddr()))
	const key = "-encrypt=AAAAAAAAAAAAAAAAAAAAAA=="
	n1 := startAgent(program{}, "n1", key, "-config-file="+config, "-snapshot="+filepath.Join(t.TempDir(), "snapshot"))
	defer func() { <-n1.exited }() // it writes to its folder until then
	defer n1.stop()
	n2 := startAgent(program{}, "n2", key, "-config-file="+config, "-join="+n1.awaitOutput(t, banner)[1])
	defer n2.stop()

	testutil.Require(t, sink.SetDeadline(time.Now().Add(testTimeout)))
	lines, value := bufio.NewReader(sink), regexp.MustCompile(`:[0-9.]+`)
	for len(missing) > 0 {
		line, err := lines.ReadString('\n')
		if err != nil {
			t.Fatalf("no %v: %v", missing, err)
		}
		line = value.ReplaceAllString(line, "")
		missing = slices.DeleteFunc(missing, func(metric string) bool { return line == "serf-agent."+metric+"\n" })
	}
}
