// Package envelope encodes messages into packets and streams: compound messages, compression,
// checksums, encryption and labels.
//
// Programs that embed a member can use this package together with package agent. Its API is not
// stable, except for [Config], [LabelMode], [NewKeyring], [NewSealer], [NewOpener], [NewScanner],
// [NewNonceCounter], [NonceSeedBytes], [Sealer] and the types that they use.
//
// Send packets with Sealer.SealPacket, and receive them with Opener.OpenPacket. Send streams with
// Sealer.SealStream, and receive them with a Scanner.
//
// # Model
//
// A packet is one datagram with these wrappers, from the outside to the inside:
//
//	label     [244 len:1 label:len]            only if a label is configured
//	version   [1] nonce [12] box [n+16]        only with a key: AES-GCM, authenticates the label
//	          [64] nonce [24] box [n+16]       XChaCha20-Poly1305, authenticates version and label
//	checksum  [12 crc:4]                       optional: CRC-32 (IEEE) of the rest, big endian
//	compress  [9 msgpack{Algo: 0, Buf: lzw}]   only if this makes the packet shorter
//	compound  [7 count:1 size:2 ... messages]  only with several messages
//
// A stream has one message in each direction:
//
//	label     [244 len:1 label:len]            from the initiator only
//	encrypt   [10 len:4 version nonce box]     authenticates type, length and label
//	compress  [9 msgpack{Algo: 0, Buf: lzw}]
//	message   without a length: the receiver parses it to find its end
//
// HashiCorp Serf supports only AES-GCM. The key for XChaCha20-Poly1305 is derived from the key in
// the keyring with HKDF-SHA-256.
//
// # Concurrency
//
// Config and Keyring are immutable and can be shared. A Sealer, Opener or Scanner must be used by
// one goroutine at a time. They reuse their buffers, so packets need no allocations.
//
// # Limits
//
// Buffers grow with the data received, not with a declared length. Config limits decompressed data,
// frames and streams. Each wrapper is allowed only once around a message.
package envelope
