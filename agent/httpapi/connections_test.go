package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/auth"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// hostAddr is the address of the client in connect.
var hostAddr = net.TCPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:1000"))

// connect returns a connection to a server in the bubble of the test. end stops both.
func connect(t *testing.T, cfg Config) (client net.Conn, end func()) {
	f := newFake(web1)
	cfg.Agent, cfg.Backend, cfg.Ready = f, f, func() error { return nil }
	s := New(cfg)
	ln := testutil.NewPipeListener()
	done := make(chan error)
	go func() { done <- s.Serve(ln, nil) }()
	client = ln.Dial(hostAddr.String())
	return client, func() {
		_ = client.Close()
		_ = s.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestSilentConnectionsEndInTime(t *testing.T) {
	for _, c := range []struct {
		name, sent string
		want       time.Duration
	}{
		{"nothing", "", 5 * time.Second},
		{"half a header", "GET /v1/members HTTP/1.1\r\nHost: 127.0.0.1\r\n", 5 * time.Second},
		{"a header without its body",
			"POST /v1/events/x HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n", 10 * time.Second},
		{"a GET without its body", "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\n", 10 * time.Second},
		{"one request", "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", idleTimeout},
		{"a request and a half", "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\nGET /", 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, end := connect(t, Config{Anonymous: Anonymous{Remote: auth.Operator}})
			defer end()
			start := time.Now()
			go func() { _, _ = io.WriteString(client, c.sent) }()
			_, err := io.Copy(io.Discard, client)
			if took := time.Since(start); err != nil || took < c.want || took > c.want+time.Second {
				t.Errorf("%s: the connection ended after %v (%v), want %v", c.name, took, err, c.want)
			}
		})
	}
}

// RPC uses the same limiter.
func TestResponsesToWrongTokensAreDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := new(auth.Limiter)
		for i := range 10 {
			_, _ = limiter.Check(t.Context(), rpc.Origin(hostAddr), fmt.Sprint(i), func() bool { return false })
		}
		client, end := connect(t, Config{OperatorToken: operatorToken, Limiter: limiter})
		defer end()
		responses := bufio.NewReader(client)
		for _, c := range []struct {
			token  string
			status int
			delay  time.Duration
		}{{"another", http.StatusUnauthorized, 5 * time.Second}, {operatorToken, http.StatusOK, 0}} {
			start := time.Now()
			go func() {
				const request = "GET /v1/tags HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer %s\r\n\r\n"
				_, _ = fmt.Fprintf(client, request, c.token)
			}()
			response, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, response.Body)
			if took := time.Since(start); response.StatusCode != c.status || took != c.delay {
				t.Errorf("%s: got status %d after %v, want %d after %v", c.token, response.StatusCode, took, c.status, c.delay)
			}
		}
	})
}

// A stalled client is disconnected, but a slow one can load a long response.
func TestOnlyStalledClientsAreDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		var c counters
		conn := &limitedConn{Conn: server, counters: &c}
		go func() {
			for range 10 {
				time.Sleep(writeTimeout - time.Second)
				_, _ = io.ReadFull(client, make([]byte, writeBytesMax))
			}
		}()
		if n, err := conn.Write(make([]byte, 10*writeBytesMax)); err != nil || c.clientsStalled.Load() != 0 {
			t.Errorf("a slow client got %d bytes: %v", n, err)
		}
		if _, err := conn.Write([]byte("x")); err == nil || c.clientsStalled.Load() != 1 {
			t.Errorf("a stalled client: got error %v and %d counted, want a timeout", err, c.clientsStalled.Load())
		}
	})
}
