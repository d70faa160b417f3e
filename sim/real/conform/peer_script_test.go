//go:build real

package conform

import (
	"io"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// This file lets a peer misbehave in other ways than by silence.

// script has the reactions of a peer. They run on its goroutines, and must not end the check.
type script struct {
	// onMessage gets each message of a packet, even while the peer is silent.
	onMessage func(received)
	// onStream gets each request. It reports whether it has replaced the usual reply.
	onStream func(streamRequest, net.Conn) bool
}

func (p *peer) follow(s script) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.script = s
}

// resume makes the peer reply and refute again after setSilent.
func (p *peer) resume() {
	p.setSilent(false, false)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refutes = true
}

// hang keeps a stream open without a reply, like a stalled process. It reports whether the agent
// has closed the stream before its deadline.
func hang(conn net.Conn) bool {
	_, err := io.Copy(io.Discard, conn)
	return !isTimeout(err)
}

// ignoreConnections makes connections to the gossip port of an address hang, as those to a host
// without power do. Linux ignores them while the queue of a listener is full.
func (t *trial) ignoreConnections(ip string) {
	syscall.ForkLock.RLock() // agents that start meanwhile must not inherit the socket
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	t.must(err, "open a socket")
	t.cleanup(func() { syscall.Close(fd) })
	t.must(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: netip.MustParseAddr(ip).As4(), Port: 7946}), "bind a socket")
	t.must(syscall.Listen(fd, 0), "listen")
	for range 3 {
		conn, err := net.DialTimeout("tcp", ip+":7946", 200*time.Millisecond)
		if err != nil {
			return // the queue is full
		}
		t.cleanup(func() { conn.Close() })
	}
}
