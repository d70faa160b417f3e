// Package membership implements a Serf member as a deterministic state machine. It adds graceful
// leaves, tags, user events, queries, encryption keys and snapshots to the failure detector of
// package swim.
//
// This package is an internal part of the agent. Its API is not stable, except for [ErrNoRelay],
// [TagsBytesMax] and the types that package agent uses in its own API. Programs that embed a member
// import package agent.
//
// A [Cluster] is one member with its view of the cluster. Like a swim.Node, it has no goroutines,
// clock or sockets, and needs a driver. The driver calls a method for each input and each command,
// and then takes the resulting effects, such as packets to send, and carries them out. The driver
// passes a Token to each command that takes time. An EffectDone with that Token reports its end.
//
// Start with [New], and drive the Cluster as in the example. Continue with [Cluster.Join] and
// [Cluster.View].
//
// # Model
//
// The failure detector reports which members respond. In addition, each member announces whether
// it wants to stay in the cluster, with a message called a join intent or a leave intent. If a
// member stops responding after a leave intent, it has left. Otherwise it has failed.
//
// Each intent has a Lamport time, a counter that orders messages without a clock. An older intent
// never replaces a newer intent, so all members reach the same result, in whatever order the
// intents arrive. If a member that wants to stay receives a leave intent about itself, for example
// after a force-leave, it refutes that intent with a later join intent.
//
// User events, queries and intents are gossiped in separate queues. Package eventbus implements
// user events and queries. This package determines which members can respond to a query, and which
// members relay the replies. It also responds to the built-in queries, whose names start with
// "_serf_". These are pings, votes on a name that two members claim, and changes of keys.
//
// Gossip can miss a member. The ack of a probe therefore contains a digest, which is a short
// summary of its sender's state. If the digests of two members keep differing, the members exchange
// their state in a push/pull, or the member that lacks user events fetches them.
//
// A Cluster keeps contacting failed members until they return, or are removed from its list.
//
// The packages below membership/internal implement these rules. docs/internals/architecture.md
// shows how they fit together.
//
// # Time
//
// The time is an argument of each call. NextDeadline returns when to call HandleDeadline.
//
// Only HandleDeadline sends broadcasts and replies, and the other methods just queue them. The
// reason is that sending is an input to the failure detector, and each such input invalidates the
// packets that the driver has not taken yet.
//
// # Concurrency
//
// A Cluster must be used by one goroutine. Views, members and events are immutable and can be
// shared.
package membership
