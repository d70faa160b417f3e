package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"serf/sim/testutil"
)

// wantReason checks the start of the reason. An empty one means that the attempt has passed.
func wantReason(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.HasPrefix(err.Error(), want)) {
		t.Errorf("%s: got %v, want %q", what, err, want)
	}
}

// reason returns the failure of an attempt, or the redirect with which it has passed.
func (c Check) reason(ctx context.Context, addr netip.AddrPort) error {
	r := c.attempt(ctx, addr)
	switch {
	case r.doubt.Err != nil:
		return fmt.Errorf("untested: %w", r.doubt.Err)
	case r.Redirect != "":
		return redirect(r.Redirect)
	}
	return r.Err
}

func TestAttemptsOverTheNetwork(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/status/{code}", func(w http.ResponseWriter, r *http.Request) {
		code, _ := strconv.Atoi(r.PathValue("code"))
		w.Header().Set("Location", "/status/500")
		w.WriteHeader(code)
	})
	mux.HandleFunc("/hints", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(http.StatusBadGateway)
	})
	mux.HandleFunc("/endless", func(w http.ResponseWriter, _ *http.Request) {
		for err := error(nil); err == nil; {
			_, err = io.WriteString(w, "more")
		}
	})
	mux.HandleFunc("/other", func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		fmt.Fprintf(conn, "\x1b[2J%s\r\n", strings.Repeat("x", 1000))
		conn.Close()
	})
	ctx, cancel := context.WithCancel(t.Context())
	mux.HandleFunc("/unchanged", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotModified) })
	mux.HandleFunc("/hung", func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	addr := netip.MustParseAddrPort(server.Listener.Addr().String())
	for path, want := range map[string]string{
		"": "", "/status/200": "", "/status/204?a=b": "", "/status/302": "redirect to /status/500", "/endless": "",
		"/unchanged": "", "/status/400": "status 400", "/status/503": "status 503", "/hints": "status 502", "/other": "no HTTP response: ",
	} {
		err := Check{path: path}.reason(t.Context(), addr)
		wantReason(t, path, err, want)
		if text := fmt.Sprint(err); len(text) > 2*quotedBytesMax || strings.Contains(text, "\x1b") {
			t.Errorf("%s: the reason %q is not fit for a log", path, text)
		}
	}
	wantReason(t, "a hung server", Check{path: "/hung"}.reason(ctx, addr), "no HTTP response")
	server.Close()
	wantReason(t, "a closed port", Check{}.reason(t.Context(), addr), addr.String()+": ")
}

func TestURLIsTestedOnThisHost(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(r.Host, ":")
		switch {
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/login?token=secret", http.StatusFound)
		case r.URL.Path == "/busy":
			http.Redirect(w, r, "/other", http.StatusServiceUnavailable)
		case r.URL.Path == "/same":
			w.WriteHeader(http.StatusNotModified)
		case name != r.URL.Path[1:] || (r.TLS != nil && r.TLS.ServerName != name):
			w.WriteHeader(http.StatusMisdirectedRequest)
		}
	})
	plain, secure := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer plain.Close()
	defer secure.Close()
	ports := strings.NewReplacer("PLAIN", portOf(plain), "SECURE", portOf(secure))
	for _, c := range [][3]string{
		{"127.0.0.1", "http://www.invalid:PLAIN/www.invalid", ""},
		{"127.0.0.1", "https://www.invalid:SECURE/www.invalid", ""},
		{"127.0.0.2", "http://localhost:PLAIN/localhost", ""},
		{"127.0.0.2", "http://127.0.0.1:PLAIN/127.0.0.1", ""},
		{"127.0.0.1", "http://www.invalid:PLAIN/other", "status 421"},
		{"127.0.0.1", "http://www.invalid:PLAIN/moved", "status 302, redirect to /login"},
		{"127.0.0.1", "http://www.invalid:PLAIN/same", "status 304"},
		{"127.0.0.1", "http://www.invalid:PLAIN/busy", "status 503"},
		{"127.0.0.1", "https://www.invalid:PLAIN/", "no TLS handshake: "},
	} {
		err := mustParse(t, "a="+ports.Replace(c[1]))[0].reason(t.Context(), netip.MustParseAddrPort(c[0]+":1"))
		wantReason(t, c[1], err, c[2])
		if strings.HasPrefix(c[2], "status") && fmt.Sprint(err) != c[2] {
			t.Errorf("%s: the reason has more than %q: %v", c[1], c[2], err)
		}
	}
}

func portOf(s *httptest.Server) string { return s.URL[strings.LastIndexByte(s.URL, ':')+1:] }

func TestAttemptClosesItsConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	defer l.Close()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would close it too
	testutil.Require(t, Check{}.reason(t.Context(), netip.MustParseAddrPort(l.Addr().String())))
	conn, err := l.Accept()
	testutil.Require(t, err)
	defer conn.Close()
	_, err = conn.Read(make([]byte, 1))
	testutil.Want(t, "end of the connection", err, io.EOF)
}

func TestRestOfAResponseIsReadBriefly(t *testing.T) {
	for _, tt := range []struct {
		head, body string
		took       time.Duration
	}{
		{"200 OK\r\nContent-Length: 2", "ok", 0},
		{"200 OK\r\nContent-Length: 3", "ok", restWait},
		{"101 Switching Protocols", "", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			written := make(chan error, 1)
			go func() {
				_, _ = server.Read(make([]byte, 1000))
				_, err := io.WriteString(server, "HTTP/1.1 "+tt.head+"\r\n\r\n")
				if tt.body != "" {
					_, err = io.WriteString(server, tt.body)
				}
				written <- err
			}()
			start := time.Now()
			_, err := get(client, "a", "/")
			client.Close()
			if err := errors.Join(err, <-written); err != nil || time.Since(start) != tt.took {
				t.Errorf("%q: got %v after %v", tt.head, err, time.Since(start))
			}
			_, err = get(client, "a", "/")
			testutil.Want(t, "on a closed connection", err, io.ErrClosedPipe)
		})
	}
}

func TestFirstLineMayArriveInPieces(t *testing.T) {
	var f firstLine
	for _, piece := range []string{"\n", "disk", " full", "\nmore", strings.Repeat("x", 10*quotedBytesMax)} {
		_, _ = f.Write([]byte(piece))
	}
	if f.String() != "disk full" || len(f.text) > quotedBytesMax {
		t.Errorf("got %q, with %d bytes kept", &f, len(f.text))
	}
}
