package swim

import "serf/broadcast"

// Attach adds the messages of q, each starting with TypeUser, to outgoing packets, after the node's
// own broadcasts and those of queues attached before. After a Push to q, call HandleDeadline to
// schedule gossip.
func (n *Node) Attach(q *broadcast.Queue) { n.send.Attach(q) }

// SetRepaired reports whether all members repair what they have missed, by comparing digests. If
// so, joins and updates of other members are only forwarded, and not repeated. Messages about
// failures are always repeated: they occur when packets are lost and members are missing.
func (n *Node) SetRepaired(repaired bool) { n.send.SetRepaired(repaired) }

// Repaired reports whether a broadcast that digests cover is safe once a peer has it.
func (n *Node) Repaired() bool { return n.send.Repaired() }

// RelaysOnce reports whether a broadcast of another member that digests cover should be pushed to q
// without repetitions. This is not the case during packet loss.
func (n *Node) RelaysOnce(q *broadcast.Queue) bool { return n.send.RelaysOnce(q) }

// HasGossipTarget reports whether any member receives gossip: also one that has just failed.
func (n *Node) HasGossipTarget() bool { return n.send.HasTarget() }
