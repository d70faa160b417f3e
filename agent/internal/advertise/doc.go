// Package advertise keeps the address that an agent announces right while the agent runs. It
// changes the address, ends disagreements with the members about it, and logs the remedy if it can
// do neither. It sends pings and starts push/pulls through its Config, and does not know the event
// loop.
//
// These are all occasions on which the address changes, here or at the members:
//
//	occasion    | evidence                                      | the address becomes
//	------------+-----------------------------------------------+------------------------------
//	loss        | the host lacks the address, and has a         | that successor
//	            | successor (see transport.AdvertisedAddr)      |
//	correction  | no other host has reached the first address,  | the source address of the
//	            | a peer does not, and neither do the witnesses | stream, if a start would
//	way back    | the host lacks the corrected address, and a   | choose it; on the way back,
//	            | peer reaches the first address                | that must be the first one,
//	and forth   | the host has the corrected address again, and | and then the corrected one
//	            | a peer does not reach the first address       |
//	yield       | a listing, within yieldTime of the start or a | the listed address
//	            | loss, or while no member reaches the address  |
//	retirement  | a listing, and a member reaches the address   | unchanged; the members drop
//	            | or the operator has selected it on this host  | the listed address
//
// A listing is a member's record of this agent with another address, where the pings of members
// arrive at this agent. Only a retirement applies to an address that the operator has configured or
// bound. With a network, the agent takes no address outside that network.
//
// Start with decider in decide.go, which makes all these decisions without I/O. The follower
// (follow.go) reads the host (host.go) and carries the decisions out. Checker collects the evidence
// from the network: about paths in check.go and evidence.go, and about listings in listing.go.
package advertise
