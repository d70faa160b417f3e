// Package sim runs simulated clusters: the same membership.Cluster that the agent runs, on a
// virtual clock and network. Runs are deterministic. The package also tests the project as a whole,
// for example that the packages of the protocol read no clock and start no goroutines.
//
// Start with NewWorld and World.Run, as in the example. Package sim/experiment measures simulated
// clusters.
//
// # Model
//
// A World is one simulated cluster: a queue of future events, a network and hosts. Each running
// host has one membership.Cluster. All effects of the members are hashed. Two runs with equal
// hashes are the same.
//
// Checkers verify invariants. They see each change. The simulation stops when an invariant is
// violated.
//
// # Time
//
// Virtual time starts at the Unix epoch. It advances only in Run, from one event to the next.
//
// # Concurrency
//
// A World is not safe for concurrent use. Several may run concurrently.
//
// # Limits
//
// A host reads one packet in 2 µs, and drops packets while 256 are waiting. A frozen, slow or
// blocked host queues as many packets and new streams. A Violation has the last 24 changes.
//
// The network draws the same random numbers whether or not a fault hides their effect. Disabling
// one fault therefore does not change the others.
package sim
