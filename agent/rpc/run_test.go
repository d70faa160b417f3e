package rpc

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"serf/agent/auth"
	"serf/agent/internal/control"
)

// dialRelay returns a client of a server with the given RelayRun.
func dialRelay(t *testing.T, relay func(context.Context, string, []byte, bool) []byte) *Client {
	t.Helper()
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{RelayRun: relay})
	c, err := Dial(t.Context(), Options{Addr: addr, Timeout: hangTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestRelayedRequestsRunConcurrently(t *testing.T) {
	var arrived, calls sync.WaitGroup
	arrived.Add(relaysMax)
	c := dialRelay(t, func(_ context.Context, member string, request []byte, _ bool) []byte {
		arrived.Done()
		arrived.Wait()
		return append([]byte(member), request...)
	})
	for i := range relaysMax {
		calls.Go(func() {
			got, err := c.RelayRun(t.Context(), fmt.Sprint("n", i), fmt.Append(nil, "/", i))
			if want := fmt.Sprintf("n%d/%d", i, i); string(got) != want || err != nil {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		})
	}
	calls.Wait()
}

func TestRelayIsUnsupportedByDefault(t *testing.T) {
	_, err := dialRelay(t, nil).RelayRun(t.Context(), "n1", nil)
	if e, ok := errors.AsType[*RemoteError](err); !ok || e.Text != textUnsupportedCommand {
		t.Errorf("got error %v", err)
	}
}

func TestOnlyAnOperatorRelaysTheRightToDrain(t *testing.T) {
	for role, want := range map[auth.Role]string{control.RelayRun.Role(): "false", auth.Operator: "true"} {
		_, addr := startServer(t, &fakeBackend{}, ServerConfig{
			Tokens:   tokenWithRole(t, role),
			RelayRun: func(_ context.Context, _ string, _ []byte, mayDrain bool) []byte { return fmt.Append(nil, mayDrain) },
		})
		c, err := Dial(t.Context(), Options{Addr: addr, AuthKey: roleToken, Timeout: hangTimeout})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got, err := c.RelayRun(t.Context(), "n1", nil); string(got) != want {
			t.Errorf("role %v: may drain = %q, %v; want %s", role, got, err, want)
		}
	}
}
