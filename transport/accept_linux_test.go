// On 386, Go accepts connections with another system call.
//go:build !386

package transport

import (
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

func TestAcceptIsRepeatedAfterALackOfMemory(t *testing.T) {
	var n *Net
	reports := 0
	n = listen(t, Config{Report: func(err error) {
		if errors.Is(err, unix.ENOMEM) {
			reports++
		}
		if reports == 2 {
			_ = n.Close()
		}
	}})
	testutil.FailSystemCalls(t, unix.ENOMEM, []uint32{unix.SYS_ACCEPT4}, func() { _, _ = n.Accept() })
	testutil.Want(t, "reports", reports, 2)
}
