package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
	"serf/swim/msgpack"
)

func TestDialErrorsMatchPackageNet(t *testing.T) {
	tests := []struct{ addr, want string }{
		{"127.0.0.1:1", "dial tcp 127.0.0.1:1: connect: connection refused"},
		{"127.0.0.1:nonsense", "dial tcp: lookup tcp/nonsense: unknown port"},
		{"", "dial tcp: missing address"},
		{"unix:///nowhere/serf.sock", "dial unix /nowhere/serf.sock: connect: no such file or directory"},
	}
	for _, test := range tests {
		_, err := Dial(t.Context(), Options{Addr: test.addr, Timeout: hangTimeout})
		if errorText(err) != test.want {
			t.Errorf("%q: got %v, want %s", test.addr, err, test.want)
		}
	}
}

// serveOnce accepts one client, passes its connection to f, and returns the address.
func serveOnce(t *testing.T, f func(nc net.Conn)) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		defer ln.Close()
		if nc, err := ln.Accept(); err == nil {
			defer nc.Close()
			f(nc)
		}
	}()
	return ln.Addr().String()
}

func TestPeerWithOtherProtocolClosesClient(t *testing.T) {
	for _, reply := range []string{
		"", "HTTP/1.1 400 Bad Request\r\n\r\n", "\xc1", "\x82\xa5Error\xa0\xa3Seq", "\x82\xa5Error\x01\xa3Seq\x01", "SSH-2.0-OpenSSH\r\n",
	} {
		addr := serveOnce(t, func(nc net.Conn) {
			_, _ = io.ReadFull(nc, make([]byte, len(handshake(1))))
			_, _ = nc.Write([]byte(reply))
		})
		if _, err := Dial(t.Context(), Options{Addr: addr, Timeout: hangTimeout}); err != ErrClosed {
			t.Errorf("%q: got %v, want %v", reply, err, ErrClosed)
		}
	}
}

func TestReplyOfWrongTypeClosesClient(t *testing.T) {
	addr := serveOnce(t, func(nc net.Conn) {
		_, _ = io.ReadFull(nc, make([]byte, len(handshake(1))))
		_, _ = nc.Write(appendReplyHeader(nil, replyHeader{Seq: 1}))
		_, _ = io.ReadFull(nc, make([]byte, len(requestOf("members", 2, nil))))
		_, _ = nc.Write(append(appendReplyHeader(nil, replyHeader{Seq: 2}), "\x81\xa7Members\x01"...))
		_, _ = io.Copy(io.Discard, nc)
	})
	c := dialClient(t, addr, "")
	if _, err := c.Members(t.Context()); err != ErrClosed {
		t.Errorf("got %v, want %v", err, ErrClosed)
	}
	if _, err := c.Members(t.Context()); err != ErrClosed {
		t.Errorf("afterwards: got %v, want %v", err, ErrClosed)
	}
}

func TestExcessiveReplyIsRejected(t *testing.T) {
	nested := append([]byte("\x81\xa5Other"), bytes.Repeat([]byte{0x91}, 10<<20)...)
	emptyMembers := append([]byte("\x81\xa7Members\xdd\x00\x10\x00\x00"), bytes.Repeat([]byte{0x80}, 1<<20)...)
	for want, b := range map[error][]byte{msgpack.ErrDepth: append(nested, 1), msgpack.ErrShort: emptyMembers} {
		if _, err := decode[membersReply](b); !errors.Is(err, want) {
			t.Errorf("members: got %v, want %v", err, want)
		}
		if _, err := decode[Event](b); !errors.Is(err, want) {
			t.Errorf("event: got %v, want %v", err, want)
		}
	}
}

// The library treats a number as the header of a map, and would read the next bytes as its content.
func TestReplyWithNumberInsteadOfMapIsRejected(t *testing.T) {
	for _, value := range []string{"\xeb", "\xcb\xdd\x2e\xb2\xd4\x77\x00\x00\x00", "\x91\xa0", "\x07", "\xa1a"} {
		_, stats := decode[map[string]map[string]string]([]byte("\x81\xa1a" + value))
		_, keys := decode[KeyResult]([]byte("\x81\xa4Keys" + value))
		_, tags := decode[membersReply]([]byte("\x81\xa7Members\x91\x82\xa4Name\xa1a\xa4Tags" + value))
		for what, err := range map[string]error{"stats": stats, "keys": keys, "tags": tags} {
			if !errors.Is(err, msgpack.ErrType) {
				t.Errorf("%s: %x: got %v, want %v", what, value, err, msgpack.ErrType)
			}
		}
	}
}

