// Package advertise keeps the address that an agent announces right while the agent runs. It
// changes the address, ends disagreements with the members about it, and logs the remedy if it can
// do neither. It sends pings and starts push/pulls through its Config, and does not know the event
// loop.
//
// These are all occasions on which the address changes, here or at the members:
//
//	occasion    evidence                                         new address
//	----------  -----------------------------------------------  ---------------------------
//	loss        The host lacks the address, and has a successor  the successor
//	            (transport.AdvertisedAddr, or the network).
//	unfloat     With a network, the address is floating. The     that other address
//	            host has another one that is not: the previous
//	            address, or one in the same subnet.
//	correction  No other host has reached the first address. A   the source address
//	            peer reaches only the source address, and other
//	            members do not reach the first address either.
//	way back    The host lacks the corrected address. A peer     the first address
//	            reaches only the source address.
//	way forth   After a way back, a peer reaches only the        the corrected address
//	            source address.
//	yield       A listing, within yieldTime of the start or a    the listed address
//	            loss, unless it is outdated. Otherwise only if
//	            no member reaches the address, the host
//	            lacks it (but not to a bridge such as
//	            docker0), or the corrected one is listed.
//	retirement  A listing. An ack has arrived at the address,    none; the members drop the
//	            or the operator has selected it on this host.    listed address
//
// The source address is the one from which the host sends to the peer. It counts only if it is the
// new address of its row, and if a new start would choose it or it leads from a bridge for
// containers to an address with /32 in the network (hostaddr.List.Standalone). A listing is a member's record of
// this agent with another address, where the pings of members arrive at this agent. It is outdated
// if at least as many of the tested members use only the present address: they reach it, and do not
// list or do not reach the other one. Containers on this host do not count: see withoutContainers.
//
// Only a retirement applies to an address that the operator has configured or bound. With a
// network, the agent takes no address outside that network.
//
// Start with decider in decide.go, which applies this table to the evidence, without I/O. The
// follower (follow.go) reads the host (host.go) and carries the decisions out. Checker collects the
// evidence about paths in check.go and evidence.go. Two decisions are made outside the decider.
// Between its pings, listing.go decides which members count, and whether a listing leads here or is
// outdated. Without a network, transport.AdvertisedAddr chooses the successor, with its own delay.
package advertise
