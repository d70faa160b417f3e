package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
)

// cause returns the cause of an error of Dial as text.
func cause(err error) string {
	switch {
	case err == nil:
		return "none"
	case Refused(err):
		return "refused"
	case Unreachable(err):
		return "unreachable"
	}
	return "local"
}

func dialError(t *testing.T, ctx context.Context, to netip.AddrPort) error {
	t.Helper()
	conn, err := listen(t, Config{}).Dial(ctx, to)
	if err == nil {
		conn.Close()
	}
	return err
}

func TestPortWithoutListenerRefusesStreams(t *testing.T) {
	eachFamily(t, func(t *testing.T, loopback netip.AddrPort) {
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(loopback))
		if err != nil {
			t.Fatal(err)
		}
		to := l.Addr().(*net.TCPAddr).AddrPort()
		if got := dialError(t, t.Context(), to); got != nil {
			t.Errorf("with a listener: %v", got)
		}
		l.Close()
		to = netip.AddrPortFrom(to.Addr(), 1) // another test may get the port that is free now
		if got := dialError(t, t.Context(), to); cause(got) != "refused" {
			t.Errorf("the cause of %v is %s, want refused", got, cause(got))
		}
	})
}

func TestCanceledDialHasLocalCause(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := dialError(t, ctx, loopbacks["ipv4"]); !errors.Is(err, context.Canceled) && cause(err) != "local" {
		t.Errorf("the cause of %v is %s, want local", err, cause(err))
	}
}
