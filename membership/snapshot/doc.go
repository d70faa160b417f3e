// Package snapshot implements the format of the file in which an agent stores known members, the
// latest Lamport times, and which user events it has delivered. HashiCorp Serf reads and writes the
// same file.
//
// This package is an internal part of the agent. Its API is not stable, except for the types that
// package agent or swim uses in its own API. Programs that embed a member import package agent.
//
// The file is a log. State.AppendRecord returns the lines for each change, Replay reads the file
// back, and Image.AppendCompacted returns a short file with the same meaning. State.Recovered
// returns what a restarted member needs. The format is described in line.go.
//
// The package does not access the disk.
package snapshot
