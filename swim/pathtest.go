package swim

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"serf/swim/msgpack"
)

// PathTest is a ping that tests the network path to an address. It differs from a probe: its result
// is only reported, and an ack counts from any address, because its sender is part of the result.
type PathTest struct {
	// Name is the member that is pinged. If it is empty, any member at the address responds.
	Name string
	To   netip.AddrPort
	// Bytes is the length to which the ping is padded. 0 means no padding, and values above
	// Config.PacketBytesMax mean that length.
	Bytes int
	// Stream sends the ping over a stream instead of in a packet.
	Stream bool
	// ReplyToSource requests that the ack is sent to the source of the packet instead of to the
	// advertised address. The two differ behind a NAT device.
	ReplyToSource bool
	Timeout       time.Duration
}

// Errors of a PathTest.
var (
	// ErrNoAck means that no ack arrived before the timeout.
	ErrNoAck = errors.New("no ack")
	// ErrUnsent means that the operating system did not send the packet.
	ErrUnsent = errors.New("packet could not be sent")
)

// TestPath starts t. An EventExchange reports the result: Err is nil if an ack arrived, From is its
// sender, and RTT the time that it took. TestPath fails with ErrBusy if too many pings or streams
// are open, and with ErrAddress.
func (n *Node) TestPath(now time.Time, t PathTest) (Exchange, error) {
	switch {
	case !t.To.Addr().IsValid():
		return 0, fmt.Errorf("swim: test path: %w", ErrAddress)
	case !n.hasRoomForPing() || t.Stream && len(n.exchanges.open) >= n.cfg.ExchangesMax:
		n.stats.PingsRefused++
		return 0, fmt.Errorf("swim: test path: %w", ErrBusy)
	}
	n.beginInput(now)
	defer n.endInput()
	info := &Info{Name: t.Name, Addr: n.withPort(t.To)}
	if t.Stream {
		sequence := n.newSequence()
		x, _ := n.open(exchange{kind: exchangePathTest, to: info.Addr, sequence: sequence, start: n.now})
		e := n.dial(x, info.Addr)
		e.Deadline = n.timeAt(n.now + int64(t.Timeout))
		e.Body = n.appendTestPing(e.Body, sequence, &t)
		return x, nil
	}
	n.exchanges.last += 2
	x := n.exchanges.last
	sequence := n.startPing(info, x, int64(t.Timeout))
	e := n.packetTo(info)
	e.Probe = sequence
	e.Batch.Body = n.appendTestPing(e.Batch.Body, sequence, &t)
	endMessage(&e.Batch)
	return x, nil
}

// appendTestPing appends a ping with padding in an unknown field, which all members ignore. The
// padding is random, so that it cannot be compressed.
func (n *Node) appendTestPing(dst []byte, sequence uint32, t *PathTest) []byte {
	m := Ping{Sequence: sequence, Node: []byte(t.Name)}
	if !t.ReplyToSource {
		m.Source, m.SourceNode = n.local.addr, n.local.name
	}
	start := len(dst)
	dst = AppendPing(dst, &m)
	const overhead = 1 + len("Padding") + 3 // of the field
	padding := min(t.Bytes, n.cfg.PacketBytesMax) - (len(dst) - start) - overhead
	if padding <= 0 {
		return dst
	}
	dst[start+1]++ // number of fields
	dst = msgpack.AppendRawBytes(dst, []byte("Padding"))
	random := make([]byte, padding)
	for i := range random {
		random[i] = byte(n.rng.Uint32())
	}
	return msgpack.AppendRawBytes(dst, random)
}

// finishPathTest reports the result of a ping that was acked from an address, or could not be sent.
func (n *Node) finishPathTest(sequence uint32, from netip.AddrPort, err error) {
	ping := n.pings.own[sequence]
	n.endPing(sequence, ping)
	n.out.event(Event{
		Kind: EventExchange, Exchange: ping.pathTest, From: unmap(from), RTT: time.Duration(n.now - ping.start), Err: err,
	})
}
