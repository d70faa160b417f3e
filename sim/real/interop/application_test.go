//go:build real

package interop

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	embedded "serf/agent"
)

// text is the state of an application: the longest text of all members.
type text struct {
	mu    sync.Mutex
	value string
}

func (s *text) Local(bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return []byte(s.value)
}

func (s *text) Merge(_ string, state []byte, _ bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(state) > len(s.value) {
		s.value = string(state)
	}
}

// embed starts a member in this process, whose application has the state s.
func embed(t *testing.T, node string, s *text, receive func(embedded.Message)) *embedded.Agent {
	t.Helper()
	cfg := embedded.DefaultLocal(node)
	cfg.Bind = netip.MustParseAddrPort(host(t) + ":0")
	cfg.State, cfg.OnMessage = s, receive
	cfg.Cluster.Swim.StreamTimeout = 10 * time.Second // for a megabyte on a busy host
	a, err := embedded.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Shutdown() })
	return a
}

// TestApplicationsShareStateBesideDebiansSerf has applications on two of three members. The third
// is Debian's serf, which must ignore their state and messages without a warning.
func TestApplicationsShareStateBesideDebiansSerf(t *testing.T) {
	t.Parallel()
	old := start(t, theirs, "old")
	large, empty := &text{value: strings.Repeat("x", 300_000)}, &text{}
	received := make(chan embedded.Message, 100)
	a := embed(t, "a", large, nil)
	b := embed(t, "b", empty, func(m embedded.Message) { received <- m })
	for _, x := range []*embedded.Agent{a, b} {
		if _, err := x.Join(t.Context(), []string{old.Bind}, false); err != nil {
			t.Fatal(err)
		}
	}
	awaitMembers(t, []*agent{old}, map[string]string{"old": "alive", "a": "alive", "b": "alive"})
	eventually(t, "b has the state of a", func() error {
		if n := len(empty.Local(false)); n != len(large.value) {
			return fmt.Errorf("%d bytes", n)
		}
		return nil
	})

	for i := range 20 {
		if err := a.Broadcast(t.Context(), fmt.Append(nil, i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := a.Send(t.Context(), "b", make([]byte, embedded.MessageBytesMax)); err != nil {
		t.Fatal(err)
	}
	if err := a.Send(t.Context(), "old", make([]byte, embedded.MessageBytesMax)); !errors.Is(err, embedded.ErrNoReceiver) {
		t.Errorf("to Debian's serf: %v, want %v", err, embedded.ErrNoReceiver)
	}
	for range 21 {
		nextMessage(t, received)
	}

	checkUpdatesBypass(t, old, a, received)

	// It has received everything when it has seen a later event.
	old.must(t, theirs, "event", "-coalesce=false", "last")
	old.AwaitLog(t, "user-event: last")
	for line := range strings.Lines(old.Log()) {
		if strings.Contains(line, "[WARN]") || strings.Contains(line, "[ERR]") {
			t.Errorf("Debian's serf logs %q", line)
		}
	}
}

// nextMessage waits for a message to the application.
func nextMessage(t *testing.T, received <-chan embedded.Message) (m embedded.Message) {
	t.Helper()
	select {
	case m = <-received:
	case <-time.After(convergeTimeout):
		t.Fatalf("the application has received no further message within %v", convergeTimeout)
	}
	return m
}

// checkUpdatesBypass publishes more updates than gossip could carry. They must all be received, and
// not become queries of Debian's serf, which would relay them before its user events.
func checkUpdatesBypass(t *testing.T, old *agent, sender *embedded.Agent, received <-chan embedded.Message) {
	const updates = 5000
	for i := range updates {
		if err := sender.Publish(t.Context(), "", fmt.Appendf(nil, "%0100d", i)); err != nil {
			t.Fatal(err)
		}
	}
	if err := sender.SendDatagram(t.Context(), old.Node, []byte("ignored")); err != nil {
		t.Error(err)
	}
	for i := range updates {
		if got := string(nextMessage(t, received).Payload); got != fmt.Sprintf("%0100d", i) {
			t.Fatalf("got %q as update %d", got, i)
		}
	}
	var info struct{ Serf map[string]string }
	if err := json.Unmarshal([]byte(old.must(t, theirs, "info", "-format=json")), &info); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"query_time", "query_queue"} {
		if n, err := strconv.Atoi(info.Serf[key]); err != nil || n > 30 {
			t.Errorf("Debian's serf has %s %q after 20 broadcasts", key, info.Serf[key])
		}
	}
}
