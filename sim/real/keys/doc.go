// Package keys tests "serf keys" with real agents: concurrent commands, mixed clusters, and the
// hints, whose steps the tests follow. The flag -pairs sets the number of concurrent pairs of
// commands.
package keys
