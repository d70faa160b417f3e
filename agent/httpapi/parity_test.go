package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/auth"
	"serf/agent/doctor"
	"serf/agent/internal/control"
	"serf/agent/rpc"
	"serf/agent/shared/access"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

// brokenDoctor never starts.
type brokenDoctor struct{}

func (brokenDoctor) Start(context.Context, doctor.Options) (<-chan doctor.Check, error) {
	return nil, doctor.ErrRunning
}

// startMember starts an agent with keys of 16 equal bytes. It is slow to notice failures.
func startMember(t *testing.T, name string, fills string, changes ...func(*agent.Config)) *agent.Agent {
	t.Helper()
	cfg := agent.Default(name)
	cfg.Bind, cfg.SharesValues = netip.MustParseAddrPort("127.0.0.1:0"), true
	cfg.Cluster.Swim.ProbeInterval, cfg.Cluster.Swim.GossipInterval = time.Hour, 20*time.Millisecond
	var keys [][]byte
	for _, fill := range []byte(fills) {
		keys = append(keys, bytes.Repeat([]byte{fill}, 16))
	}
	if keys != nil {
		cfg.Keyring, _ = envelope.NewKeyring(keys, keys[0])
	}
	for _, change := range changes {
		change(&cfg)
	}
	a, err := agent.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Shutdown() })
	return a
}

// listeners are an RPC client and the URL of an HTTP server for one agent.
type listeners struct {
	client *rpc.Client
	url    string
}

