//go:build real

package httpapi

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/sim/testutil"
)

// patience is how long these tests wait for a connection to end. All limits are much lower.
const patience = time.Minute

// send opens a connection and sends text.
func send(t *testing.T, url, text string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	if _, err := io.WriteString(conn, text); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestLongRequestsAreLimited(t *testing.T) {
	const excess = 20
	for path, most := range map[string]int{"/v1/stream": streamsMax, "/v1/events?wait=5m": waitsMax} {
		url := serve(t, newFake(web1))
		rejected := make(chan error, most+excess)
		for range most + excess {
			conn := send(t, url, "GET "+path+" HTTP/1.1\r\nHost: 127.0.0.1\r\n"+asOperator+"\r\n\r\n")
			go func() {
				response, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil || response.StatusCode == http.StatusTooManyRequests {
					rejected <- err
				}
			}()
		}
		for range excess {
			if err := <-rejected; err != nil {
				t.Fatalf("%s: got no response to a request above the limit: %v", path, err)
			}
		}
		for method, other := range map[string]string{"GET": "/v1/log", "POST": "/v1/queries/x"} {
			if status := open(t, method, url+other, "", asOperator).StatusCode; status != http.StatusOK {
				t.Errorf("%s at the limit of %s: got status %d", other, path, status)
			}
		}
	}
}

func TestStreamThatIsNotReadEnds(t *testing.T) {
	f := newFake(web1)
	ln := listen(t, "127.0.0.1:0")
	s := serveListener(t, f, ln)
	url := "http://" + ln.Addr().String()
	send(t, url, "GET /v1/stream HTTP/1.1\r\nHost: 127.0.0.1\r\n"+asOperator+"\r\n\r\n")
	next := readEvents(t, url+"/v1/stream")
	payload := bytes.Repeat([]byte("x"), 32<<10)
	n := 0
	testutil.Eventually(t, "the buffers of the connection are full, and it is closed", func() bool {
		n++
		f.events <- eventbus.Event{Type: eventbus.User, Name: fmt.Sprint(n), Payload: payload}
		if _, event := next(); event["name"] != fmt.Sprint(n) {
			t.Fatalf("the other client got %v, want event %d", event["name"], n)
		}
		return s.counters.clientsStalled.Load() == 1
	})
}

func TestIdleConnectionsDoNotBlockHealthChecks(t *testing.T) {
	url := serve(t, newFake(web1))
	for range connsMax {
		conn := send(t, url, "GET /livez HTTP/1.1\r\nHost: a\r\n\r\n")
		if _, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil {
			t.Fatal(err)
		}
	}
	if n := counter(t, url, "http_requests_overloaded"); n != 1 {
		t.Errorf("the connection above the limit was counted %d times", n)
	}
}
