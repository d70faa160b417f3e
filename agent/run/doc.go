// Package run implements "serf run": it runs a handler on selected members, and reports an outcome
// for each of them. Programs that embed a member do not need this package, and should call the
// command instead.
//
// Start with Command.Run for the command, and with Serve for the agent.
//
// # Model
//
// The name of a file says where its code runs: command*.go in the command, relay.go in the agent of
// the command, and member*.go in the agent of each selected member. The other files are shared.
//
// The command sends each request to its agent, which relays it to one member (relay.go). That agent
// is not trusted. A run has four steps (wire.go):
//
//  1. Prepare. The member replies with a refusal or a challenge, and stores nothing.
//  2. Sign. An SSH key signs the manifest of the run, which contains a temporary key.
//  3. Start. The temporary key signs the manifest, the member's name and a new challenge.
//  4. Wait. The command polls the state and the output.
//
// With Command.WaitHealthy, the member judges its checks after the script (member_health.go), and
// the command keeps watching the members that were ok (command_watch.go). Command.Service limits
// both to one service (service.go). A member is not ok if something else may have made its checks
// pass (member_othercauses.go). Without WaitHealthy, a batch still waits for drained members to
// return (command_barrier.go).
//
// # Releases
//
// The package also drives the state machines of "serf release", which are in the internal package
// release. Start with Release.Run for the command, and with OpenReleases for the agent.
//
// # Guarantees
//
// A signed handler runs only as the manifest says, because the SSH signature covers all of it. It
// runs only on members that the command has chosen, because the temporary key stays in its memory.
//
// It runs at most once on each member. The command signs one challenge for each name. Only the
// process that has issued a challenge accepts it, and that process remembers the run until the
// challenge has expired.
//
// It starts within challengeLifetime or never, because the challenge is older than its signature.
// A member is skipped only if no start was signed for it, or if its run has ended during the drain.
//
// Replies are not signed.
package run
