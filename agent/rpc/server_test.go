package rpc

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/journal"
	"serf/eventbus"
	"serf/swim/msgpack"
)

// requestOf returns the bytes of a request; body may be nil.
func requestOf(command string, seq uint64, body []byte) []byte {
	return append(encode(requestHeader{Command: command, Seq: seq}), body...)
}

func handshake(seq uint64) []byte {
	return requestOf("handshake", seq, encode(handshakeRequest{Version: 1}))
}

func authOf(seq uint64, key string) []byte {
	return requestOf("auth", seq, encode(authRequest{AuthKey: key}))
}

func joinRequestOf(seq uint64, addrs ...string) []byte {
	return requestOf("join", seq, encode(joinRequest{Existing: addrs}))
}

// replyReader reads the values that a server sends.
type replyReader struct{ in *bufio.Reader }

func newReplyReader(r io.Reader) *replyReader { return &replyReader{bufio.NewReader(r)} }

func (r *replyReader) header(t testing.TB) replyHeader {
	t.Helper()
	b, err := readValue(r.in, nil, replyBytesMax)
	if err != nil {
		t.Fatalf("reading a reply: %v", err)
	}
	h, err := decode[replyHeader](b)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func (r *replyReader) body(t testing.TB) []byte {
	t.Helper()
	b, err := readValue(r.in, nil, replyBytesMax)
	if err != nil {
		t.Fatalf("reading a body: %v", err)
	}
	return b
}

func send(t testing.TB, nc net.Conn, requests ...[]byte) {
	t.Helper()
	if _, err := nc.Write(bytes.Join(requests, nil)); err != nil {
		t.Fatal(err)
	}
}

func TestPipelinedRequestsAreAllAnswered(t *testing.T) {
	const n = 10000
	_, addr := startServer(t, &fakeBackend{members: manyMembers(1)}, ServerConfig{})
	nc := dialRaw(t, addr)
	go func() {
		b := handshake(1)
		for seq := range uint64(n) {
			b = append(b, requestOf("members", seq+2, nil)...)
		}
		_, _ = nc.Write(b)
		_ = nc.CloseWrite()
	}()
	r := newReplyReader(nc)
	r.header(t)
	for seq := range uint64(n) {
		if h := r.header(t); h != (replyHeader{Seq: seq + 2}) {
			t.Fatalf("reply: got %+v, want Seq %d", h, seq+2)
		}
		r.body(t)
	}
	if rest := readAll(t, r.in); len(rest) > 0 {
		t.Errorf("after the last reply: got %x, want the end", rest)
	}
}

func TestEndOfInputDoesNotCancel(t *testing.T) {
	started := make(chan struct{})
	release := make(chan struct{})
	backend := &fakeBackend{join: func(ctx context.Context, _ []string, _ bool) (int, error) {
		close(started)
		<-release
		return 7, ctx.Err()
	}}
	_, addr := startServer(t, backend, ServerConfig{})
	nc := dialRaw(t, addr)
	send(t, nc, handshake(1), joinRequestOf(2, "a"))
	<-started
	if err := nc.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	close(release)
	r := newReplyReader(nc)
	r.header(t)
	if h := r.header(t); h != (replyHeader{Seq: 2}) {
		t.Errorf("reply: got %+v, want success", h)
	}
}

func TestBrokenConnectionCancels(t *testing.T) {
	started, ended := make(chan struct{}), make(chan error, 1)
	backend := &fakeBackend{join: func(ctx context.Context, _ []string, _ bool) (int, error) {
		close(started)
		<-ctx.Done()
		ended <- ctx.Err()
		return 0, ctx.Err()
	}}
	_, addr := startServer(t, backend, ServerConfig{})
	nc := dialRaw(t, addr)
	send(t, nc, handshake(1), joinRequestOf(2, "a"))
	<-started
	_ = nc.SetLinger(0) // Close resets the connection
	_ = nc.Close()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("join: got %v, want %v", err, context.Canceled)
	}
}

// waitingBackend holds events and queries for a second, like an agent before its first join.
type waitingBackend struct {
	fakeBackend
	results chan error
}

