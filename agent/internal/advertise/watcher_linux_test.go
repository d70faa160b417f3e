package advertise

import (
	"os/exec"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// The test creates a network namespace. Its loopback interface gets an address when it is set up.
func TestChangesAreReportedImmediately(t *testing.T) {
	testutil.NeedPrograms(t, "ip")
	probe, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	testutil.NeedFeature(t, "netlink", err)
	defer unix.Close(probe)
	testutil.NeedFeature(t, "notifications of addresses", unix.Bind(probe, &unix.SockaddrNetlink{Groups: unix.RTMGRP_IPV4_IFADDR}))

	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // without an unlock, the thread ends with the goroutine
		err := unix.Unshare(unix.CLONE_NEWNET)
		if err != nil {
			done <- err
			return
		}
		defer close(done)
		w, err := newAddrWatcher()
		if err != nil {
			t.Error(err)
			return
		}
		defer w.Close()
		for _, change := range [][]string{
			{"link", "set", "lo", "up"},
			{"addr", "add", "10.0.0.1/32", "dev", "lo"},
			{"addr", "del", "10.0.0.1/32", "dev", "lo"},
		} {
			if out, err := exec.Command("ip", change...).CombinedOutput(); err != nil {
				t.Errorf("ip %v: %v: %s", change, err, out)
				return
			}
			select {
			case <-w.C:
			case <-time.After(testutil.HangTimeout):
				t.Errorf("ip %v: no notification", change)
			}
		}
	}()
	testutil.NeedFeature(t, "network namespaces", <-done)
}