func TestRejectedRequestsReturnRemoteErrors(t *testing.T) {
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{AuthKey: "k"})
	_, err := Dial(t.Context(), Options{Addr: addr, AuthKey: "wrong", Timeout: hangTimeout})
	var remote *RemoteError
	if !errors.As(err, &remote) || remote.Text != textAuthInvalid {
		t.Errorf("wrong key: got %v, want %s", err, textAuthInvalid)
	}
	c := dialClient(t, addr, "")
	for range 2 { // the connection stays open
		if _, err := c.Join(t.Context(), []string{"a"}, false); !errors.As(err, &remote) || remote.Text != textAuthRequired {
			t.Errorf("no key: got %v, want %s", err, textAuthRequired)
		}
	}
}

func TestCallToHungAgentTimesOut(t *testing.T) {
	tests := []struct {
		name string
		call func(c *Client) error
		want time.Duration
	}{
		{"members", func(c *Client) error { _, err := c.Members(context.Background()); return err }, 10 * time.Second},
		{"stats", func(c *Client) error { _, err := c.Stats(context.Background()); return err }, 10 * time.Second},
		{"join", func(c *Client) error { _, err := c.Join(context.Background(), nil, false); return err }, time.Minute},
		{"leave", func(c *Client) error { return c.Leave(context.Background()) }, time.Minute},
		{"force-leave", func(c *Client) error { return c.ForceLeave(context.Background(), "a", false) }, time.Minute},
	}
	for _, test := range tests {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			c := newClient(ours, "10.0.0.1:7373", TimeoutDefault)
			drained := make(chan struct{})
			go func() { _, _ = io.Copy(io.Discard, theirs); close(drained) }()
			start := time.Now()
			err := test.call(c)
			if got := time.Since(start); got != test.want || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: got %v after %v, want a timeout after %v", test.name, err, got, test.want)
			}
			if want := "no response from 10.0.0.1:7373 to " + test.name + ": timed out after"; !strings.HasPrefix(errorText(err), want) {
				t.Errorf("%s: got %q, want %q…", test.name, err, want)
			}
			_ = c.Close()
			<-drained
			_ = theirs.Close()
		})
	}
}

func TestLateReplyDoesNotDisturbTheNextCall(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	release := make(chan struct{})
	backend := &fakeBackend{members: manyMembers(2), join: func(context.Context, []string, bool) (int, error) {
		cancel()
		<-release
		return 5, nil
	}}
	_, addr := startServer(t, backend, ServerConfig{})
	c := dialClient(t, addr, "")
	if _, err := c.Join(ctx, []string{"a"}, false); !errors.Is(err, context.Canceled) {
		t.Errorf("join: got %v, want %v", err, context.Canceled)
	}
	close(release)
	if members, err := c.Members(t.Context()); err != nil || len(members) != 2 {
		t.Errorf("members: got %v, %v, want two", members, err)
	}
}

func TestCallsCanBeConcurrent(t *testing.T) {
	_, addr := startServer(t, &fakeBackend{members: manyMembers(3)}, ServerConfig{})
	c := dialClient(t, addr, "")
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			addrs := make([]string, i)
			if n, err := c.Join(t.Context(), addrs, false); n != i || err != nil {
				t.Errorf("join of %d: got %d, %v", i, n, err)
			}
			if members, err := c.Members(t.Context()); len(members) != 3 || err != nil {
				t.Errorf("members: got %d, %v", len(members), err)
			}
		})
	}
	wg.Wait()
}

func TestCloseEndsCallsInProgress(t *testing.T) {
	started := make(chan struct{})
	backend := &fakeBackend{join: func(ctx context.Context, _ []string, _ bool) (int, error) {
		close(started)
		<-ctx.Done()
		return 0, ctx.Err()
	}}
	s, addr := startServer(t, backend, ServerConfig{})
	c := dialClient(t, addr, "")
	joined := make(chan error)
	go func() {
		_, err := c.Join(context.Background(), []string{"a"}, false)
		joined <- err
	}()
	<-started
	_ = c.Close()
	if err := <-joined; err != ErrClosed {
		t.Errorf("join: got %v, want %v", err, ErrClosed)
	}
	_ = s.Close()
}

