package swim

import (
	"fmt"
	"net/netip"
	"time"

	"serf/swim/internal/ping"
)

// Ping sends one ping to the named member at the given address. EventPingAcked follows if an ack
// arrives within the probe timeout; otherwise no event does. The result changes neither the
// member's status nor the local health. Ping fails with ErrBusy if too many pings are open.
func (n *Node) Ping(now time.Time, name string, to netip.AddrPort) error {
	if !n.pings.HasRoom() {
		n.env.Stats.PingsRefused++
		return fmt.Errorf("swim: ping: %w (%d)", ErrBusy, ping.OpenMax)
	}
	n.beginInput(now)
	n.pings.Ping(name, to)
	n.endInput()
	return nil
}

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

// TestPath starts t. An EventExchange reports the result: Err is nil if an ack arrived, From is its
// sender, and RTT the time that it took. TestPath fails with ErrBusy if too many pings or streams
// are open, and with ErrAddress.
func (n *Node) TestPath(now time.Time, t PathTest) (Exchange, error) {
	switch {
	case !t.To.Addr().IsValid():
		return 0, fmt.Errorf("swim: test path: %w", ErrAddress)
	case !n.pings.HasRoom() || t.Stream && n.streams.IsFull():
		n.env.Stats.PingsRefused++
		return 0, fmt.Errorf("swim: test path: %w", ErrBusy)
	}
	n.beginInput(now)
	defer n.endInput()
	return n.pings.TestPath(ping.PathTest(t)), nil
}

// Digester adds digests of the state to probes; see [serf/swim/internal/ping.Digester].
type Digester = ping.Digester

// SetDigester makes probes request digests, and acks contain them. Each ack that the target of a
// probe sends is then reported by EventDigest.
func (n *Node) SetDigester(d Digester) { n.pings.SetDigester(d) }

// HandleUnsent reports that the driver could not send the packet with this Effect.Probe number. The
// probe continues immediately as if its timeout had passed. A path test ends.
func (n *Node) HandleUnsent(now time.Time, sequence uint32) {
	n.beginInput(now)
	if n.probes.IsOpen(sequence) {
		n.probes.OnUnsent()
	} else {
		n.pings.OnUnsent(sequence)
	}
	n.endInput()
}

// SetAckPayload sets the payload of acks to direct pings. The node keeps b.
func (n *Node) SetAckPayload(b []byte) { n.pings.SetAckPayload(b) }

// AckPayload returns the payload set by SetAckPayload. Its memory may be reused for the next one.
func (n *Node) AckPayload() []byte { return n.pings.AckPayload() }