// serveBoth serves a over RPC and HTTP, for clients with a token of one role.
func serveBoth(t *testing.T, a *agent.Agent, role auth.Role) listeners {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tokens")
	testutil.WriteFile(t, path, role.String()+" ci "+operatorToken)
	tokens, err := auth.Load(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	server := rpc.NewServer(rpc.ForAgent(a), rpc.ServerConfig{
		Tokens: tokens, Doctor: brokenDoctor{}, Values: access.To(a).Values(),
		LoginTimeout: testutil.HangTimeout, WriteTimeout: testutil.HangTimeout,
	})
	ln := listen(t, "127.0.0.1:0")
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	client, err := rpc.Dial(t.Context(), rpc.Options{Addr: ln.Addr().String(), AuthKey: operatorToken, Timeout: testutil.HangTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return listeners{client, serve(t, nil, func(c *Config) {
		c.Agent, c.Backend, c.Doctor = a, rpc.ForAgent(a), brokenDoctor{}
		c.Tokens, c.OperatorToken, c.Values = tokens, "", access.To(a).Values()
	})}
}

const keyA, keyB = "YWFhYWFhYWFhYWFhYWFhYQ==", "YmJiYmJiYmJiYmJiYmJiYg=="

func second[T any](_ T, err error) error { return err }

// Every operation fails over HTTP if it fails over RPC, and for the same reason.
func TestFailuresAreTheSameOverRPCAndHTTP(t *testing.T) {
	ctx := t.Context()
	// cluster returns the first of two members.
	cluster := func(t *testing.T, keys, otherKeys string) (a, other *agent.Agent) {
		a, other = startMember(t, "a", keys), startMember(t, "b", otherKeys)
		if _, err := a.Join(ctx, []string{other.LocalAddr().String()}, false); err != nil {
			t.Fatal(err)
		}
		return a, other
	}
	healthy, _ := cluster(t, "ab", "a")
	incomplete, crashed := cluster(t, "ab", "ab")
	_ = crashed.Shutdown()
	stopped := startMember(t, "a", "a")
	_ = stopped.Shutdown()
	situations := map[string]listeners{
		"healthy":    serveBoth(t, healthy, auth.Operator),
		"plain":      serveBoth(t, startMember(t, "a", ""), auth.Operator),
		"incomplete": serveBoth(t, incomplete, auth.Operator),
		"stopped":    serveBoth(t, stopped, auth.Operator),
		"low role":   serveBoth(t, healthy, auth.Metrics),
	}
	type call func(*rpc.Client) error
	key := func(change func(*rpc.Client, context.Context, string) (rpc.KeyResult, error), text string) call {
		return func(c *rpc.Client) error { return second(change(c, ctx, text)) }
	}
	event := func(payload string) call {
		return func(c *rpc.Client) error { return c.UserEvent(ctx, "x", []byte(payload), false) }
	}
	query := func(p rpc.QueryParams) call { return func(c *rpc.Client) error { return second(c.Query(ctx, p)) } }
	tags := func(value string) call {
		return func(c *rpc.Client) error { return c.UpdateTags(ctx, map[string]string{"t": value}, nil) }
	}
	long, gone := strings.Repeat("x", 2000), crashed.LocalAddr().String()
	covered := map[control.Operation]bool{control.Open: true, control.ReadMetrics: true}
	for _, c := range []struct {
		situations, route, rest, body string // rest replaces {name}, or follows the path
		call                          call
	}{
		{"low role", "GET /v1/members", "", "", func(c *rpc.Client) error { return second(c.Members(ctx)) }},
		{"healthy", "GET /v1/members", "?name=(", "", func(c *rpc.Client) error { return second(c.MembersFiltered(ctx, nil, "", "(")) }},
		{"low role", "GET /v1/rtt", "?to=b", "", func(c *rpc.Client) error { _, _, err := c.Coordinate(ctx, "b"); return err }},
		{"low role", "GET /v1/events", "", "", func(c *rpc.Client) error { return second(c.RecentEvents(ctx)) }},
		{"low role", "GET /v1/stream", "", "", func(c *rpc.Client) error { return second(c.Stream(ctx, "*")) }},
		{"low role", "GET /v1/info", "", "", func(c *rpc.Client) error { return second(c.Stats(ctx)) }},
		{"low role", "GET /v1/log", "", "", func(c *rpc.Client) error { return second(c.Monitor(ctx, "info")) }},
		{"low role,stopped", "POST /v1/events/{name}", "x", "", event("")},
		{"healthy", "POST /v1/events/{name}", "x", long, event(long)},
		{"low role,stopped", "POST /v1/queries/{name}", "x", "", query(rpc.QueryParams{Name: "x"})},
		{"healthy", "POST /v1/queries/{name}", "x", long, query(rpc.QueryParams{Name: "x", Payload: []byte(long)})},
		{"healthy", "POST /v1/queries/{name}", "_serf_list-keys", "", query(rpc.QueryParams{Name: "_serf_list-keys"})},
		{"healthy", "POST /v1/queries/{name}", "x?tag=t=(", "", query(rpc.QueryParams{Name: "x", Tags: map[string]string{"t": "("}})},
		{"low role,stopped", "PATCH /v1/tags", "", `{"t":"x"}`, tags("x")},
		{"healthy", "PUT /v1/tags", "", `{"t":"` + long + `"}`, tags(long)},
		{"low role", "PUT /v1/values/{name}", "x", "on", func(c *rpc.Client) error { return second(c.SetValue(ctx, "x", "on")) }},
		{"low role,healthy", "POST /v1/join", "", `{"addresses":["` + gone + `"]}`,
			func(c *rpc.Client) error { return second(c.Join(ctx, []string{gone}, false)) }},
		{"low role,stopped", "POST /v1/members/{name}/force-leave", "a", "", func(c *rpc.Client) error { return c.ForceLeave(ctx, "a", false) }},
		{"low role,plain,incomplete,stopped", "GET /v1/keys", "", "", func(c *rpc.Client) error { return second(c.ListKeys(ctx)) }},
		{"low role,plain,incomplete,stopped", "POST /v1/keys/install", "", `{"key":"` + keyB + `"}`, key((*rpc.Client).InstallKey, keyB)},
		{"healthy", "POST /v1/keys/install", "", `{"key":"YWJj"}`, key((*rpc.Client).InstallKey, "YWJj")},
		{"low role,plain,healthy", "POST /v1/keys/use", "", `{"key":"` + keyB + `"}`, key((*rpc.Client).UseKey, keyB)},
		{"low role,plain,healthy", "POST /v1/keys/remove", "", `{"key":"` + keyA + `"}`, key((*rpc.Client).RemoveKey, keyA)},
		{"low role,healthy", "POST /v1/doctor", "", "", func(c *rpc.Client) error { return c.Doctor(ctx, doctor.Options{}, nil) }},
		{"low role,stopped", "POST /v1/leave", "", "", func(c *rpc.Client) error { return c.Leave(ctx) }},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		for _, r := range routes {
			covered[r.op] = covered[r.op] || (r.method == method && r.path == path)
		}
		path = strings.Replace(path, "{name}", c.rest, 1)
		if !strings.Contains(c.route, "{name}") {
			path += c.rest
		}
		for name := range strings.SplitSeq(c.situations, ",") {
			l := situations[name]
			remote, failed := errors.AsType[*rpc.RemoteError](c.call(l.client))
			response, text := request(t, method, l.url+path, c.body, asOperator, "Content-Type: application/json")
			var p struct {
				Detail   string
				Failures []string
			}
			_ = json.Unmarshal([]byte(text), &p)
			reason, _, _ := strings.Cut(p.Detail, " (") // the key of a limit
			switch {
			case name == "low role":
				reason, _, _ = strings.Cut(strings.TrimPrefix(reason, "this request"), ";")
			case len(p.Failures) > 0:
				reason = p.Failures[0]
			}
			if !failed || response.StatusCode < 400 || reason == "" || !strings.Contains(remote.Text, reason) {
				t.Errorf("%s %s, %s: got %v over RPC, and status %d with %s", method, path, name, remote, response.StatusCode, text)
			}
		}
	}
	for op, ok := range covered {
		if !ok {
			t.Errorf("operation %d does not fail in this test", op)
		}
	}
}

func TestForceLeaveAcceptsMemberOfTheSnapshot(t *testing.T) {
	cfg := agent.Default("a")
	cfg.Bind, cfg.SnapshotPath = netip.MustParseAddrPort("127.0.0.1:0"), filepath.Join(t.TempDir(), "snapshot")
	cfg.Cluster.BroadcastTimeout = testutil.HangTimeout
	b := startMember(t, "b", "")
	gone := listen(t, "127.0.0.1:0") // it never replies
	defer gone.Close()
	testutil.WriteFile(t, cfg.SnapshotPath, fmt.Sprintf("alive: b %v\nalive: db1 %v\n", b.View().Local.Addr, gone.Addr()))
	a, err := agent.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.Shutdown() })
	if _, err := a.Join(t.Context(), []string{b.View().Local.Addr.String()}, false); err != nil {
		t.Fatal(err)
	}
	if view, lost := a.RatedView(), a.Stats()["serf"]["lost_names"]; len(view.Missing) > 0 || lost != "db1" {
		t.Fatalf("missing %q, lost %q", view.Missing, lost)
	}
	url := serveBoth(t, a, auth.Operator).url
	for name, want := range map[string]int{"db": 404, "db1": 204} {
		if response, text := request(t, "POST", url+"/v1/members/"+name+"/force-leave", "", asOperator); response.StatusCode != want {
			t.Errorf("%s: got status %d, want %d: %s", name, response.StatusCode, want, text)
		}
	}
	if lost := a.Stats()["serf"]["lost_names"]; lost != "" {
		t.Errorf("still lost: %s", lost)
	}
}
