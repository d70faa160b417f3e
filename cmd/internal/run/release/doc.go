// Package release has the rules of "serf release" as two deterministic state machines. Packages
// releasecmd and releasemember drive them with streams, signatures, scripts and a file. A random
// test drives them on virtual time.
//
// Start with [Server], which runs in the agent of each server, and then read [Command].
//
// # Model
//
// A command installs a version on the servers of a service, a batch at a time. If that works, the
// command commits: all servers store a signed [Record] of the wanted version. Otherwise it has the
// changed servers revert to their record. A server protects the site without the command, which can
// be killed at any time.
//
// README.md explains each rule with its accident and its tests. The file that implements a rule
// cites it by name, as in: Rule "Servers take turns". Its comments explain the exceptions.
//
// The driver verifies signatures. Releases and records that reach this package are authentic.
//
// # Time
//
// Inputs only change state. The driver calls Tick after each input and at short intervals, and
// carries out the effects that it returns. Only stamps depend on the time of day.
//
// # Limits
//
// Suppose that a version takes the database down, and CI repeats the failed job while the first
// server still has that version. Servers that are down go first. So if the first server happens to
// pass its check at that moment, while the other servers are down, the repeated release begins on
// one of the others. The harmful version then reaches a second server.
//
// README.md lists what else can go wrong under the rules.
package release
