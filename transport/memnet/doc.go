// Package memnet implements transport.Transport in memory, with configurable latency, loss and
// partitions, for tests.
//
// Programs that embed a member can use this package together with package agent, but its API is not
// stable.
//
// Start with New, and call Network.Listen for each member.
//
// # Model
//
// A packet arrives in the inbox of its receiver after its latency. Packets with different latencies
// can overtake each other. A packet to an address without an Endpoint is lost without an error, as
// with UDP.
//
// Opening a stream takes one round trip. Its data arrives in order, and a writer blocks when
// StreamWindow bytes have not been read.
//
// # Time
//
// The package has no goroutines and no I/O. It waits with timers and channels in the goroutine of
// the caller, so it works with the virtual clock of testing/synctest.
//
// # Limits
//
// See InboxMax, BacklogMax and StreamWindow. Package transport also limits accepted streams by
// source; this package does not.
package memnet
