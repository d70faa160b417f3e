package swim

import (
	"fmt"
	"net/netip"
	"time"
)

// SetMeta announces new metadata of at most MetaBytesMax bytes with a new incarnation.
// EventMetaBroadcast follows when it has been broadcast, or immediately if there are no other
// members. It is not sent for a SetMeta that a later one replaced. SetMeta fails with ErrTooLarge
// or ErrLeaving; then nothing has changed.
func (n *Node) SetMeta(now time.Time, meta []byte) error {
	switch {
	case len(meta) > MetaBytesMax:
		return fmt.Errorf("swim: metadata: %w (%d > %d bytes)", ErrTooLarge, len(meta), MetaBytesMax)
	case n.env.IsLeaving():
		return fmt.Errorf("swim: metadata: %w", ErrLeaving)
	}
	n.beginInput(now)
	n.announcer.SetMeta(meta)
	n.endInput()
	return nil
}

// SetAddr announces a new address with a new incarnation. Members that still reach the node at the
// old address treat this as a name conflict until a probe of the old address fails. SetAddr fails
// with ErrAddress or ErrLeaving; then nothing has changed.
func (n *Node) SetAddr(now time.Time, addr netip.AddrPort) error {
	switch {
	case !addr.Addr().IsValid():
		return fmt.Errorf("swim: %w", ErrAddress)
	case n.env.IsLeaving():
		return fmt.Errorf("swim: address: %w", ErrLeaving)
	}
	n.beginInput(now)
	n.announcer.SetAddr(addr)
	n.endInput()
	return nil
}

// Leave announces that the local member leaves and marks it left in the table. EventLeft follows
// when this has been broadcast, or immediately if there are no other members. The node continues to
// respond, probe and gossip until its driver stops. It cannot return. Further calls have no effect.
func (n *Node) Leave(now time.Time) {
	if n.env.IsLeaving() {
		return
	}
	n.beginInput(now)
	n.env.Leave()
	r := n.table.Get(n.table.Self())
	n.judge.Depart(n.table.Self(), r.Incarnation())
	n.endInput()
}
