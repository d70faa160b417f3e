package rpc

import (
	"io"
	"net/netip"
	"testing"
	"time"

	"serf/agent"
	"serf/eventbus"
	"serf/membership"
	"serf/sim/testutil"
)

// startAgent returns a member without a cluster.
func startAgent(t *testing.T) *agent.Agent {
	t.Helper()
	cluster := membership.DefaultLocal()
	cluster.Swim.Name = "a"
	cluster.QueryTimeoutMult = int(hangTimeout / cluster.Swim.GossipInterval) // for key operations
	a, err := agent.Start(agent.Config{Cluster: cluster, Bind: netip.MustParseAddrPort("127.0.0.1:0")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Shutdown() })
	return a
}

// The test calls all methods of a client that work without other members.
func TestClientCallsRunningAgent(t *testing.T) {
	a := startAgent(t)
	_, addr := startServer(t, ForAgent(a), ServerConfig{})
	c := dialClient(t, addr, "")
	ctx := t.Context()
	s, err := c.Stream(ctx, "user,query,member-update")
	if err != nil {
		t.Fatal(err)
	}
	next := func(want string) Event {
		t.Helper()
		e, err := s.Next(ctx)
		if err != nil || e.Type != want {
			t.Fatalf("got %+v, %v, want %s", e, err, want)
		}
		return e
	}
	if err := c.UserEvent(ctx, "deploy", []byte("x"), false); err != nil {
		t.Fatal(err)
	}
	if e := next("user"); e.Name != "deploy" || string(e.Payload) != "x" {
		t.Errorf("got %+v", e)
	}
	if err := c.UpdateTags(ctx, map[string]string{"role": "web"}, nil); err != nil {
		t.Fatal(err)
	}
	if e := next("member-update"); len(e.Members) != 1 || e.Members[0].Tags["role"] != "web" {
		t.Errorf("got %+v", e)
	}
	start := time.Now()
	q, err := c.Query(ctx, QueryParams{Name: "load", Ack: true, Timeout: 2 * hangTimeout})
	if err != nil {
		t.Fatal(err)
	}
	asked := next("query")
	if a, err := q.Next(ctx); a.Kind != agent.ReplyAck || a.From != "a" {
		t.Errorf("got %+v, %v, want an ack", a, err)
	}
	if err := c.Respond(ctx, asked.ID, []byte("0.5")); err != nil {
		t.Fatal(err)
	}
	if a, err := q.Next(ctx); a.Kind != agent.ReplyResponse || string(a.Payload) != "0.5" {
		t.Errorf("got %+v, %v, want a response", a, err)
	}
	if a, err := q.Next(ctx); err != io.EOF || time.Since(start) > hangTimeout {
		t.Errorf("got %+v, %v after %v, want the end immediately", a, err, time.Since(start))
	}
	recent, err := c.RecentEvents(ctx)
	if err != nil || len(recent) != 2 || recent[0].Name != "deploy" || string(recent[0].Payload) != "x" || recent[1].Event != "query" ||
		recent[1].Age > time.Since(start) {
		t.Errorf("recent events: got %+v, %v, want deploy and load", recent, err)
	}
	refusals := []struct{ got, want string }{
		{errorText(c.Respond(ctx, asked.ID, nil)), textRespondFailed + eventbus.ErrResponded.Error()},
		{errorText(c.Respond(ctx, 99, nil)), textUnknownQuery},
		{errorText(c.UserEvent(ctx, "big", make([]byte, 600), false)), "user event exceeds configured limit of 512 bytes before encoding"},
		{errorText(queryError(c.Query(ctx, QueryParams{Name: "q", Payload: make([]byte, 2000)}))), "query exceeds limit of 1024 bytes"},
		{errorText(queryError(c.Query(ctx, QueryParams{Name: "_serf_x"}))), agent.ErrReservedQueryName.Error()},
		{errorText(s.Stop(ctx)), ""},
	}
	for _, r := range refusals {
		if r.got != r.want {
			t.Errorf("got %q, want %q", r.got, r.want)
		}
	}
	if _, ok, err := c.Coordinate(ctx, "a"); !ok || err != nil {
		t.Errorf("own coordinate: got %v, %v", ok, err)
	}
	if _, ok, err := c.Coordinate(ctx, "unknown"); ok || err != nil {
		t.Errorf("coordinate of an unknown member: got %v, %v", ok, err)
	}
	k, err := c.ListKeys(ctx)
	if errorText(err) != "1/1 nodes reported failure" || k.NumNodes != 1 || k.Messages["a"] != "Keyring is empty (encryption not enabled)" {
		t.Errorf("keys: got %+v, %v", k, err)
	}
}

func queryError(_ *Query, err error) error { return err }

// The servers tell their clients about dropped events, and count them under their own names.
func TestBackendLeavesDroppedEventsToTheServer(t *testing.T) {
	a := startAgent(t)
	events := ForAgent(a).Subscribe(eventbus.FilterTypes(eventbus.User), 1, eventbus.DropOldest)
	for _, name := range []string{"a", "b"} {
		testutil.Require(t, a.UserEvent(t.Context(), name, nil, false))
	}
	testutil.Eventually(t, "an event is dropped", func() bool { return events.Dropped() == 1 })
	testutil.Require(t, a.Shutdown())
	testutil.Want(t, "counter of the agent", a.Stats()["trouble"]["subscription_events_dropped"], "")
}
