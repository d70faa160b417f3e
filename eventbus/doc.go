// Package eventbus implements user events and queries: encoding, duplicate detection, ordering,
// coalescing and subscriber buffers.
//
// This package is an internal part of the agent. Its API is not stable, except for the types that
// package agent or swim uses in its own API. Programs that embed a member import package agent.
//
// Subscribers start with NewRing and ParseFilter. A member uses NewUserEvents and NewQueries.
//
// # Model
//
// UserEvents and Queries send and receive messages. Each detects duplicates with its own Lamport
// clock and a window of recent messages. A new message is delivered locally and gossiped again,
// except direct queries (direct.go) and missed events that were fetched from a peer (fetch.go).
//
// A user event passes these types, each of which is a state machine without goroutines:
//
//   - Pacer limits how many events of the local member are gossiped concurrently.
//   - UserEvents assigns Lamport times, detects duplicates, and stores events for fetches.
//   - ReorderBuffer sorts received events by Lamport time.
//   - UserCoalescer and Coalescer reduce bursts of user events and member events.
//   - Ring buffers events for one subscriber, which may be slow.
//
// A query ends when all expected members have replied or departed, or after its timeout. Replies
// can travel directly, over a stream if they are large, and additionally over relays.
//
// # Time
//
// The current time is an argument. NextDeadline returns when to call HandleDeadline. The deadline
// of a received query counts from its receipt.
//
// # Concurrency
//
// Events and members are immutable and can be shared. All other types must be used by one goroutine
// at a time.
//
// # Security
//
// Each host with the encryption key can send events and queries. A host that has seen a query can
// reply under any name. Replies count once for each name, and few non-members are accepted. Replies
// are sent and relayed only to members.
package eventbus