func (b *waitingBackend) UserEvent(ctx context.Context, _ string, _ []byte, _ bool) error {
	b.results <- nil
	select {
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
	b.results <- ctx.Err()
	return ctx.Err()
}

func (b *waitingBackend) Query(ctx context.Context, _ eventbus.QueryParams) (Answers, error) {
	return answered(), b.UserEvent(ctx, "", nil, false)
}

func TestBrokenConnectionCancelsNoEventOrQuery(t *testing.T) {
	for command, body := range map[string][]byte{"event": encode(eventRequest{Name: "a"}), "query": encode(queryRequest{Name: "a"})} {
		backend := &waitingBackend{results: make(chan error)}
		_, addr := startServer(t, backend, ServerConfig{})
		nc := dialRaw(t, addr)
		send(t, nc, handshake(1), requestOf(command, 2, body))
		<-backend.results
		_ = nc.SetLinger(0) // Close resets the connection
		_ = nc.Close()
		if err := <-backend.results; err != nil {
			t.Errorf("%s: got %v", command, err)
		}
	}
}

func TestCloseCancelsAndWaits(t *testing.T) {
	started := make(chan struct{})
	over := false
	backend := &fakeBackend{join: func(ctx context.Context, _ []string, _ bool) (int, error) {
		close(started)
		<-ctx.Done()
		over = true
		return 0, ctx.Err()
	}}
	s, addr := startServer(t, backend, ServerConfig{})
	nc := dialRaw(t, addr)
	send(t, nc, handshake(1), joinRequestOf(2, "a"))
	<-started
	_ = s.Close()
	if !over {
		t.Error("Close returned before the join was over")
	}
	if err := s.Serve(newPipeListener()); err != nil {
		t.Errorf("Serve after Close: got %v, want nil", err)
	}
}

func TestLeftIsCalledAfterReplyToLeave(t *testing.T) {
	for _, failure := range []error{nil, errors.New("Leave already in progress")} {
		leaveErr := make(chan error, 1)
		log := journal.New(journal.Options{})
		var s *Server
		s, addr := startServer(t, &fakeBackend{leave: func(context.Context) error { return failure }}, ServerConfig{
			Log: log,
			Left: func(err error) {
				_ = s.Close()
				leaveErr <- err
			},
		})
		c := dialClient(t, addr, "")
		err := c.Leave(t.Context())
		if errorText(err) != errorText(failure) {
			t.Errorf("leave: got %v, want %v", err, failure)
		}
		if err := <-leaveErr; err != failure {
			t.Errorf("Left: got %v, want %v", err, failure)
		}
		if _, err := c.Members(t.Context()); err != ErrClosed {
			t.Errorf("members after leave: got %v, want %v", err, ErrClosed)
		}
		wantLog(t, log, "[INFO] agent.ipc: Graceful leave triggered")
		if failure != nil {
			wantLog(t, log, "[ERR] agent.ipc: leave failed: Leave already in progress")
		}
	}
}

func TestCloseWaitsForLeft(t *testing.T) {
	backend := &fakeBackend{leave: func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}}
	reported := false
	cfg := ServerConfig{Left: func(error) {
		<-time.After(time.Second) // virtual time
		reported = true
	}}
	bubble(t, cfg, backend, func(t *testing.T, ln *pipeListener) {
		nc, _ := bubbleClient(t, ln, "10.0.0.1:1")
		send(t, nc, requestOf("leave", 2, nil))
		synctest.Wait()
	})
	if !reported {
		t.Error("Close returned before Left")
	}
}

func TestLeaveContinuesWithoutClient(t *testing.T) {
	started, release := make(chan struct{}), make(chan struct{})
	leaveErr := make(chan error, 1)
	backend := &fakeBackend{leave: func(ctx context.Context) error {
		close(started)
		<-release
		return ctx.Err()
	}}
	_, addr := startServer(t, backend, ServerConfig{Left: func(err error) { leaveErr <- err }})
	nc := dialRaw(t, addr)
	send(t, nc, handshake(1), requestOf("leave", 2, nil))
	<-started
	_ = nc.SetLinger(0)
	_ = nc.Close()
	close(release)
	if err := <-leaveErr; err != nil {
		t.Errorf("leave: got %v, want nil", err)
	}
}

