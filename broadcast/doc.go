// Package broadcast implements a transmit-limited queue: each message is added to outgoing packets
// until it has been sent often enough to reach all members with high probability.
//
// This package is an internal part of the agent. Its API is not stable, except for the types that
// package agent or swim uses in its own API. Programs that embed a member import package agent.
//
// Start with New and Push. TakeFor fills a packet.
//
// # Model
//
// A message leaves the queue when it has been sent TransmitLimit times, when a newer message with
// its name replaces it, or when the queue is full. Packets are filled greedily, in this order:
// fewest transmits first, then longest first, then newest first. New messages therefore leave with
// the next packet, and short messages do not starve long ones.
//
// NextFinished returns what happened to messages that were pushed with notify.
//
// # Concurrency
//
// A Queue, Batch or FIFO must be used by one goroutine at a time.
//
// # Limits
//
// Push rejects messages longer than Config.MessageBytesMax. HashiCorp Serf queues them forever,
// although no packet can hold them. A full queue drops its last message, whereas HashiCorp Serf
// lets the queue grow and prunes it periodically.
//
// Push, TakeFor and replacement cost O(log n) for each message, and do not allocate in steady
// state.
package broadcast
