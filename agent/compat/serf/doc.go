// Package serf offers the API of HashiCorp's package serf on top of package agent. Programs that
// embed a member with HashiCorp's library only need other import paths:
//
//	github.com/hashicorp/serf/serf    becomes  "serf/agent/compat/serf"
//	github.com/hashicorp/memberlist   becomes  "serf/agent/compat/memberlist"
//
// Each name of that library works in the same way here, does not exist, or returns an error.
// docs/porting.md lists the names that are left out, and the differences. New programs should use
// package agent, which has contexts, messages and shared state.
//
// Start with [DefaultConfig] and [Create].
//
// # Concurrency
//
// The methods of [Serf] are safe for concurrent use, also in the goroutine that reads
// [Config.EventCh]. The member never waits for that goroutine. Members, events and responses are
// copies, which the program may modify. For what the results of Members share, see [Serf.Members].
package serf
