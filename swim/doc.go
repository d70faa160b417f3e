// Package swim implements the SWIM protocol with Lifeguard extensions, compatible with memberlist,
// as a deterministic state machine. It detects failed members and maintains the member table.
//
// This package is an internal part of the agent. Programs that embed a member import package agent.
//
// Start with New. Pass packets, stream messages and expired deadlines to the Handle methods. After
// each call, process all effects that NextEffect returns and set one timer to NextDeadline.
//
// # Model
//
// A member is alive, suspect, dead or left. It has an incarnation, which only the member itself
// raises. Messages about a member are ordered by
//
//	alive(N) < suspect(N) < dead(N) = left(N) < alive(N+1)
//
// and a message is applied if it is higher than the known state, with these exceptions:
//
//   - A suspect message about a suspect confirms the suspicion, which shortens it.
//   - Only an alive message changes a dead or left member.
//   - An alive message with another address is a name conflict and is not applied, unless the
//     member left or has been dead for Config.DeadNodeReclaimTime.
//   - The local member refutes false messages about itself with a higher incarnation, until it
//     leaves.
//   - Suspect and dead members of a push/pull are treated as suspect.
//
// One check asks whether a member is alive: a ping, then helpers and a stream. It serves
// probes, suspicions, reported departures and claims. The target of an unanswered probe becomes
// suspect, and is dead unless it refutes in time. Silence during an absence of the node is not
// evidence. Probes carry the digests of a Digester, and a push/pull that the node starts on its own
// first identifies the peer.
//
// # Structure
//
// Node checks commands, and passes packets, streams and timers to the packages below the folder
// internal. Each of them owns its state and imports only those below it; the fields of Node have
// them in that order. Messages, effects and members are declared there, and have aliases here.
// Their comments name the package that shows their fields, as in
//
//	go doc serf/swim/internal/table.Info
//
// # Determinism
//
// Time and the random generator are arguments, and the package starts no goroutines. Equal inputs
// produce equal effects. Timers that are due at the same time fire in the order of their type.
//
// # Concurrency
//
// A Node and its Interner must be used by one goroutine at a time. View, State and Info are
// immutable. The bytes of an effect are valid until the next input.
package swim
