// Package msgpack encodes and decodes MessagePack exactly as HashiCorp Serf does.
//
// This package is an internal part of the agent. Its API is not stable, except for the types that
// package agent or swim uses in its own API. Programs that embed a member import package agent.
//
// Start with AppendMap, AppendUint and the string functions for writing, and with Fields for
// reading.
//
// # Formats
//
// Gossip messages use the old MessagePack format, from before 2013. It has a single raw type for
// strings and byte strings: use AppendRawString and AppendBytes. RPC messages use the new format,
// with separate types: use AppendStr8String and AppendBin.
//
// A Reader accepts both formats, all integer types that fit, and arrays of small integers as
// strings. It needs the complete input. For input that is still being received, Head returns the
// size of a value, and Walk finds the end of several values.
//
// # Concurrency
//
// Append functions are pure. A Reader must be used by one goroutine at a time.
//
// # Limits
//
// A Reader does not allocate memory for declared lengths: strings are slices of the input.
// Containers that are nested deeper than DepthMax are rejected.
//
// Gossip is encoded by hand, because ugorji/go/codec allocates and cannot scan an incomplete
// stream. Fuzz tests compare this package with codec.
package msgpack