// There are more concurrent calls than the buffers of both sides can hold, while a stream sends as
// much data to the client.
func TestManyCallsDoNotBlockTheReader(t *testing.T) {
	backend := new(fakeBackend)
	backend.event = func(name string, payload []byte, _ bool) error {
		backend.publish(eventbus.Event{Type: eventbus.User, Name: name, Payload: bytes.Clone(payload)})
		return nil
	}
	// Unix sockets have small buffers.
	addr := "unix://" + filepath.Join(testutil.ShortTempDir(t), "s")
	ln, err := Listen(ListenOptions{Addr: addr})
	if err != nil {
		t.Fatal(err)
	}
	serve(t, ln, backend, ServerConfig{})
	c := dialClient(t, addr, "")
	if _, err := c.Stream(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	results := make(chan error, 1000)
	for range cap(results) {
		go func() { results <- c.UserEvent(t.Context(), "deploy", make([]byte, 8000), false) }()
	}
	for range cap(results) {
		if err := <-results; err != nil {
			t.Fatal(err)
		}
	}
}

func TestCanceledRequestIsNotSent(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, call := range map[string]func(c *Client) error{
		"event":       func(c *Client) error { return c.UserEvent(ended, "deploy", nil, false) },
		"leave":       func(c *Client) error { return c.Leave(ended) },
		"force-leave": func(c *Client) error { return c.ForceLeave(ended, "a", true) },
		"tags":        func(c *Client) error { return c.UpdateTags(ended, map[string]string{"a": "b"}, nil) },
		"remove-key":  func(c *Client) error { _, err := c.RemoveKey(ended, "k"); return err },
		"query":       func(c *Client) error { _, err := c.Query(ended, QueryParams{Name: "q"}); return err },
		"stream":      func(c *Client) error { _, err := c.Stream(ended, ""); return err },
	} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			c := newClient(ours, "10.0.0.1:7373", TimeoutDefault)
			sent := make(chan []byte)
			go func() { b, _ := io.ReadAll(theirs); sent <- b }()
			err := call(c)
			if want := name + " was not sent to 10.0.0.1:7373: context canceled"; errorText(err) != want || !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want %s", err, want)
			}
			synctest.Wait()
			_ = c.Close()
			if b := <-sent; len(b) > 0 {
				t.Errorf("%s: %d bytes were sent", name, len(b))
			}
		})
	}
}

// The agent reads nothing. The first call is being written, and the others wait for it.
func TestCallsToHungAgentEndWithTheirContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		c := newClient(ours, "10.0.0.1:7373", TimeoutDefault)
		start := time.Now()
		for i := range 100 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			if err := c.UserEvent(ctx, "deploy", nil, false); !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("call %d: got %v, want %v", i, err, context.DeadlineExceeded)
			}
			cancel()
		}
		if got := time.Since(start); got != 100*time.Millisecond {
			t.Errorf("100 calls of 1 ms took %v", got)
		}
		if err := c.Leave(context.Background()); err != ErrClosed || time.Since(start) != requestWriteTimeout {
			t.Errorf("a client whose agent reads nothing: got %v after %v, want %v after %v", err, time.Since(start), ErrClosed, requestWriteTimeout)
		}
		_ = c.Close()
	})
}

func TestVeryLongTimeoutDoesNotOverflow(t *testing.T) {
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{})
	for _, timeout := range []time.Duration{1600000 * time.Hour, 1<<63 - 1} {
		c, err := Dial(t.Context(), Options{Addr: addr, Timeout: timeout})
		if err != nil {
			t.Fatal(err)
		}
		if err := c.UpdateTags(t.Context(), map[string]string{"a": "b"}, nil); err != nil {
			t.Errorf("timeout %v: %v", timeout, err)
		}
		_ = c.Close()
	}
}

func (c *Client) pending() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.calls)
}

func TestClientReleasesFinishedCalls(t *testing.T) {
	_, addr := startServer(t, &fakeBackend{}, ServerConfig{})
	c := dialClient(t, addr, "")
	for range 100 {
		s, err := c.Stream(t.Context(), "*")
		m, err2 := c.Monitor(t.Context(), "err")
		q, err3 := ask(t.Context(), c, QueryParams{Name: "q"})
		if err := errors.Join(err, err2, err3); err != nil || q != "" {
			t.Fatal(q, err)
		}
		if err := errors.Join(s.Stop(t.Context()), m.Stop(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.pending(); n != 0 {
		t.Errorf("%d requests are remembered, want none", n)
	}
}

// The reply arrives after the context has ended.
func TestCanceledStreamIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		c := newClient(ours, "10.0.0.1:7373", TimeoutDefault)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Stream(ctx, "*"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want %v", err, context.DeadlineExceeded)
		}
		r := newReplyReader(theirs)
		for want, command := range []string{"stream", "stop"} {
			h, err := decode[requestHeader](r.body(t))
			if err != nil || h.Command != command || h.Seq != uint64(want+1) {
				t.Fatalf("got %+v, %v, want %s", h, err, command)
			}
			r.body(t)
			_, _ = theirs.Write(appendReplyHeader(nil, replyHeader{Seq: h.Seq}))
		}
		synctest.Wait()
		if n := c.pending(); n != 0 {
			t.Errorf("%d requests are remembered, want none", n)
		}
		_ = c.Close()
		_ = theirs.Close()
	})
}
