package agent_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"serf/agent"
)

// A member starts, joins a cluster and follows its events.
func Example() {
	other := startMember("db1", nil)
	defer other.Shutdown()

	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	cfg := agent.Default("web1")
	cfg.Seeds = []string{other.LocalAddr().String()}  // usually host names
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0") // default: port 7946 of all addresses
	cfg.Cluster.Tags = map[string]string{"role": "web"}
	a, err := agent.Start(cfg)
	if err != nil {
		panic(err)
	}
	defer a.Shutdown()
	if _, err := a.JoinRetry(ctx, cfg.Seeds, time.Second); err != nil {
		panic(err)
	}
	for _, m := range a.Members() {
		fmt.Println(m.Name, m.Status, m.Tags)
	}

	events := a.Subscribe(agent.Filter{}, 16384, agent.DropOldest)
	if err := a.UserEvent(ctx, "deploy", []byte("v1.2.3"), false); err != nil {
		panic(err)
	}
	for e := range events.All(ctx) {
		fmt.Printf("%v %s %s\n", e.Type, e.Name, e.Payload)
		break
	}
	// Output:
	// db1 alive map[]
	// web1 alive map[role:web]
	// user deploy v1.2.3
}

// A member that leaves is not reported as failed.
func ExampleAgent_Leave() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	a, b := startMember("a", nil), startMember("b", nil)
	defer a.Shutdown()
	defer b.Shutdown()
	if _, err := b.Join(ctx, []string{a.LocalAddr().String()}, false); err != nil {
		panic(err)
	}
	departures := a.Subscribe(agent.FilterTypes(agent.MemberLeave, agent.MemberFailed), 16384, agent.DropOldest)
	fmt.Println(b.Leave(ctx))
	for e := range departures.All(ctx) {
		fmt.Println(e.Type, e.Members)
		break
	}
	// Output:
	// <nil>
	// member-leave [b]
}

// Changed returns each new view of the cluster, for example to update a load balancer.
func ExampleAgent_Changed() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	a, b := startMember("a", nil), startMember("b", nil)
	defer a.Shutdown()
	defer b.Shutdown()
	go b.Join(ctx, []string{a.LocalAddr().String()}, false)
	view := a.View()
	for len(view.Members) < 2 {
		var err error
		if view, err = a.Changed(ctx, view); err != nil {
			panic(err)
		}
	}
	fmt.Println(view.Members[1].Name, view.Members[1].Status)
	// Output:
	// b alive
}

// An encrypted member with a log. Members with another key cannot join it.
func ExampleConfig() {
	keys, err := agent.NewKeyring(nil, []byte("a secret of 16, 24 or 32 bytes!!"))
	if err != nil {
		panic(err)
	}
	cfg := agent.Default("a")
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	cfg.Keyring = keys
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
	a, err := agent.Start(cfg)
	if err != nil {
		panic(err)
	}
	a.Shutdown()
	// Output:
	// level=INFO msg="Serf agent starting" component=agent
	// level=INFO msg="EventMemberJoin: a 127.0.0.1" component=serf
	// level=INFO msg="requesting serf shutdown" component=agent
	// level=WARN msg="Shutdown without a Leave" component=serf
	// level=INFO msg="shutdown complete" component=agent
}

// A member sends a query and reads the responses.
func ExampleAgent_Query() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	a, b := startMember("a", nil), startMember("b", nil)
	defer a.Shutdown()
	defer b.Shutdown()
	if _, err := b.Join(ctx, []string{a.LocalAddr().String()}, false); err != nil {
		panic(err)
	}
	queries := b.Subscribe(agent.FilterTypes(agent.QueryEvent), 16384, agent.DropNewest)
	defer queries.Close()
	go func() {
		for q := range queries.All(ctx) {
			b.Respond(ctx, q.QueryID(), []byte("port 80, for "+q.From))
		}
	}()

	q, err := a.Query(ctx, agent.QueryParams{Name: "serving", Nodes: []string{"b"}, Timeout: time.Minute})
	if err != nil {
		panic(err)
	}
	for reply, err := range q.All(ctx) {
		fmt.Printf("%s: %s %v\n", reply.From, reply.Payload, err)
	}
	// Output:
	// b: port 80, for a <nil>
}
