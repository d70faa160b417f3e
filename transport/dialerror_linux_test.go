package transport

import (
	"context"
	"errors"
	"net/netip"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"serf/sim/testutil"
)

// The listener has room for one connection and never accepts it. The system ignores all others.
func TestStreamWithoutResponseIsUnreachable(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := errors.Join(unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	name, err := unix.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	to := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(name.(*unix.SockaddrInet4).Port))
	n := listen(t, Config{})
	for range 10 {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		conn, err := n.Dial(ctx, to)
		if err != nil {
			if cause(err) != "unreachable" {
				t.Errorf("the cause of %v is %s, want unreachable", err, cause(err))
			}
			return
		}
		defer conn.Close()
	}
	t.Error("the listener accepted all connections")
}

func TestMissingDescriptorIsLocalCause(t *testing.T) {
	n := listen(t, Config{})
	defer testutil.ExhaustDescriptors(t)()
	conn, err := n.Dial(t.Context(), n.LocalAddr())
	if err == nil {
		conn.Close()
	}
	if !errors.Is(err, syscall.EMFILE) || cause(err) != "local" {
		t.Errorf("the cause of %v is %s, want EMFILE and local", err, cause(err))
	}
}

// A firewall that rejects connections does not prove that no agent listens. The error text stays
// that of a refused connection.
func TestFirewallIsNotTakenForRefusal(t *testing.T) {
	testutil.NeedPrograms(t, "ip", "nft")
	n := listen(t, Config{})
	setup := make(chan error)
	go func() {
		runtime.LockOSThread() // without an unlock, the thread ends with the goroutine
		err := enterNamespace()
		if err == nil {
			checkFirewall(t, n)
		}
		setup <- err
	}()
	testutil.NeedFeature(t, "network namespaces with nftables", <-setup)
}

func checkFirewall(t *testing.T, n *Net) {
	for _, c := range []struct{ with, cause string }{
		{"tcp reset", "refused"},
		{"icmp port-unreachable", "unreachable"},
		{"icmp admin-prohibited", "unreachable"},
	} {
		rules := "flush ruleset; add table ip t; add chain ip t in { type filter hook input priority 0; }; " +
			"add rule ip t in tcp dport 7946 reject with " + c.with
		if out, err := exec.Command("nft", rules).CombinedOutput(); err != nil {
			t.Errorf("nft: %v: %s", err, out)
			return
		}
		_, err := n.Dial(t.Context(), netip.MustParseAddrPort("127.0.0.1:7946"))
		if err == nil || cause(err) != c.cause {
			t.Errorf("reject with %s: the cause of %v is %s, want %s", c.with, err, cause(err), c.cause)
		}
	}
}

// enterNamespace moves the current thread into a new network namespace with a loopback interface.
func enterNamespace() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	if err := exec.Command("nft", "add table ip t; add chain ip t c; add rule ip t c reject").Run(); err != nil {
		return err
	}
	return exec.Command("ip", "link", "set", "lo", "up").Run()
}
