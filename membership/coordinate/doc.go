// Package coordinate implements Vivaldi network coordinates, which estimate round-trip times
// between members.
//
// This package is an internal part of the agent. Its API is not stable, except for the types that
// package agent or swim uses in its own API. Programs that embed a member import package agent.
//
// Start with New and Client.HandleAck, which processes the ack of a probe. Client.Coordinate
// returns the local coordinate, and Coordinate.DistanceTo estimates the round-trip time between
// two.
//
// # Model
//
// The coordinates have eight dimensions and a height, which is the time to and from the core of the
// network (Dabek et al., SIGCOMM 2004). Each round trip is a spring between two nodes, which moves
// the local coordinate. As in HashiCorp Serf, there are three additions: the median of a peer's
// last three round-trip times replaces the last one; half the mean error of the last twenty
// estimates is added to estimates (Adjustment; Ledlie et al., NSDI 2007); a weak gravity keeps all
// nodes around the origin.
//
// Acks of probes carry the coordinate as payload:
//
//	version  [1]   1
//	body     [n]   MessagePack map of Adjustment, Error, Height: float; Vec: list of 8 float
//
// HashiCorp Serf writes 64-bit floats, 130 bytes in total. This package writes 32-bit floats, which
// HashiCorp Serf accepts too: 86 bytes. All lengths are seconds, unless they are a time.Duration.
//
// The conversions to float64 in products prevent fused multiplication and addition. Simulations
// therefore have the same results on all machines.
//
// # Concurrency
//
// A Coordinate is a plain value. A Client is not safe for concurrent use.
//
// # Limits
//
// Coordinates of peers are checked, see Coordinate.Check. A forged one moves the local coordinate
// by at most ten seconds. HashiCorp Serf only rejects numbers that are not finite.
package coordinate