func TestUnusualEncodingsAreAccepted(t *testing.T) {
	var got []string
	backend := &fakeBackend{join: func(_ context.Context, addrs []string, replay bool) (int, error) {
		got = append(slices.Clone(addrs), map[bool]string{true: "replay"}[replay])
		return len(addrs), nil
	}}
	_, addr := startServer(t, backend, ServerConfig{})
	nc := dialRaw(t, addr)
	long := strings.Repeat("a", 40)
	// map16, raw16 and bin8 strings, array32, nil, and an unknown key; the keys are in any order.
	body := []byte{0xde, 0, 3}
	body = msgpack.AppendBool(msgpack.AppendStr8String(body, "Replay"), true)
	body = append(msgpack.AppendStr8String(body, "Later"), 0xc7, 1, 5, 0) // ext
	body = append(msgpack.AppendStr8String(body, "Existing"), 0xdd, 0, 0, 0, 3)
	body = msgpack.AppendBin(msgpack.AppendRawString(body, long), []byte("b"))
	body = append(body, 0xc0)
	header := []byte{0x82, 0xc4, 3, 'S', 'e', 'q', 0xd3, 0, 0, 0, 0, 0, 0, 0, 2}
	header = msgpack.AppendRawString(msgpack.AppendStr8String(header, "Command"), "join")
	send(t, nc, handshake(1), header, body)
	r := newReplyReader(nc)
	r.header(t)
	if h := r.header(t); h != (replyHeader{Seq: 2}) {
		t.Fatalf("join: got %+v, want success", h)
	}
	r.body(t)
	if want := []string{long, "b", "", "replay"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUnneededEmptyBodiesAreIgnored(t *testing.T) {
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{})
	nc := dialRaw(t, addr)
	empty := []byte{0x80}
	send(t, nc, handshake(1), requestOf("members", 2, empty), requestOf("stats", 3, empty), requestOf("members", 4, empty))
	r := newReplyReader(nc)
	r.header(t)
	for seq := uint64(2); seq <= 4; seq++ {
		if h := r.header(t); h != (replyHeader{Seq: seq}) {
			t.Fatalf("got %+v, want the reply to %d", h, seq)
		}
		r.body(t)
	}
}

func TestFilterExpressionsAreAnchored(t *testing.T) {
	members := []*eventbus.Member{
		{Name: "web-1", Status: eventbus.StatusAlive, Tags: map[string]string{"role": "web"}},
		{Name: "web-10", Status: eventbus.StatusLeft},
		{Name: "db-1", Status: eventbus.StatusFailed, Tags: map[string]string{"role": "db"}},
	}
	_, addr := startServer(t, &fakeBackend{members: members}, ServerConfig{})
	c := dialClient(t, addr, "")
	tests := []struct {
		tags         map[string]string
		status, name string
		want, err    string
	}{
		{want: "web-1 web-10 db-1"},
		{name: "web-1", want: "web-1"},
		{name: "web", want: ""},
		{name: "1", want: ""},
		{name: "web-1|x", want: "web-1 web-10"}, // begins with web-1
		{name: "x|-1", want: "web-1 db-1"},      // ends in -1
		{name: "(web-1|-1)", want: "web-1"},
		{name: "web-1$|^db.*", want: "web-1 db-1"},
		{name: "*", want: "web-1 web-10 db-1"}, // valid after ^
		{name: "*-1", want: "web-1 db-1"},
		{name: "web.*|db.*", want: "web-1 web-10 db-1"},
		{status: "left|failed", want: "web-10 db-1"},
		{status: "lef", want: ""},
		{status: "le|x", want: "web-10"},
		{name: `\Qweb-1`, want: "web-1"},
		{name: `\Qdb\E-1|\Qweb-1`, want: "web-1 db-1"},
		{name: `\\Q|web-1`, want: "web-1"},
		{name: `x|\Qb-1`, want: "web-1 db-1"},
		{name: `\Qweb-1\`, want: ""},
		{name: `web-\d`, status: `\Qalive`, tags: map[string]string{"role": `\Qweb`}, want: "web-1"},
		{tags: map[string]string{"role": ".*"}, want: "web-1 web-10 db-1"},
		{tags: map[string]string{"role": ""}, want: "web-10"},
		{tags: map[string]string{"role": "(web|)"}, want: "web-1 web-10"},
		{tags: map[string]string{"role": "x|eb"}, want: "web-1"},
		{tags: map[string]string{"role": ".+"}, status: "failed", want: "db-1"},
		{name: "a)|(b", err: "Failed to compile regex: error parsing regexp: unexpected ): `a)|(b`"},
		{status: "a**", err: "Failed to compile regex: error parsing regexp: invalid nested repetition operator: `**`"},
		{name: "web[", err: "Failed to compile regex: error parsing regexp: missing closing ]: `[`"},
		{tags: map[string]string{"b": "[", "a": "("}, err: "Failed to compile regex: error parsing regexp: missing closing ): `(`"},
	}
	for _, test := range tests {
		members, err := c.MembersFiltered(t.Context(), test.tags, test.status, test.name)
		var got []string
		for _, m := range members {
			got = append(got, m.Name)
		}
		if strings.Join(got, " ") != test.want || errorText(err) != test.err {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}

// bubble runs f with a server for in-memory connections, in virtual time.
func bubble(t *testing.T, cfg ServerConfig, backend Backend, f func(t *testing.T, ln *pipeListener)) {
	synctest.Test(t, func(t *testing.T) {
		ln := newPipeListener()
		s := NewServer(backend, cfg)
		served := make(chan error, 1)
		go func() { served <- s.Serve(ln) }()
		f(t, ln)
		_ = s.Close()
		if err := <-served; err != nil {
			t.Errorf("Serve: got %v, want nil", err)
		}
	})
}

// texts returns the buffered lines of the journal.
func texts(j *journal.Journal) string {
	var all []string
	for _, l := range j.Tail() {
		all = append(all, l.Text)
	}
	return strings.Join(all, "\n")
}

// wantLog waits for a log line, because a reply may arrive before the server has logged it.
func wantLog(t *testing.T, j *journal.Journal, part string) {
	t.Helper()
	lines := j.Subscribe(journal.Debug, 1024)
	defer lines.Close()
	ctx, cancel := context.WithTimeout(t.Context(), hangTimeout)
	defer cancel()
	for {
		l, _, err := lines.Next(ctx)
		if err != nil {
			t.Fatalf("log: got\n%s\nwant a line with %q", texts(j), part)
		}
		if strings.Contains(l.Text, part) {
			return
		}
	}
}

func TestUnauthenticatedClientIsClosedAfterTenSeconds(t *testing.T) {
	log := journal.New(journal.Options{})
	bubble(t, ServerConfig{AuthKey: "k", Log: log}, &fakeBackend{}, func(t *testing.T, ln *pipeListener) {
		start := time.Now()
		silent, greeted, busy := ln.Dial("10.0.0.1:1"), ln.Dial("10.0.0.2:1"), ln.Dial("10.0.0.3:1")
		in := ln.Dial("10.0.0.4:1")
		send(t, greeted, handshake(1))
		newReplyReader(greeted).header(t)
		send(t, busy, handshake(1)[:5])
		send(t, in, handshake(1))
		r := newReplyReader(in)
		r.header(t)
		send(t, in, authOf(2, "k"))
		r.header(t)
		for _, nc := range []net.Conn{silent, greeted, busy} {
			if rest := readAll(t, nc); len(rest) > 0 {
				t.Errorf("unauthenticated client reads %x, want nothing", rest)
			}
		}
		if got := time.Since(start); got != 10*time.Second {
			t.Errorf("unauthenticated clients closed after %v, want 10s", got)
		}
		// Authenticated clients may be silent for any time.
		<-time.After(time.Hour)
		send(t, in, requestOf("members", 3, nil))
		if h := r.header(t); h != (replyHeader{Seq: 3}) {
			t.Errorf("members after an hour: got %+v, want success", h)
		}
		r.body(t)
		// But a request that has begun must arrive in time.
		start = time.Now()
		send(t, in, requestOf("members", 4, nil)[:7])
		if rest := readAll(t, in); len(rest) > 0 || time.Since(start) != 30*time.Second {
			t.Errorf("half a request: closed after %v with %x, want 30s and nothing", time.Since(start), rest)
		}
	})
	wantLog(t, log, "[INFO] agent.ipc: Accepted client: 10.0.0.1:1")
	wantLog(t, log, "[WARN] agent.ipc: Closing client 10.0.0.")
	wantLog(t, log, "[ERR] agent.ipc: failed to decode request header: incomplete request after 30s")
}

func TestClientThatDoesNotReadIsClosed(t *testing.T) {
	log := journal.New(journal.Options{})
	bubble(t, ServerConfig{Log: log}, &fakeBackend{members: manyMembers(10000)}, func(t *testing.T, ln *pipeListener) {
		nc, other := ln.Dial("10.0.0.1:1"), ln.Dial("10.0.0.1:2")
		send(t, nc, handshake(1))
		newReplyReader(nc).header(t)
		start := time.Now()
		send(t, nc, requestOf("members", 2, nil))

		// Other clients are served meanwhile.
		send(t, other, handshake(1))
		r := newReplyReader(other)
		r.header(t)
		send(t, other, requestOf("members", 2, nil))
		r.header(t)
		r.body(t)
		if got := time.Since(start); got != 0 {
			t.Errorf("another client waited %v", got)
		}
		<-time.After(5*time.Second + 1)
		if rest := readAll(t, nc); len(rest) > 0 {
			t.Errorf("after 5 s: got %d bytes, want the end", len(rest))
		}
	})
	wantLog(t, log, "Closing client 10.0.0.1:1: it did not read a reply for 5s")
}

func TestSlowReaderReceivesLongReply(t *testing.T) {
	bubble(t, ServerConfig{}, &fakeBackend{members: manyMembers(10000)}, func(t *testing.T, ln *pipeListener) {
		nc := ln.Dial("10.0.0.1:1")
		send(t, nc, handshake(1), requestOf("members", 2, nil))
		r := newReplyReader(slowReader{nc})
		r.header(t)
		r.header(t)
		start := time.Now()
		reply, err := decode[membersReply](r.body(t))
		if err != nil || len(reply.Members) != 10000 {
			t.Errorf("got %d members, %v, want 10000", len(reply.Members), err)
		}
		if got := time.Since(start); got < time.Minute {
			t.Errorf("the reply took %v, which is not slow", got)
		}
	})
}

// slowReader waits before each read.
type slowReader struct{ io.Reader }

func (s slowReader) Read(p []byte) (int, error) {
	<-time.After(500 * time.Millisecond)
	return s.Reader.Read(p)
}

func TestFailedAcceptIsRetried(t *testing.T) {
	log := journal.New(journal.Options{})
	synctest.Test(t, func(t *testing.T) {
		ln := newPipeListener()
		ln.failed.Store(3)
		s := NewServer(&fakeBackend{}, ServerConfig{Log: log})
		served := make(chan error, 1)
		start := time.Now()
		go func() { served <- s.Serve(ln) }()
		nc := ln.Dial("10.0.0.1:1")
		if got, want := time.Since(start), 35*time.Millisecond; got != want {
			t.Errorf("accepted after %v, want %v", got, want)
		}
		_ = nc.Close()
		synctest.Wait()
		_ = ln.Close()
		if err := <-served; !errors.Is(err, net.ErrClosed) {
			t.Errorf("Serve of a listener closed by others: got %v, want %v", err, net.ErrClosed)
		}
		_ = s.Close()
	})
	wantLog(t, log, "[ERR] agent.ipc: Failed to accept client: too many open files")
}

func TestAcceptBackoffIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := newPipeListener()
		ln.failed.Store(18)
		s := NewServer(&fakeBackend{}, ServerConfig{})
		served := make(chan error, 1)
		start := time.Now()
		go func() { served <- s.Serve(ln) }()
		nc := ln.Dial("10.0.0.1:1")
		// The delays are 5, 10, … 640 ms, and then one second each.
		if got, want := time.Since(start), 1275*time.Millisecond+10*acceptBackoffMax; got != want {
			t.Errorf("accepted after %v, want %v", got, want)
		}
		_ = nc.Close()
		_ = s.Close()
		<-served
	})
}

func TestInvalidRequestIsLogged(t *testing.T) {
	log := journal.New(journal.Options{})
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{Log: log})
	nc := dialRaw(t, addr)
	// The version is a string instead of a number.
	handshake := "\x82\xa7Command\xa9handshake\xa3Seq\x00\x81\xa7Version\xa1x"
	if _, err := nc.Write([]byte(handshake)); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(nc); err != nil || len(rest) > 0 {
		t.Errorf("read %q, %v, want the end", rest, err)
	}
	wantLog(t, log, "[ERR] agent.ipc: Failed to evaluate request: ")
}
