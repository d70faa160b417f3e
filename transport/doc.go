// Package transport sends and receives UDP packets and TCP streams on one port. Packages envelope
// and swim define their contents.
//
// Programs that embed a member can use this package together with package agent. Its API is not
// stable, except for [Transport], [Config], [Listen], [Net], [Batch], [Outgoing], [RemoteAddr],
// [Refused], [Unreachable], [AdvertiseAddr], [ErrNoAdvertise], [StreamsMax] and the types that they
// use.
//
// Start with Listen. Then call ReadBatch in one goroutine and Accept in another.
//
// # Model
//
// A packet is one datagram. It is sent from the bound port, so its source address is the address at
// which the sender receives packets. A stream is a TCP connection for one exchange, and its source
// port is random. IPv4 addresses are always in 4-byte form, even if one socket serves both
// families.
//
// A socket bound to 0.0.0.0 or :: serves both families, if the system supports it. AdvertiseAddr
// then selects the address to announce to other members.
//
// # Buffers
//
// A Batch contains the buffers of its packets, so a goroutine can pass it to another without
// copying. On Linux, one system call reads or writes up to BatchLen packets. An idle transport uses
// about 10 KiB.
//
// # Time
//
// Each stream gets a deadline when it is dialed or accepted, so that it ends if the peer is hung.
// Its owner can change the deadline.
//
// # Concurrency
//
// All methods of Net are safe for concurrent use. Concurrent calls of ReadBatch run one after the
// other, and so do those of WriteBatch.
package transport
