package swim

import "time"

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
