package httpapi

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/auth"
	"serf/agent/doctor"
	"serf/agent/rpc"
	"serf/eventbus"
	"serf/membership"
	"serf/membership/coordinate"
	"serf/sim/testutil"
	"serf/transport/envelope"
)

// fakeAgent is an agent whose members the test sets. Its name is that of the first member.
type fakeAgent struct {
	rpc.Backend // nil; the tests use only the methods below

	mu      sync.Mutex
	view    *membership.View
	hung    bool
	events  chan eventbus.Event
	dropped atomic.Uint64    // events
	names   agent.NameCounts // of events and queries
	sent    []string
}

func newFake(members ...*eventbus.Member) *fakeAgent {
	f := &fakeAgent{events: make(chan eventbus.Event)}
	f.names = agent.NameCounts{Names: map[string]uint64{"deploy\n\"x\"\\": 1, "\xff": 1, "\xfe": 2}, Others: 3}
	f.set(members...)
	return f
}

func newMember(name string, status eventbus.Status, tags ...string) *eventbus.Member {
	m := &eventbus.Member{
		Name: name, Status: status, Addr: netip.MustParseAddrPort("10.0.0.1:7946"), Tags: map[string]string{},
		Versions: eventbus.Versions{1, 5, 2, 2, 5, 5},
	}
	for i := 0; i < len(tags); i += 2 {
		m.Tags[tags[i]] = tags[i+1]
	}
	return m
}

// set replaces the members. They must be sorted by name.
func (f *fakeAgent) set(members ...*eventbus.Member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	generation := uint64(1)
	if f.view != nil {
		generation = f.view.Generation + 1
	}
	f.view = &membership.View{Generation: generation, Members: slices.Clone(members), Local: members[0]}
}

func (f *fakeAgent) View() *membership.View {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.view
}

func (f *fakeAgent) Changed(ctx context.Context, since *membership.View) (*membership.View, error) {
	for ctx.Err() == nil && f.View() == since {
		select {
		case <-ctx.Done():
		case <-time.After(changeInterval):
		}
	}
	return f.View(), ctx.Err()
}

func (f *fakeAgent) RatedView() agent.RatedView                  { return agent.RatedView{View: f.View()} }
func (f *fakeAgent) LastFailure(string) (agent.Failure, bool)    { return agent.Failure{}, false }
func (f *fakeAgent) Removed() []string                           { return nil }
func (f *fakeAgent) Name() string                                { return f.View().Local.Name }
func (f *fakeAgent) Tags() map[string]string                     { return f.View().Local.Tags }
func (f *fakeAgent) Keyring() *envelope.Keyring                  { return nil }
func (f *fakeAgent) Encryption() agent.Encryption                { return agent.Encryption{Cipher: "none"} }
func (f *fakeAgent) EachErrorCounter(yield func(string, uint64)) { yield("packets_bad", 0) }
func (f *fakeAgent) Done() <-chan struct{}                       { return nil }

func (f *fakeAgent) CheckHealth(ctx context.Context) error {
	_, err := f.Metrics(ctx)
	return err
}

func (f *fakeAgent) Metrics(ctx context.Context) (agent.Metrics, error) {
	if f.hung {
		<-ctx.Done()
		return agent.Metrics{}, ctx.Err()
	}
	return agent.Metrics{Cluster: new(membership.Stats), Events: f.names, Queries: f.names}, nil
}

func (f *fakeAgent) Subscribe(eventbus.Filter, int, eventbus.Policy) rpc.Events { return f }

func (f *fakeAgent) Next(ctx context.Context) (eventbus.Event, error) {
	select {
	case e := <-f.events:
		return e, nil
	case <-ctx.Done():
		return eventbus.Event{}, ctx.Err()
	}
}

func (f *fakeAgent) Dropped() uint64 { return f.dropped.Load() }
func (f *fakeAgent) Close()          {}

func (f *fakeAgent) Stats() map[string]map[string]string {
	return map[string]map[string]string{"agent": {"name": f.Name()}, "event_handlers": {"user": "secret-script"}}
}

func (f *fakeAgent) UserEvent(_ context.Context, name string, payload []byte, _ bool) error {
	if f.hung {
		return context.DeadlineExceeded
	}
	if len(payload) > 512 {
		return &eventbus.SizeError{}
	}
	f.sent = append(f.sent, name+"="+string(payload))
	return nil
}

func (f *fakeAgent) UpdateTags(_ context.Context, set map[string]string, remove []string) error {
	if len(set) > 100 {
		return membership.ErrTagsTooLong
	}
	m := *f.View().Local
	m.Tags = map[string]string{}
	for key, value := range f.View().Local.Tags {
		if !slices.Contains(remove, key) {
			m.Tags[key] = value
		}
	}
	maps.Copy(m.Tags, set)
	f.set(append([]*eventbus.Member{&m}, f.View().Members[1:]...)...)
	return nil
}

