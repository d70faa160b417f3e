// Package handler runs event handler scripts.
//
// Start with ParseAll and Start. Set changes running handlers; Close and Detach end them.
//
// # Model
//
// A Handler is one specification, "[FILTER,...=]SCRIPT". Each handler has a queue of events. An
// event that matches several filters of a handler runs its script once for each of them.
//
// Scripts run one after another, as with HashiCorp Serf: in the order of events, and for each event
// in the order of the configuration. Scripts can therefore share files without locks. There are two
// exceptions (schedule.go):
//
//   - A script that runs for longer than Options.Wait no longer delays the others. Its handler then
//     works independently until a run is faster again.
//   - A query that has waited for half of its time begins immediately, so that its response is in
//     time. It can run next to a script for an event, also of the same handler, but not next to the
//     same handler's script for another query.
//
// With a negative Options.Wait, handlers run independently of each other. Log lines and responses
// to one query then still have the order of the configuration.
//
// After Set, the events that wait for a removed handler go to the new handlers that match them. But
// an event that a removed handler has begun keeps its old handlers (reload.go).
//
// The command "serf run" starts the script of a handler with the filter query:NAME or run:NAME
// immediately, or not at all (direct.go). The filter run:NAME matches no event. Nor does
// release:SERVICE, whose script installs a version for "serf release" (release.go). The script of
// value:NAME follows the state of a value instead of events, and is retried if it fails (value.go).
//
// # A run
//
// The shell of the system runs the script with the event in its environment (environ.go) and on its
// standard input (stdin.go), in a separate process group. Its output is read until it ends. A
// background process of the script may keep the pipe open. It is then read without delaying
// anything else. If the agent is process 1 of a container, it also reaps orphans.
//
// The output of a script is the response to a query. The first handler with output responds.
//
// A failed run is not repeated, unless it was for a member event and a doubtful view may have
// caused the failure (repeat.go).
//
// # Concurrency
//
// All methods of Handlers may be called concurrently. Handle and Set never wait for a script.
//
// # Limits
//
// A queue holds queueMax events. If it is full, the oldest event is dropped, counted and logged.
// The last outputBytesMax bytes of the output are logged, and the last responseBytesMax are kept as
// the response to a query. At most lingerMax pipes are kept open for background processes. A script
// that cannot start because of a lack of descriptors, processes or memory is retried for
// startRetryTimeout.
package handler
