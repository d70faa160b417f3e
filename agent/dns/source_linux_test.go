//go:build real

package dns

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"serf/sim/testutil"
)

// On macOS, a response with a source address binds its socket to all addresses. The test runs
// itself under strace to see what the server sends.
func TestSocketWithOneAddressSendsNoSourceAddress(t *testing.T) {
	const variable = "TEST_DNS_HOST"
	if host := os.Getenv(variable); host != "" {
		s := start(t, host, viewOf(0, testMembers...))
		_, err := lookup(t, "udp", s.Addr().String(), "web1.node.serf.internal.")
		testutil.Require(t, err)
		return
	}
	testutil.NeedPrograms(t, "strace")
	testutil.NeedIPv6(t)
	for _, host := range []string{"127.0.0.1", "::1"} {
		strace := exec.Command("strace", "-f", "-e", "trace=sendmsg", os.Args[0], "-test.run=^"+t.Name()+"$")
		strace.Env = append(os.Environ(), variable+"="+host)
		output, err := strace.CombinedOutput()
		responds := strings.Contains(string(output), strconv.Quote(host))
		if err != nil || !responds || strings.Contains(string(output), "msg_control=[") {
			t.Errorf("%s: want responses without a control message, got %v:\n%s", host, err, output)
		}
	}
}
