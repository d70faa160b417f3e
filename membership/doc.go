// Package membership implements a Serf member as a deterministic state machine. It adds intents,
// tags, Lamport clocks, queries, user events, keys and snapshots to the failure detector of package
// swim.
//
// This package is an internal part of the agent. Programs that embed a member import package agent.
//
// Start with New and drive the Cluster as in the example. Continue with Cluster.Join and
// Cluster.View.
//
// # Model
//
// The failure detector reports which members respond. Members announce with join and leave intents
// whether they want to stay. A departure after a leave intent is a leave, any other one is a
// failure. Intents have Lamport times, and an older intent never replaces a newer one: all members
// reach the same result, in whatever order they receive them. A member refutes a leave intent about
// itself with a later join intent.
//
// User events, queries and intents are gossiped in separate queues. Package eventbus implements
// user events and queries. This package selects the members that can respond and relay, and
// responds to internal queries, whose names start with "_serf_": pings, votes on a name, and key
// operations.
//
// Each ack contains a digest of the state. A lasting difference starts a push/pull or a fetch of
// user events. Failed members are contacted until they return or are removed.
//
// The rules are in the packages below internal: see docs/internals/architecture.md.
//
// A Cluster has the same structure as a swim.Node. The driver calls methods for inputs and
// commands, and then takes the effects. Commands that take time end with an EffectDone, which
// contains their Token.
//
// # Time
//
// The time is an argument of each call. NextDeadline returns when to call HandleDeadline.
// Broadcasts and replies are only sent by HandleDeadline, because each input to the failure
// detector invalidates the packets that the driver has not taken yet.
//
// # Concurrency
//
// A Cluster must be used by one goroutine. Views, members and events are immutable and can be
// shared.
package membership
