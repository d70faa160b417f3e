// Package keys tests "serf keys" with real agents: concurrent commands, mixed clusters, and the
// hints, whose steps the tests follow. The flag -releases adds the programs of earlier releases to
// the mixed cluster, and -pairs sets the number of concurrent pairs of commands.
package keys
