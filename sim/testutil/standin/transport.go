package standin

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"serf/transport"
)

// Transport connects the real member to stand-ins, without sockets.
type Transport struct {
	members *Members
	inbox   chan transport.Packet
	closed  chan struct{}
	once    sync.Once
}

// NewTransport returns the transport of a member whose cluster has the given size once it has
// joined Addr(0).
func NewTransport(members int) *Transport {
	const spare = 64 // for acks during a key operation
	return &Transport{members: New(members - 1), inbox: make(chan transport.Packet, members+spare), closed: make(chan struct{})}
}

// ReadBatch implements transport.Transport.
func (t *Transport) ReadBatch(b *transport.Batch) error {
	b.Reset()
	for len(b.Packets) == 0 || (!b.Full() && len(t.inbox) > 0) {
		select {
		case p := <-t.inbox:
			b.Add(p.From, time.Now(), p.Data)
		case <-t.closed:
			b.Reset()
			return net.ErrClosed
		}
	}
	return nil
}

// WriteBatch implements transport.Transport.
func (t *Transport) WriteBatch(out []transport.Outgoing) (failed int, err error) {
	for _, p := range out {
		t.members.HandlePacket(p.To, p.Data, func(from netip.AddrPort, reply []byte) {
			select {
			case t.inbox <- transport.Packet{From: from, Data: reply}:
			default: // as with a full socket buffer
			}
		})
	}
	return 0, nil
}

// Dial implements transport.Transport.
func (t *Transport) Dial(context.Context, netip.AddrPort) (net.Conn, error) {
	local, remote := net.Pipe()
	go t.members.HandleStream(remote)
	return local, nil
}

// Accept implements transport.Transport. Stand-ins open no streams.
func (t *Transport) Accept() (net.Conn, error) {
	<-t.closed
	return nil, net.ErrClosed
}

// LocalAddr implements transport.Transport.
func (*Transport) LocalAddr() netip.AddrPort { return netip.MustParseAddrPort("127.0.0.1:7946") }

// Stats implements transport.Transport. It counts nothing.
func (*Transport) Stats() transport.Stats { return transport.Stats{} }

// Close implements transport.Transport.
func (t *Transport) Close() error {
	t.once.Do(func() { close(t.closed) })
	return nil
}