func (f *fakeAgent) ForceLeave(context.Context, string, bool) error { return nil }
func (f *fakeAgent) Leave(context.Context) error                    { return nil }

// JoinEach fails for the address "down".
func (f *fakeAgent) JoinEach(_ context.Context, addrs []string, _ bool) (n int, failures []error, err error) {
	for _, addr := range addrs {
		if addr == "down" {
			failures = append(failures, errors.New("failed to join down: refused"))
		} else {
			n++
		}
	}
	if n == 0 {
		err = &agent.JoinError{Failures: failures}
	}
	return n, failures, err
}

func (f *fakeAgent) Coordinate(name string) (coordinate.Coordinate, bool) {
	return coordinate.Initial(), name != "unknown"
}

const fakeKey = "MDEyMzQ1Njc4OWFiY2RlZg=="

func (f *fakeAgent) ListKeys(context.Context) (*agent.KeyResult, error) {
	return &agent.KeyResult{
		NumNodes: 2, Keys: map[string]int{fakeKey: 2}, PrimaryKeys: map[string]int{fakeKey: 1},
		Messages: map[string]string{},
	}, nil
}

func (f *fakeAgent) InstallKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return f.ListKeys(context.Background())
}
func (f *fakeAgent) UseKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return f.ListKeys(context.Background())
}
func (f *fakeAgent) RemoveKey(context.Context, string, rpc.KeyOptions) (*agent.KeyResult, error) {
	return f.ListKeys(context.Background())
}

func (f *fakeAgent) Query(context.Context, eventbus.QueryParams) (rpc.Answers, error) {
	return &fakeQuery{answers: []agent.Reply{
		{Kind: agent.ReplyAck, From: "web1"}, {Kind: agent.ReplyResponse, From: "web1", Payload: []byte("up")},
		{Kind: agent.ReplyResponse, From: "web2", Payload: []byte{0xff}},
	}}, nil
}

type fakeQuery struct{ answers []agent.Reply }

func (q *fakeQuery) Next(context.Context) (agent.Reply, error) {
	if len(q.answers) == 0 {
		return agent.Reply{}, io.EOF
	}
	a := q.answers[0]
	q.answers = q.answers[1:]
	return a, nil
}

func (q *fakeQuery) Dropped() uint64 { return 0 }
func (q *fakeQuery) Close()          {}

// fakeDoctor finds one problem. With many peers, another run is in progress.
type fakeDoctor struct{}

func (fakeDoctor) Start(_ context.Context, o doctor.Options) (<-chan doctor.Check, error) {
	if o.Peers == doctor.PeersMax {
		return nil, doctor.ErrRunning
	}
	checks := make(chan doctor.Check, 1)
	checks <- doctor.Check{ID: "udp", Result: doctor.Fail, Text: "no UDP", Remedy: "open the port", Member: "web2"}
	close(checks)
	return checks, nil
}

const operatorToken = "an-operator-token"

// distantListener reports another address for all clients.
type distantListener struct {
	net.Listener
	client string
}

func (l distantListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return testutil.ConnFrom{Conn: conn, Remote: net.TCPAddrFromAddrPort(netip.MustParseAddrPort(l.client))}, nil
}

// serve starts a server for f on loopback and returns its URL. change adapts its configuration.
func serve(t testing.TB, f *fakeAgent, change ...func(*Config)) string {
	t.Helper()
	ln := listen(t, "127.0.0.1:0")
	serveListener(t, f, ln, change...)
	return "http://" + ln.Addr().String()
}

func listen(t testing.TB, addr string) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// serveListener serves the clients of ln until the end of the test.
func serveListener(t testing.TB, f *fakeAgent, ln net.Listener, change ...func(*Config)) *Server {
	t.Helper()
	cfg := Config{
		Agent: f, Backend: f, Doctor: fakeDoctor{}, Version: "1.2.3",
		Ready: func() error { return nil }, OperatorToken: operatorToken,
		Anonymous: Anonymous{Socket: auth.Operator, Local: auth.Read, Remote: auth.Metrics},
	}
	for _, c := range change {
		c(&cfg)
	}
	s := New(cfg)
	s.http.ReadHeaderTimeout, s.http.ReadTimeout = testutil.HangTimeout, testutil.HangTimeout
	done := make(chan error, 1)
	go func() { done <- s.Serve(ln, nil) }()
	t.Cleanup(func() {
		_ = s.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return s
}

// open sends a request with headers as "Name: value" and returns the response. Its body is closed
// at the end of the test.
func open(t testing.TB, method, url, body string, headers ...string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		if name == "Host" {
			r.Host = value
		}
		r.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	return response
}

// request sends a request like open, and also returns the body of the response.
func request(t testing.TB, method, url, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	response := open(t, method, url, body, headers...)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(text)
}

const asOperator = "Authorization: Bearer " + operatorToken
