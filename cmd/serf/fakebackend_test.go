package main

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"

	"serf/agent"
	"serf/agent/rpc"
	"serf/eventbus"
	"serf/membership/coordinate"
)

// fakeBackend implements the agent side of the RPC interface with constant values. Methods that it
// does not implement panic. It is served like HashiCorp Serf, unless a ratedBackend wraps it.
type fakeBackend struct{ rpc.Backend }

var _ rpc.Backend = fakeBackend{}

func (fakeBackend) Members() []*eventbus.Member {
	versions := eventbus.Versions{1, 5, 2, 2, 5, 5}
	return []*eventbus.Member{
		{Name: "web1", Addr: netip.MustParseAddrPort("10.0.0.5:7946"), Status: eventbus.StatusAlive, Versions: versions,
			Tags: map[string]string{"role": "web", "dc": "east", "a": "x=<1>"}},
		{Name: "db", Addr: netip.MustParseAddrPort("[fd00::2]:7946"), Status: eventbus.StatusFailed, Versions: versions},
		{Name: "old", Addr: netip.MustParseAddrPort("10.0.0.7:17946"), Status: eventbus.StatusLeft,
			Versions: eventbus.Versions{1, 2, 2, 2, 4, 4}, Tags: map[string]string{"role": "web"}},
		{Name: "a\nb", Addr: netip.MustParseAddrPort("10.0.0.8:7946"), Status: eventbus.StatusLeaving, Versions: versions},
	}
}

func (fakeBackend) RatedView() agent.RatedView { return agent.RatedView{View: new(agent.View)} }

// withMembers fills an empty view with the members of its backend.
type withMembers struct{ rpc.Backend }

func (b withMembers) RatedView() agent.RatedView {
	v := b.Backend.RatedView()
	if v.Members == nil {
		v.View = &agent.View{Members: b.Members(), Local: new(agent.Member)}
	}
	return v
}

func (fakeBackend) Join(_ context.Context, addrs []string, _ bool) (int, error) {
	return len(addrs), nil
}
func (fakeBackend) Leave(context.Context) error { return errors.New("Leave already in progress") }

func (fakeBackend) ForceLeave(_ context.Context, node string, _ bool) error {
	if node == "stuck" {
		return errors.New("timed out broadcasting node removal")
	}
	return nil
}

func (fakeBackend) Stats() map[string]map[string]string {
	return map[string]map[string]string{
		"agent":          {"name": "web1"},
		"serf":           {"members": "4", "failed": "1", "encrypted": "true"},
		"tags":           {"role": "web"},
		"event_handlers": {},
		"runtime":        {"os": "linux"},
	}
}

func (fakeBackend) UserEvent(_ context.Context, _ string, payload []byte, _ bool) error {
	if len(payload) > 512 {
		return errors.New("user event exceeds configured limit of 512 bytes before encoding")
	}
	return nil
}

func (fakeBackend) UpdateTags(_ context.Context, set map[string]string, remove []string) error {
	if len(set) != 1 || set["a"] != "1,2=3" || len(remove) != 1 || remove[0] != "b" {
		return errors.New("unexpected tags")
	}
	return nil
}

// fakeAnswers is a query in progress. left holds the replies that have not been read.
type fakeAnswers struct{ left []agent.Reply }

func (a *fakeAnswers) Next(context.Context) (agent.Reply, error) {
	if len(a.left) == 0 {
		return agent.Reply{}, io.EOF
	}
	x := a.left[0]
	a.left = a.left[1:]
	return x, nil
}

func (*fakeAnswers) Dropped() uint64 { return 0 }
func (*fakeAnswers) Close()          {}

// Query returns a response of web1 with the payload of the query, and nothing for the query "none".
// The ping of serf reachability is also acknowledged by the failed member.
func (fakeBackend) Query(_ context.Context, p eventbus.QueryParams) (rpc.Answers, error) {
	if eventbus.IsInternal(p.Name) && p.Name != eventbus.QueryPing {
		return nil, agent.ErrReservedQueryName
	}
	list := []agent.Reply{{Kind: agent.ReplyResponse, From: "web1", Payload: p.Payload}}
	if p.Ack {
		list = append([]agent.Reply{{Kind: agent.ReplyAck, From: "web1"}}, list...)
	}
	if p.Name == "none" {
		list = nil
	}
	if p.Name == eventbus.QueryPing {
		list = []agent.Reply{{Kind: agent.ReplyAck, From: "db"}, {Kind: agent.ReplyAck, From: "web1"}}
	}
	return &fakeAnswers{list}, nil
}

// errOneFailed is the error of key operations of the fake agent, unless the key is keyForAll.
var errOneFailed = errors.New("1/2 nodes reported failure")

const keyForAll = "MDEyMzQ1Njc4OWFiY2RlZg=="

func keyResult(key string) (*agent.KeyResult, error) {
	if _, err := base64.StdEncoding.DecodeString(key); err != nil {
		return nil, err
	}
	if key == keyForAll {
		return &agent.KeyResult{NumNodes: 2, NumResp: 2}, nil
	}
	return &agent.KeyResult{Messages: map[string]string{"web1": "key size must be 16, 24 or 32 bytes"}, NumNodes: 2, NumResp: 2, NumErr: 1},
		errOneFailed
}

func (fakeBackend) InstallKey(_ context.Context, key string, _ rpc.KeyOptions) (*agent.KeyResult, error) {
	return keyResult(key)
}
func (fakeBackend) UseKey(_ context.Context, key string, _ rpc.KeyOptions) (*agent.KeyResult, error) {
	return keyResult(key)
}
func (fakeBackend) RemoveKey(_ context.Context, key string, _ rpc.KeyOptions) (*agent.KeyResult, error) {
	return keyResult(key)
}
func (fakeBackend) ListKeys(context.Context) (*agent.KeyResult, error) {
	return &agent.KeyResult{Keys: map[string]int{keyForAll: 2, "AAAA": 1}, PrimaryKeys: map[string]int{keyForAll: 1, "": 1}, NumNodes: 2, NumResp: 2}, nil
}

func (fakeBackend) Coordinate(name string) (coordinate.Coordinate, bool) {
	c := coordinate.Coordinate{Height: 0.001}
	if name == "db" {
		c.Vec[0] = 0.0405
	}
	return c, name == "db" || name == "web1"
}

// startFakeAgent serves fakeBackend on a free port. stop ends the server.
func startFakeAgent(cfg rpc.ServerConfig) (addr string, stop func() error, err error) {
	return startBackend(fakeBackend{}, cfg)
}

func startBackend(b rpc.Backend, cfg rpc.ServerConfig) (addr string, stop func() error, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	if _, isRated := b.(ratedBackend); !isRated {
		listener = hashiCorpListener{listener}
	}
	cfg.LoginTimeout, cfg.WriteTimeout = testTimeout, cmp.Or(cfg.WriteTimeout, testTimeout)
	server := rpc.NewServer(withMembers{b}, cfg)
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	return listener.Addr().String(), func() error {
		_ = server.Close()
		return <-served
	}, nil
}

// fakeAgent starts a fake agent for the duration of a test and returns its address.
func fakeAgent(t *testing.T, cfg rpc.ServerConfig) string {
	t.Helper()
	return serveBackend(t, fakeBackend{}, cfg)
}

// serveBackend serves b for the duration of a test and returns its address.
func serveBackend(t *testing.T, b rpc.Backend, cfg rpc.ServerConfig) string {
	t.Helper()
	addr, stop, err := startBackend(b, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
	return addr
}
