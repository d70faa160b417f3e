package daemon

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"
)

// This file has the connections of a matrixSite, and what its servers respond to checks.

const (
	// siteBacklog is the wait that fits into a short listen queue.
	siteBacklog = 2 * time.Second
	// noResponse takes the place of a status if the application closes the connection.
	noResponse = 0
)

// siteNetwork implements check.Network for a server, or for the load balancer if from is nil.
type siteNetwork struct {
	site *matrixSite
	from *siteServer
}

func (siteNetwork) Local(_ string, advertised netip.Addr) []netip.Addr {
	return []netip.Addr{advertised}
}

// Run is a script that requests the health page.
func (n siteNetwork) Run(ctx context.Context, _ []string) error {
	s, a := n.site, n.from
	var isLocked bool
	var ownTime time.Duration
	s.change(func() {
		isLocked = s.hasLock && a.scripts > 0
		a.scripts++
		ownTime = a.nextScriptTime
		a.nextScriptTime = 0
	})
	defer s.change(func() { a.scripts-- })
	if isLocked {
		return errors.New("exit status 1: locked")
	}
	if s.hasLock {
		ownTime += time.Second // so that a second script would find the lock taken
	}
	isConnected := waitUnless(ctx.Done(), ownTime+s.connectTime(a))
	if !isConnected || s.respond(ctx.Done(), a) != http.StatusOK {
		return errors.New("exit status 1")
	}
	return nil
}

func (n siteNetwork) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	s := n.site
	a := s.all[to.Addr().As4()[3]-1]
	now := s.stateOf(a)
	failure := &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to)}
	isDropped := s.isDropped && n.from == nil && to.Port() == siteHealthPort
	var wait time.Duration
	switch {
	case now.isDead || isDropped:
		wait = time.Hour
	case to.Port() == siteAPIPort || s.redirects || s.hasFrontProxy(to.Port()):
		// The second service and the proxy always run, and have no queue.
	case !now.isRunning():
		failure.Err = os.NewSyscallError("connect", syscall.ECONNREFUSED)
		return nil, failure
	default:
		wait = s.connectTime(a)
	}
	if !waitUnless(ctx.Done(), wait) {
		failure.Err = ctx.Err()
		return nil, failure
	}
	client, server := net.Pipe()
	go s.serve(server, a, to.Port())
	return client, nil
}

// waitUnless waits for d, and reports false if closed has ended the wait.
func waitUnless(closed <-chan struct{}, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-closed:
		return false
	}
}

func (s *matrixSite) stateOf(a *siteServer) siteServer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return *a
}

// connectTime returns the part of the queue that a request spends without a connection.
func (s *matrixSite) connectTime(a *siteServer) time.Duration {
	if !s.hasShortBacklog {
		return 0
	}
	return max(0, s.stateOf(a).queue-siteBacklog)
}

func (s *matrixSite) hasFrontProxy(port uint16) bool {
	return port == sitePort && (s.front == frontNeedsTLS || s.front == frontRedirects)
}

// peekedConn is a connection whose first bytes are already in a buffer.
type peekedConn struct {
	net.Conn
	buffer *bufio.Reader
}

func (c peekedConn) Read(b []byte) (int, error) { return c.buffer.Read(b) }

// acceptTLS terminates TLS if the client begins a handshake.
func (s *matrixSite) acceptTLS(raw net.Conn) (_ net.Conn, isSecure bool) {
	const handshakeRecord = 22
	conn := peekedConn{raw, bufio.NewReader(raw)}
	first, err := conn.buffer.Peek(1)
	if err != nil || first[0] != handshakeRecord {
		return conn, false
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(nil, &x509.Certificate{SerialNumber: big.NewInt(1)}, &x509.Certificate{}, key.Public(), key)
	if err != nil {
		s.t.Error(err)
	}
	certificate := tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
	return tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{certificate}, SessionTicketsDisabled: true}), true
}

func (s *matrixSite) serve(conn net.Conn, a *siteServer, port uint16) {
	defer conn.Close()
	isSecure := false
	if port == sitePort && s.front == frontNeedsTLS {
		conn, isSecure = s.acceptTLS(conn)
	}
	request, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil {
		return // a TCP check
	}
	closed := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, conn)
		close(closed)
	}()
	time.Sleep(time.Millisecond)
	status, location := http.StatusOK, ""
	switch {
	case port == sitePort && s.front != frontServesPage:
		status, location = s.handleInFront(closed, a, isSecure)
	case port != siteAPIPort:
		status, location = s.handle(closed, a, request)
	}
	switch {
	case s.stateOf(a).isDead:
		<-closed // a dead host does not even close the connection
	case status != noResponse:
		fmt.Fprintf(conn, "HTTP/1.1 %d X\r\nLocation: %s\r\nContent-Length: 0\r\n\r\n", status, location)
	}
}

// handle returns the response of the proxy, if there is one, or that of the application.
func (s *matrixSite) handle(closed <-chan struct{}, a *siteServer, r *http.Request) (status int, location string) {
	if s.redirects && r.Header.Get("X-Forwarded-Proto") != "https" {
		return http.StatusMovedPermanently, "https://www.example.com/healthz"
	}
	switch status := s.respond(closed, a); {
	case status == noResponse && s.redirects:
		return http.StatusBadGateway, ""
	case status != http.StatusOK:
		return status, ""
	case s.isStrict && !strings.HasPrefix(r.Host, "www.example.com"):
		return http.StatusBadRequest, ""
	case s.failsCheck:
		return http.StatusInternalServerError, ""
	case s.hasLogin:
		return http.StatusFound, "/login"
	}
	return http.StatusOK, ""
}

// handleInFront returns the response of a port for requests that does not serve the health page.
func (s *matrixSite) handleInFront(closed <-chan struct{}, a *siteServer, isSecure bool) (status int, location string) {
	switch {
	case s.front == frontRedirects:
		return http.StatusMovedPermanently, "https://www.example.com/healthz"
	case s.front == frontNeedsTLS && !isSecure:
		return http.StatusBadRequest, ""
	}
	status = s.respond(closed, a)
	switch {
	case status != noResponse:
		return http.StatusNotFound, ""
	case s.front == frontNeedsTLS:
		return http.StatusBadGateway, ""
	}
	return noResponse, ""
}

// respond waits like a request for the health page, and returns its status or noResponse.
func (s *matrixSite) respond(closed <-chan struct{}, a *siteServer) int {
	now := s.stateOf(a)
	status := http.StatusOK
	wait := s.pageTime + now.queue - s.connectTime(a)
	switch {
	case !now.isRunning():
		return noResponse
	case s.isStatic:
		return http.StatusOK
	case now.state == appFails:
		return http.StatusInternalServerError
	case now.state == appLacksPage:
		return http.StatusNotFound
	case now.state == appFailsLate:
		status = http.StatusInternalServerError
		wait = 5 * time.Second
	case now.state == appHangs:
		wait = time.Hour
	}
	select {
	case <-time.After(wait):
		return status
	case <-now.exited:
	case <-closed:
	}
	return noResponse
}

// sitePipes is a listener in memory. Unlike testutil.PipeListener, it refuses connections after
// Close, as the port of a stopped agent does.
type sitePipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p *sitePipes) Addr() net.Addr { return &net.UnixAddr{Net: "pipe"} }

func (p *sitePipes) Close() error {
	close(p.closed)
	return nil
}

func (p *sitePipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *sitePipes) dial() (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.closed:
		return nil, syscall.ECONNREFUSED
	}
}
