package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/agent/auth"
	"serf/agent/rpc"
	"serf/sim/testutil"
)

// requestHalfClosed sends a request and closes the sending side, like "nc -N". It returns the
// response and its body.
func requestHalfClosed(t *testing.T, url, request, body, accept string) (*http.Response, string) {
	t.Helper()
	host := strings.TrimPrefix(url, "http://")
	conn, err := net.Dial("tcp", host)
	testutil.Require(t, err)
	defer conn.Close()
	testutil.Require(t, conn.SetDeadline(time.Now().Add(testutil.HangTimeout)))
	_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nAccept: %s\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		request, host, operatorToken, accept, len(body), body)
	testutil.Require(t, err)
	testutil.Require(t, conn.(*net.TCPConn).CloseWrite())
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	testutil.Require(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testutil.Require(t, err)
	return response, string(text)
}

// wantNoRetry checks that a half-closed request is not told to retry, and that its body has want.
func wantNoRetry(t *testing.T, url, request, body, accept, want string) {
	t.Helper()
	response, text := requestHalfClosed(t, url, request, body, accept)
	if retry := response.Header.Get("Retry-After"); retry != "" || !strings.Contains(text, want) {
		t.Errorf("%s: got Retry-After %q and %s, want %q", request, retry, text, want)
	}
}

func TestHalfClosedClientIsNotToldToRetry(t *testing.T) {
	url := serveBoth(t, startMember(t, "a", ""), auth.Operator).url
	const sent = "the query was sent, but the client closed its side"
	wantNoRetry(t, url, "POST /v1/queries/hi?timeout=5m", "", "application/json", sent)
	wantNoRetry(t, url, "POST /v1/queries/hi?timeout=5m", "", "text/event-stream", sent)
	wantNoRetry(t, url, "GET /v1/events?wait=5m&filter=user:never", "", "*/*", "the client closed its side")
}

// blockKeyChanges returns an agent whose key change lasts until the end of the test, because the
// other member is listed as alive and does not respond.
func blockKeyChanges(t *testing.T) *agent.Agent {
	t.Helper()
	slow := func(c *agent.Config) { c.Cluster.QueryTimeoutMult = 100_000 }
	a, b := startMember(t, "a", "a", slow), startMember(t, "b", "a")
	_, err := a.Join(t.Context(), []string{b.LocalAddr().String()}, false)
	testutil.Require(t, err)
	testutil.Require(t, b.Shutdown())
	go func() { _, _ = a.InstallKey(agent.ForceKeys(context.Background()), keyB) }()
	testutil.Eventually(t, "the change has begun", func() bool { return a.Keyring().Len() == 2 })
	return a
}

const notStarted = "no key was changed, because the client closed its side"

func TestQueuedKeyChangeOfAClosedClientIsNotStarted(t *testing.T) {
	url := serveBoth(t, blockKeyChanges(t), auth.Operator).url
	for _, change := range []string{"install", "use", "remove"} {
		wantNoRetry(t, url, "POST /v1/keys/"+change, `{"key":"`+keyB+`"}`, "*/*", notStarted)
	}
}

func TestQueuedKeyChangeOfAClosedRPCClientIsNotStarted(t *testing.T) {
	server, ln := rpc.NewServer(rpc.ForAgent(blockKeyChanges(t)), rpc.ServerConfig{}), listen(t, "127.0.0.1:0")
	go func() { _ = server.Serve(ln) }()
	defer server.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	testutil.Require(t, err)
	defer conn.Close()
	testutil.Require(t, conn.SetDeadline(time.Now().Add(testutil.HangTimeout)))
	_, err = io.WriteString(conn, "\x82\xa7Command\xa9handshake\xa3Seq\x01\x81\xa7Version\x01"+
		"\x82\xa7Command\xa7use-key\xa3Seq\x02\x81\xa3Key\xb8"+keyB)
	testutil.Require(t, err)
	testutil.Require(t, conn.(*net.TCPConn).CloseWrite())
	if replies, err := io.ReadAll(conn); err != nil || !strings.Contains(string(replies), notStarted) {
		t.Errorf("got %q and %v, want %q", replies, err, notStarted)
	}
}
