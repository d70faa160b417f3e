package membership

import (
	"fmt"
	"time"

	"serf/eventbus"
)

// SendDatagram sends payload to the driver of one member, in a single packet. It gets
// EffectDatagram there. HashiCorp Serf and earlier releases ignore it.
//
// It returns ErrStopped, ErrUnknownMember, or ErrTooLarge of package eventbus above
// DatagramBytesMax. In these cases nothing has changed.
func (c *Cluster) SendDatagram(now time.Time, member string, payload []byte) error {
	if c.stopped() {
		return ErrStopped
	}
	to, err := c.presentMember(member)
	if err != nil {
		return err
	}
	m, err := c.queries.DatagramTo(eventbus.ReceiverID(member), payload)
	if err != nil {
		return err
	}
	if err := c.node.SendUser(now, to.Addr, m); err != nil {
		return fmt.Errorf("membership: %w", err)
	}
	c.drainSwim(now)
	c.endInputIfChanged(now)
	return nil
}

// DatagramBytesMax returns the maximum length of a payload for SendDatagram. It depends on the
// local name and the size of packets.
func (c *Cluster) DatagramBytesMax() int { return c.queries.DatagramBytesMax() }

// Knows reports whether there is a member with the name, in any status.
func (c *Cluster) Knows(name string) bool { return c.table.find(name) != nil }
