package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/agent/auth"
	"serf/agent/journal"
	"serf/sim/testutil"
)

// socketUser is the address of a client of a Unix socket.
type socketUser int

func (socketUser) Network() string    { return "unix" }
func (socketUser) String() string     { return "unix" }
func (u socketUser) UID() (int, bool) { return int(u), true }

// connWithEnds has only the addresses of a connection.
type connWithEnds struct {
	net.Conn
	from, to net.Addr
}

func (c connWithEnds) RemoteAddr() net.Addr { return c.from }
func (c connWithEnds) LocalAddr() net.Addr  { return c.to }

func TestRoleWithoutATokenDependsOnProxies(t *testing.T) {
	tcp := func(ip string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(ip), Port: 7380} }
	hostname, _ := os.Hostname()
	socket := &net.UnixAddr{Name: "/run/serf/http.sock"}
	s := &Server{cfg: Config{Anonymous: Anonymous{Socket: auth.Operator, Local: auth.Read, Remote: auth.Metrics}}}
	for _, c := range []struct {
		from, to net.Addr
		host     string
		want     auth.Role
	}{
		{tcp("127.0.0.1"), tcp("127.0.0.2"), "127.0.0.2:7380", auth.Read},
		{tcp("::1"), tcp("::1"), "[::1]:7380", auth.Read},
		{tcp("127.0.0.1"), tcp("127.0.0.1"), "LocalHost:7380", auth.Read},
		{tcp("127.0.0.1"), tcp("127.0.0.1"), "127.0.0.1:8080", auth.Read}, // ssh -L
		{tcp("127.0.0.1"), tcp("127.0.0.1"), "localhost:8080", auth.Read},
		{tcp("127.0.0.1"), tcp("127.0.0.1"), "localhost", auth.Read},
		{tcp("127.0.0.1"), tcp("127.0.0.1"), hostname + ":7380", auth.Read},
		{tcp("127.0.0.1"), tcp("127.0.0.1"), "10.0.0.5:7380", auth.Metrics},
		{tcp("127.0.0.1"), tcp("127.0.0.1"), "serf.example.com", auth.Metrics},
		{tcp("127.0.0.6"), tcp("10.0.0.5"), "10.0.0.5:7380", auth.Metrics},
		{tcp("10.0.0.9"), tcp("10.0.0.5"), "localhost:7380", auth.Metrics},
		{socketUser(0), socket, "localhost", auth.Operator},
		{socketUser(0), socket, "unix", auth.Operator},
		{socketUser(0), socket, "localhost:8080", auth.Read},
		{socketUser(0), socket, "10.0.0.5:8080", auth.Metrics},
		{socketUser(0), socket, "serf.example.com", auth.Metrics},
		{socketUser(1 << 30), socket, "localhost", auth.Read},
	} {
		for _, sign := range []string{
			"1.1", "1.0", "1.1\r\nx-forwarded-for:", "1.1\r\nX-Forwarded-Proto: http", "1.1\r\nX-Real-IP: 10.0.0.9",
			"1.1\r\nVia: 1.1 cache", "1.1\r\nForwarded: for=x", "1.1\r\nAuthorization: Basic eA==",
		} {
			r, err := http.ReadRequest(bufio.NewReader(strings.NewReader("GET / HTTP/" + sign + "\r\nHost: " + c.host + "\r\n\r\n")))
			if err != nil {
				t.Fatal(err)
			}
			want := c.want
			if sign != "1.1" {
				want = auth.Metrics
			}
			grant, err := s.authenticate(r.WithContext(withConn(t.Context(), connWithEnds{from: c.from, to: c.to})))
			if err != nil || grant.Role() != want {
				t.Errorf("%v to %v for %s with HTTP/%q: got the role %v, %v, want %v", c.from, c.to, c.host, sign, grant.Role(), err, want)
			}
		}
	}
}

func TestLongRequestsEndWithTheirToken(t *testing.T) {
	const token = "0123456789abcdef"
	for request, want := range map[string]int{
		"/v1/stream": 200, "/v1/log": 200, "/v1/events?wait=5m": 401, "/v1/members?wait=5m": 401,
	} {
		path := filepath.Join(t.TempDir(), "tokens")
		synctest.Test(t, func(t *testing.T) {
			testutil.WriteFile(t, path, "operator ci "+token)
			tokens, err := auth.Load(path, nil)
			if err != nil {
				t.Fatal(err)
			}
			client, end := connect(t, Config{Tokens: tokens, Log: journal.New(journal.Options{})})
			defer end()
			time.AfterFunc(time.Minute, func() { testutil.WriteFile(t, path, "metrics ci "+token) })
			start := time.Now()
			go fmt.Fprintf(client, "GET %s HTTP/1.1\r\nHost: a\r\nIf-None-Match: *\r\nAuthorization: Bearer %s\r\n\r\n", request, token)
			response, err := http.ReadResponse(bufio.NewReader(client), nil)
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.Copy(io.Discard, response.Body)
			if took := time.Since(start) - time.Minute; err != nil || response.StatusCode != want || took < 0 || took > 2*time.Second {
				t.Errorf("%s: got status %d and %v, %v after the change", request, response.StatusCode, err, took)
			}
		})
	}
}
