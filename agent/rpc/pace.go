package rpc

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// The server handles only a few large RPC requests at a time, but stalled clients cannot use up
// that limit for long. While another request waits, the server closes a client that takes more than
// a second for the next 4 KiB of its request, or for the next 32 KiB of the reply to it. A request
// of up to 128 KiB is therefore delayed by about a second for every 32 stalled clients, and a
// larger request by about a second for every 2. A client that is slow, but never stalls for a
// second in this way, is not closed early. It has 30 s for its request, and can delay the waiting
// requests for that long.

// A client is slow if the server has waited for it at paceLooks looks in a row, and it has not
// transferred paceBytesMin meanwhile. A process stall of the agent counts as only one look.
const (
	paceBytesMin = 4 << 10 // even a poor link is faster, and its client is only delaying others
	paceLooks    = 4
	paceInterval = 250 * time.Millisecond
)

// errSlow ends a connection whose place in the budget another request needs.
var errSlow = errors.New("its large request is taking too long, and other clients are waiting")

// pacedConn measures how fast a client sends requests and reads replies.
type pacedConn struct {
	net.Conn
	bytes   atomic.Int64 // in both directions
	awaited atomic.Int64 // reads of a request and writes in progress
}

func (p *pacedConn) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	p.bytes.Add(int64(n))
	return n, err
}

func (p *pacedConn) Write(b []byte) (int, error) {
	p.awaited.Add(1)
	defer p.awaited.Add(-1)
	n, err := p.Conn.Write(b)
	p.bytes.Add(int64(n))
	return n, err
}

// watchPace closes the connection if its client is slow while a request waits for a place in p.
func (c *conn) watchPace(ctx context.Context, p *pool) {
	looks, from := 0, c.pace.bytes.Load()
	for await(ctx, nil, paceInterval) == nil {
		looks++
		if n := c.pace.bytes.Load(); n-from >= paceBytesMin || c.pace.awaited.Load() == 0 {
			looks, from = 0, n
		}
		if looks >= paceLooks && p.waiting.Load() > 0 && len(p.places) == cap(p.places) {
			c.closeWith(errSlow)
			return
		}
	}
}
