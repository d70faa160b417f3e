package check

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"serf/sim/testutil"
)

// These tests choose addresses, and connect to none.
func TestServiceIsLookedForOnThisHostOnly(t *testing.T) {
	for name, want := range map[string]string{
		"": "[127.0.0.2]", "www.invalid": "[127.0.0.2]", "192.0.2.77": "[127.0.0.2]", "127.0.0.3": "[127.0.0.3]", "LocalHost": "[127.0.0.1 ::1]",
	} {
		testutil.Want(t, name, fmt.Sprint(hostAddrs(name, netip.MustParseAddr("127.0.0.2"))), want)
	}
}

func TestCancelledDialReportsTheCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := Check{}.dial(ctx, loopbacks[:1], 1)
	testutil.Want(t, fmt.Sprint(err), errors.Is(err, context.Canceled), true)
}
